// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.job.Job;
import io.varve.api.pool.CompactPool;
import io.varve.api.pool.Compaction;
import io.varve.api.pool.CompactionStep;
import io.varve.api.pool.DeepDisk;
import io.varve.api.pool.PoolOperations;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve pool compact`.
final class PoolCompaction {

  private PoolCompaction() {}

  /// Compacts a pool.
  @Command(
      name = "compact",
      description = {
        "Frees space and shortens chains without deleting any snapshot. It merges each retired",
        "layer (the file of a deleted snapshot or disk) that has a single child into that",
        "child, including clones. It also punches",
        "unreferenced data out of retired layers that must remain. Each step is a job. To",
        "compact automatically, see 'varve pool set'.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve pool compact main --dry-run",
        "  varve pool compact main --background      # queue for 'varve job run'",
      })
  static final class Compact extends Action {
    @Parameters(paramLabel = "POOL")
    String pool = "";

    @Option(
        names = {"-n", "--dry-run"},
        description = "show exactly what would be moved and freed, and change nothing")
    boolean dryRun;

    @Option(
        names = {"--background", "--no-wait"},
        description = "queue the jobs for 'varve job run' and return")
    boolean background;

    @Override
    void run(Session session) {
      Compaction plan =
          session.call(PoolOperations.COMPACT, new CompactPool(pool, dryRun, background));
      session.answer(plan, lines(session, plan, plan.jobsRun()));
    }

    private List<String> lines(Session session, Compaction plan, List<Job> jobs) {
      List<String> lines = new ArrayList<>();
      lines.add(
          plan.steps().isEmpty()
              ? "pool %s: nothing to compact".formatted(plan.pool())
              : "pool %s: %s; %s to be moved, %s"
                  .formatted(
                      plan.pool(),
                      Count.of(plan.steps().size(), "job"),
                      session.size(plan.movedBytes()),
                      plan.freedBytes() > 0
                          ? session.size(plan.freedBytes()) + " to be freed"
                          : "would " + SpaceText.free(session, plan.freedBytes())));
      if (jobs.isEmpty()) {
        for (CompactionStep step : plan.steps()) {
          lines.add(
              "  %s of %s: would move %s and %s"
                  .formatted(
                      Enums.word(step.kind()),
                      step.subject(),
                      session.size(step.movedBytes()),
                      SpaceText.free(session, step.freedBytes())));
        }
      }
      lines.addAll(JobText.queued(session, jobs));
      for (DeepDisk disk : plan.deep()) {
        lines.add(
            "  %s stays at %s: %s, %s shared"
                .formatted(
                    disk.disk(),
                    Count.of(disk.depth(), "layer"),
                    Count.of(disk.snapshots(), "snapshot"),
                    Count.of(disk.shared(), "layer")));
      }
      return lines;
    }
  }
}
