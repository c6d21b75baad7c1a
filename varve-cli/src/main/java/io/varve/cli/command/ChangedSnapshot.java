// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Optional;

/// Tells of a snapshot that is not what it was: another program has worked with its file since,
/// such as a VM that was started with an old path.
final class ChangedSnapshot {
  private ChangedSnapshot() {}

  /// When the file of a frozen layer changed last; empty if no program has opened it for writing
  /// since it was frozen. What is wrong with a file that cannot be read, its readers learn.
  private static Optional<Instant> since(Path file) {
    try (Qcow2Layer layer =
        Qcow2Layer.open(
            FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE), Qcow2Options.readOnly())) {
      return layer.isWorkedWith()
          ? Optional.of(Files.getLastModifiedTime(file).toInstant())
          : Optional.empty();
    } catch (IOException _) {
      return Optional.empty();
    }
  }

  static String words(Session session, Instant last) {
    return "modified by another program after it was taken, last on " + session.time(last);
  }

  /// The line for a snapshot whose file this is; none if it is what it was.
  static Optional<String> line(Session session, Path file, String pool) {
    return since(file).map(last -> line(session, last, pool));
  }

  static String line(Session session, Instant last, String pool) {
    return words(session, last) + "; for the fix, run: varve doctor " + pool;
  }
}
