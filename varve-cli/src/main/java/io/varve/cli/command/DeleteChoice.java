// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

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

  /// As a request field.
  @Nullable String grace() {
    return grace;
  }
}
