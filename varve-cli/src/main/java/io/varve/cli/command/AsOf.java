// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.model.PointInTime;
import java.time.Instant;
import java.time.ZoneId;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// The option `--as-of`.
final class AsOf {
  @Option(
      names = "--as-of",
      paramLabel = "TIME",
      description = "read a bucket as it was then, such as 3d or '2026-12-31 18:00'")
  @Nullable String text;

  @Nullable Instant time(Session session) {
    try {
      return text == null
          ? null
          : PointInTime.ago(text, session.terminal().clock().instant(), ZoneId.systemDefault());
    } catch (IllegalArgumentException e) {
      throw new UsageException("--as-of: " + e.getMessage(), "write: --as-of 3d");
    }
  }
}
