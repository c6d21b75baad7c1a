// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.RedoLogs;
import io.varve.testkit.SparseBytes;
import io.varve.testkit.SparseStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;

/// What a kill at some moment leaves: the file as the page cache has it, and the redo logs.
record KilledImage(SparseBytes bytes, Map<String, ByteBuffer> logs) {
  static final UUID DISK = new UUID(7, 9);

  static RedoLogs logsIn(Path directory, int capacity) throws IOException {
    return new RedoLogs(directory, "host", "boot", capacity);
  }

  static Qcow2Options logging(RedoLogs logs) {
    return Qcow2Options.readWrite().withRedoLogs(logs).withRedoLog(DISK, UUID::randomUUID);
  }

  /// The storage must not change meanwhile; the logs may.
  static KilledImage capture(SparseStorage storage, Path directory) throws IOException {
    Map<String, ByteBuffer> logs = read(directory);
    for (var again = read(directory); !again.equals(logs); again = read(directory)) {
      logs = again;
    }
    return new KilledImage(storage.content(), logs);
  }

  private static Map<String, ByteBuffer> read(Path directory) throws IOException {
    Map<String, ByteBuffer> logs = new HashMap<>();
    for (Path log : list(directory)) {
      try {
        logs.put(log.getFileName().toString(), ByteBuffer.wrap(Files.readAllBytes(log)));
      } catch (NoSuchFileException _) {
        // The layer was closed meanwhile.
      }
    }
    return logs;
  }

  static List<Path> list(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.toList();
    }
  }

  /// Replaces the logs in `directory`, and returns a copy of the file.
  SparseStorage restore(Path directory) throws IOException {
    for (Path old : list(directory)) {
      Files.delete(old);
    }
    for (Map.Entry<String, ByteBuffer> log : logs.entrySet()) {
      Path file = Files.write(directory.resolve(log.getKey()), log.getValue().array());
      Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
    }
    return SparseStorage.of(bytes.fork());
  }
}
