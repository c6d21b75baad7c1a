// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.ops.OperationContext;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/// When the metrics of a home were last read, as the modification time of an empty file.
public final class LastScrape {
  private static final String FILE = "last-scrape";

  private LastScrape() {}

  /// Does nothing for a user who may only read the home.
  public static void record(OperationContext context) {
    Path file = context.home().resolve(FILE);
    try {
      if (Files.isWritable(context.home()) && !context.caller().isLimitedToPools()) {
        Files.setLastModifiedTime(
            Files.write(file, new byte[0]), FileTime.from(context.clock().instant()));
      }
    } catch (IOException e) {
      context.warn("cannot write %s: %s".formatted(file, e.getMessage()));
    }
  }

  static @Nullable Instant read(OperationContext context) throws IOException {
    Path file = context.home().resolve(FILE);
    return Files.exists(file) ? Files.getLastModifiedTime(file).toInstant() : null;
  }
}
