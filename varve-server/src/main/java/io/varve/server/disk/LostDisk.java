// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.DiskAddress;
import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// A disk that was taken from a process by force. A file beside the sockets has a line for each,
/// below the boot of the host.
///
/// @param started tells the process from a later one with its number
/// @param disk the name by which it asks again
/// @param content differs after each change of the disk
record LostDisk(long process, long started, DiskAddress disk, String content) {
  static LostDisk of(long process, DiskAddress disk, String content) throws IOException {
    return new LostDisk(process, ProcessClock.startOf(process), disk, content);
  }

  LostDisk with(String other) {
    return new LostDisk(process, started, disk, other);
  }

  boolean lives() throws IOException {
    return started != ProcessClock.UNKNOWN && started == ProcessClock.startOf(process);
  }

  /// A name without a pool may lead into another pool by now.
  boolean isMeantBy(DiskAddress name) {
    return name.equals(disk) || name.toString().equals(disk.disk());
  }

  static List<LostDisk> read(Path file) throws IOException {
    List<String> lines = Files.exists(file) ? Files.readAllLines(file) : List.of();
    if (lines.isEmpty() || !lines.getFirst().equals(ClientNotes.boot())) {
      return List.of();
    }
    return lines.stream()
        .skip(1)
        .map(line -> line.split("\t", 4))
        .map(part ->
            new LostDisk(
                Long.parseLong(part[0]),
                Long.parseLong(part[1]),
                DiskAddress.parse(part[2]),
                part[3]))
        .toList();
  }

  static void write(Path file, List<LostDisk> all) throws IOException {
    List<String> lines = new ArrayList<>(List.of(ClientNotes.boot()));
    for (LostDisk each : all) {
      lines.add(each.process + "\t" + each.started + "\t" + each.disk + "\t" + each.content);
    }
    AtomicFile.singleWriter(file).withoutFlush().write(String.join("\n", lines) + "\n");
  }
}
