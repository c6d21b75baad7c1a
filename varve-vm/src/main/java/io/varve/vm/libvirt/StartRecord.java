// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmIdentity;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;

/// The file from which the hook learns a VM's former images; see `docs/format/start-record.md`.
record StartRecord(String uri, StateFolders folders, VmIdentity domain) {
  /// Returns its path. An unchanged record is not written.
  Path write(String vm, List<Path> files, List<Instant> originals) throws VmException {
    String uuid = domain.id();
    StringBuilder text =
        new StringBuilder("uuid %s\nname %s\nvm %s\n".formatted(uuid, domain.name(), vm));
    files.stream()
        .map(Path::toString)
        .filter(file -> !file.contains("\n"))
        .forEach(file -> text.append("file ").append(file).append('\n'));
    originals.forEach(time ->
        text.append(
            String.format(
                Locale.ROOT, "original %d.%09d\n", time.getEpochSecond(), time.getNano())));
    try {
      Path record = folder(uri, folders).resolve(uuid);
      byte[] content = text.toString().getBytes(StandardCharsets.UTF_8);
      if (Files.notExists(record) || !Arrays.equals(Files.readAllBytes(record), content)) {
        StateFolders.install(content, record);
      }
      return record;
    } catch (IOException e) {
      throw new VmException(
          "cannot write the start record of '%s': %s".formatted(domain.name(), e),
          "Run Varve as root.",
          e);
    }
  }

  /// The directory of the hook's records, as this process reaches it.
  static Path folder(String uri, StateFolders folders) throws IOException {
    Path folder = folders.nvram().resolve("../../varve").normalize();
    // The daemon may have its own mounts.
    Path own = Path.of(DaemonProcess.folder(uri) + "/root" + folder);
    Path parent = folder.resolveSibling("");
    return Files.exists(parent) && Files.isSameFile(parent, own.resolveSibling("")) ? folder : own;
  }
}
