// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.vm.VmIdentity;
import io.varve.image.process.Descriptor;
import io.varve.image.process.ProcessFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Finds a process that reads a VM's files. Programs such as `cp` and `tar` take no image lock.
final class FileUsers {
  private FileUsers() {}

  /// @param files by real path; true for a frozen layer, which clones and Varve read under image
  ///   locks
  /// @param vm its QEMU does not count
  static Optional<String> user(Map<Path, Boolean> files, @Nullable VmIdentity vm)
      throws IOException {
    List<Long> others =
        ProcessFiles.processes().stream().filter(each -> each != ProcessFiles.SELF).toList();
    for (Descriptor open : ProcessFiles.of(others).descriptors()) {
      try {
        Path file = open.name();
        Boolean frozen = files.get(file);
        if (frozen != null
            && !(frozen && open.info().contains("lock:"))
            && !isQemuOf(open.process(), vm)) {
          return Optional.of("process %d has %s open".formatted(open.process(), file));
        }
      } catch (IOException _) {
        // It was closed meanwhile, or its process is hidden.
      }
    }
    return Optional.empty();
  }

  private static boolean isQemuOf(long process, @Nullable VmIdentity vm) throws IOException {
    return vm != null
        && Files.readString(
                ProcessFiles.folder(process).resolve("cmdline"), StandardCharsets.ISO_8859_1)
            .contains("-uuid\0" + vm.id());
  }

  /// False if a reader could go unnoticed, as without root.
  static boolean seesAllProcesses() throws IOException {
    return ProcessFiles.of(ProcessFiles.processes()).complete();
  }
}
