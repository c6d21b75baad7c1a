// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.job.Job;
import io.varve.engine.model.DeleteOutcome;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// The options that the deletes of disks, snapshots and VMs share, and what they print.
final class LegacyDeleteChoice {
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
          "allow undelete for this long: 90m, 24h, 7d or none (default: the pool's setting)")
  @Nullable Duration grace;

  /// @param shown for people
  /// @param name for programs
  record Deleted(String shown, String name, DeleteOutcome outcome) {}

  record Told(List<String> lines, List<Shapes.Shape> shapes) {}

  /// Runs the jobs that the deletes have left, unless they are left to `varve job run`.
  Told finish(Session session, List<Deleted> deleted) {
    List<Job> jobs =
        LeftJobs.run(
            session,
            deleted.stream().flatMap(each -> each.outcome.jobs().stream()).toList(),
            background);
    List<DeleteOutcome> outcomes = new ArrayList<>();
    List<String> lines = new ArrayList<>();
    List<Shapes.Shape> shapes = new ArrayList<>();
    for (Deleted each : deleted) {
      DeleteOutcome outcome = LeftJobs.with(each.outcome, jobs);
      outcomes.add(outcome);
      lines.addAll(LegacyDeletionText.lines(session, each.shown, outcome));
      shapes.add(Shapes.deletion(each.name, outcome));
    }
    lines.addAll(LeftJobs.lines(session, LegacyDeletionText.worthALine(outcomes, jobs)));
    return new Told(lines, shapes);
  }
}
