// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A guest whose disks are to get another content. A file beside the sockets tells the next server
/// of it after a kill.
///
/// @param guest the address of its VM
/// @param ran whether it goes on afterwards
/// @param taken false as long as the guest may work with its disks; from then on it is to begin
///   anew before it gets them again, since it remembers what they were
/// @param keys of the disks
record PendingReset(String guest, boolean ran, boolean taken, List<String> keys) {
  private static final String SUFFIX = ".reset";
  private static final int DISKS = 4;

  PendingReset {
    keys = List.copyOf(keys);
  }

  PendingReset nowTaken() {
    return new PendingReset(guest, ran, true, keys);
  }

  /// Called by the id of the first disk: a disk has one guest.
  private Path file(Path folder) {
    return folder.resolve(keys.getFirst() + SUFFIX);
  }

  void write(Path folder) throws IOException {
    List<String> lines = new ArrayList<>();
    lines.add(ClientNotes.boot());
    lines.add(guest);
    lines.add(Boolean.toString(ran));
    lines.add(Boolean.toString(taken));
    lines.addAll(keys);
    AtomicFile.singleWriter(file(folder)).withoutFlush().write(String.join("\n", lines) + "\n");
  }

  void delete(Path folder) throws IOException {
    Files.deleteIfExists(file(folder));
  }

  /// Those that a killed server has left.
  static List<PendingReset> left(Path folder) throws IOException {
    List<PendingReset> left = new ArrayList<>();
    try (var files = Files.newDirectoryStream(folder, "*" + SUFFIX)) {
      for (Path file : files) {
        PendingReset reset = read(Files.readAllLines(file));
        if (reset == null) {
          Files.delete(file);
        } else {
          left.add(reset);
        }
      }
    }
    return left;
  }

  /// Null for one of an earlier start of the host, with which the guest has ended.
  private static @Nullable PendingReset read(List<String> lines) throws IOException {
    return lines.size() > DISKS && lines.getFirst().equals(ClientNotes.boot())
        ? new PendingReset(
            lines.get(1),
            Boolean.parseBoolean(lines.get(2)),
            Boolean.parseBoolean(lines.get(3)),
            lines.subList(DISKS, lines.size()))
        : null;
  }
}
