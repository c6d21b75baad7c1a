// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.engine.file.AtomicFile;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.Optional;

/// When upkeep last ran the schedules of a home, or when a schedule was added after that. It shows
/// whether a timer runs, and decides nothing about data.
///
/// @param ran false if a new schedule is waiting for its first run
public record UpkeepRecord(Instant time, boolean ran) {
  private static final String FILE = "last-upkeep";
  private static final String WAITING = "waiting ";

  /// Empty if there is none, or if it cannot be read.
  public static Optional<UpkeepRecord> read(OperationContext context) {
    return read(context, context.home().resolve(FILE));
  }

  /// The last upkeep that included a pool.
  static Optional<UpkeepRecord> read(OperationContext context, String pool) {
    return read(context, context.home().resolve(FILE + "." + pool));
  }

  private static Optional<UpkeepRecord> read(OperationContext context, Path file) {
    try {
      String text = Files.readString(file).strip();
      return Optional.of(
          new UpkeepRecord(Instant.parse(text.replace(WAITING, "")), !text.startsWith(WAITING)));
    } catch (NoSuchFileException _) {
      return Optional.empty();
    } catch (IOException | DateTimeParseException e) {
      context.warn("cannot read %s: %s".formatted(file, e.getMessage()));
      return Optional.empty();
    }
  }

  /// A failure is only a warning, because retention must run on a full file system.
  public static void write(OperationContext context, boolean ran) {
    write(context, context.home().resolve(FILE), ran);
  }

  /// Records an upkeep that includes a pool.
  public static void write(OperationContext context, String pool) {
    write(context, context.home().resolve(FILE + "." + pool), true);
  }

  private static void write(OperationContext context, Path file, boolean ran) {
    try {
      AtomicFile.of(file)
          .withoutFlush()
          .write((ran ? "" : WAITING) + context.clock().instant() + "\n");
    } catch (IOException e) {
      context.warn("cannot write %s: %s".formatted(file, e.getMessage()));
    }
  }
}
