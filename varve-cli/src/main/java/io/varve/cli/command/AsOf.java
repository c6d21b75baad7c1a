// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.time.Instant;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// The option `--as-of`.
final class AsOf {
  @Option(
      names = "--as-of",
      paramLabel = "TIME",
      description = "read a bucket as it was then, such as 3d or 'yesterday 18:00'")
  @Nullable String text;

  private @Nullable Instant resolved;

  /// Resolved once, so that a preview and the command use the same time.
  @Nullable Instant time(Session session) {
    if (resolved == null && text != null) {
      resolved = Times.until(session, "--as-of", text);
    }
    return resolved;
  }
}
