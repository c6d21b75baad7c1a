// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.Count;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;

/// Finds merged layers that the VM of a disk has open still, though their files are deleted: their
/// space comes back when that VM ends.
final class HeldSpace {
  private static final String DELETED = ".qcow2 (deleted)";

  private HeldSpace() {}

  /// A line for each disk whose VM holds some; none where nobody tells.
  static List<String> lines(Session session, Collection<DiskAddress> disks) {
    List<String> lines = new ArrayList<>();
    for (DiskAddress disk : disks) {
      Path file = session.varve().disks().show(disk).file();
      int held = heldBeside(file);
      if (held > 0) {
        lines.add(
            "  the VM of %s still has %s open; the space is freed when the VM stops"
                .formatted(disk, Count.of(held, "deleted file")));
      }
    }
    return lines;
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
