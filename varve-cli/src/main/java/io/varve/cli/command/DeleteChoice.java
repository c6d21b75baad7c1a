// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.text.TimeSpan;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// The options that the deletes of disks, snapshots and VMs share, and what they print.
final class DeleteChoice {
  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be freed and moved, and change nothing")
  boolean dryRun;

  @Option(
      names = {"--background", "--no-wait"},
      description = "queue merges for 'varve job run' and return")
  boolean background;

  @Option(
      names = "--grace",
      paramLabel = "TIME",
      converter = SpanConverter.class,
      description =
          "allow undelete for this long: 90min, 24h, 7d or none (default: the pool's setting)")
  @Nullable String grace;

  /// Follows a preview, whose figures do not depend on `--grace`.
  void noteGrace(Session session) {
    Duration period = grace == null ? Duration.ZERO : TimeSpan.parse(grace);
    if (period.isPositive()) {
      session.also(List.of("the space would be freed only after " + TimeSpan.display(period)));
    }
  }

  /// As a request field.
  @Nullable String grace() {
    return grace;
  }
}
