// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.protection.restore.live.RestoreOverlays;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.stream.Stream;

/// Copies of the UEFI variables and TPM state that a replacing restore overwrites, for its abort.
///
/// They belong to the disks as they were, so they are valid only while those have the same active
/// layers. A revert of a disk therefore invalidates them atomically.
///
/// @param folder in the home, because the files are those of this host
record FirmwareUndo(Path folder) {
  private static final String LAYERS = "layers";

  static FirmwareUndo of(Context context, RestoreOverlays overlays) {
    return new FirmwareUndo(context.config().home().resolve("restore-firmware-" + overlays.id()));
  }

  /// Keeps the valid copies of an earlier attempt.
  ///
  /// @param layers identifies the active layers of the VM's disks
  void save(List<VmFile> files, String layers) throws IOException {
    if (files.isEmpty() || !saved(layers).isEmpty()) {
      return;
    }
    delete();
    AtomicFile.createFolder(folder);
    Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwx------"));
    for (VmFile file : files) {
      AtomicFile.of(folder.resolve(file.name())).write(Files.readAllBytes(file.file()));
    }
    AtomicFile.of(folder.resolve(LAYERS)).write(layers);
  }

  boolean exists() {
    return Files.exists(folder.resolve(LAYERS));
  }

  /// Empty unless they were saved with these layers.
  List<VmFile> saved(String layers) throws IOException {
    if (!exists() || !Files.readString(folder.resolve(LAYERS)).equals(layers)) {
      return List.of();
    }
    return list().stream()
        .filter(file -> !file.endsWith(LAYERS))
        .map(file -> new VmFile(String.valueOf(file.getFileName()), file))
        .toList();
  }

  void delete() throws IOException {
    if (Files.exists(folder)) {
      Files.deleteIfExists(folder.resolve(LAYERS));
      for (Path file : list()) {
        Files.delete(file);
      }
      Files.delete(folder);
    }
  }

  private List<Path> list() throws IOException {
    try (Stream<Path> files = Files.list(folder)) {
      return files.toList();
    }
  }
}
