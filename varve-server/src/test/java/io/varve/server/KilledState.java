// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// The files of disks as a kill of the server would leave them at this moment. It spares a test the
/// start of a process, and the wait until a touched layer counts as changed.
final class KilledState {
  /// Where the notes have the server's last sign of life.
  private static final int ALIVE = 16;

  private final Map<Path, byte[]> files = new HashMap<>();

  /// @param disks that have clients, which rest
  KilledState(ServerBed bed, String... disks) throws IOException {
    keep(bed.home.resolve("server"));
    for (String disk : disks) {
      keep(bed.verbs.disks().show(at(disk)).file());
      for (String suffix : List.of(".about", ".notes")) {
        keep(bed.sockets.resolve(bed.key(disk) + suffix));
      }
    }
  }

  private void keep(Path file) throws IOException {
    files.put(file, Files.readAllBytes(file));
  }

  /// Brings the files back, once the server has ended. The kill lies a minute back then.
  void restore() throws IOException {
    long killed = System.currentTimeMillis() - 60_000;
    for (Map.Entry<Path, byte[]> each : files.entrySet()) {
      Path file = Files.write(each.getKey(), each.getValue());
      if (file.toString().endsWith(".notes")) {
        try (FileChannel notes = FileChannel.open(file, StandardOpenOption.WRITE)) {
          notes.write(ByteBuffer.allocate(Long.BYTES).putLong(0, killed), ALIVE);
        }
      }
      Files.setLastModifiedTime(file, FileTime.fromMillis(killed));
    }
  }
}
