// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.disk.OpenDeletedFiles;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.serve.DiskHost;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.stream.IntStream;

/// Finds merged layers that a VM still has open although their files are deleted. Their space is
/// freed when that VM stops.
final class DeletedFileScan {
  private static final String DELETED = ".qcow2 (deleted)";

  private DeletedFileScan() {}

  /// Omits disks whose VM cannot be inspected.
  static List<OpenDeletedFiles> of(Varve varve, Collection<DiskAddress> disks) {
    List<DiskAddress> all = List.copyOf(disks);
    List<Path> files = DiskHost.of(varve).files(all);
    return IntStream.range(0, all.size())
        .mapToObj(i -> new OpenDeletedFiles(all.get(i).toString(), heldBeside(files.get(i))))
        .filter(each -> each.files() > 0)
        .toList();
  }

  private static int heldBeside(Path file) {
    int held = 0;
    Path folder = file.toAbsolutePath().getParent();
    try {
      if (folder != null && Files.isRegularFile(file) && ImageUse.of(file).written()) {
        for (long process : ImageUse.holders(file)) {
          held += deleted(process, folder);
        }
      }
    } catch (IOException _) {
      // The VM has ended, or is another user's.
    }
    return held;
  }

  /// How many files a process has open that were deleted from a folder.
  static int deleted(long process, Path folder) throws IOException {
    int found = 0;
    try (var files = Files.newDirectoryStream(Path.of("/proc", Long.toString(process), "fd"))) {
      for (Path each : files) {
        Path open = Files.readSymbolicLink(each);
        if (open.startsWith(folder) && open.toString().endsWith(DELETED)) {
          found++;
        }
      }
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    }
    return found;
  }
}
