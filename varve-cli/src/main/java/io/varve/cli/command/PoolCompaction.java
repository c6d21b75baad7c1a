// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.job.Job;
import io.varve.cli.UsageException;
import io.varve.engine.model.CompactionPlan;
import io.varve.engine.model.CompactionPlan.DeepDisk;
import io.varve.engine.model.CompactionPlan.Step;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.Count;
import io.varve.engine.model.DiskView;
import io.varve.ops.job.JobResults;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve pool compact`, and what `varve pool set` says of it: layers that need not be there, and
/// data that nothing reads.
final class PoolCompaction {
  private static final String OFF = "off";

  private PoolCompaction() {}

  /// The policy with what two options of `varve pool set` say.
  static CompactionPolicy with(
      CompactionPolicy old, @Nullable String depth, @Nullable String dead) {
    return new CompactionPolicy(
        depth == null ? old.softDepth() : number("--compact-depth", depth, 2, 1 << 14),
        dead == null ? old.deadPercent() : number("--compact-dead", percent(dead), 1, 100));
  }

  private static String percent(String text) {
    return text.endsWith("%") ? text.substring(0, text.length() - 1) : text;
  }

  private static int number(String option, String text, int least, int most) {
    try {
      int number = text.equals(OFF) ? 0 : Integer.parseInt(text);
      if (text.equals(OFF) || (number >= least && number <= most)) {
        return number;
      }
    } catch (NumberFormatException _) {
      // Told below.
    }
    throw new UsageException(
        "%s is '%s'".formatted(option, text),
        "give a number from %d to %d, or off".formatted(least, most));
  }

  static String words(CompactionPolicy policy) {
    if (policy.isOff()) {
      return "compacted on request";
    }
    List<String> words = new ArrayList<>();
    if (policy.softDepth() > 0) {
      words.add("disks of more than %d layers".formatted(policy.softDepth()));
    }
    if (policy.deadPercent() > 0) {
      words.add("at %d%% unreferenced data or more".formatted(policy.deadPercent()));
    }
    return "compacts " + String.join(", and ", words);
  }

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
      CompactionPlan plan = session.varve().pools().compact(pool, dryRun);
      List<Job> jobs = new ArrayList<>();
      for (Step step : plan.steps()) {
        if (step.job() != null && !background) {
          jobs.add(
              JobResults.of(session.varve(), session.varve().jobs().run(step.job().toString())));
        }
      }
      session.answer(shape(plan), lines(session, plan, jobs));
    }

    private List<String> lines(Session session, CompactionPlan plan, List<Job> jobs) {
      List<String> lines = new ArrayList<>();
      lines.add(
          plan.steps().isEmpty()
              ? "pool %s: nothing to compact".formatted(plan.pool())
              : "pool %s: %s; %s to be moved, %s"
                  .formatted(
                      plan.pool(),
                      Count.of(plan.steps().size(), "job"),
                      session.size(plan.movedBytes()),
                      SpaceText.freed(session, plan.freedBytes())));
      if (jobs.isEmpty()) {
        for (Step step : plan.steps()) {
          lines.add(
              "  %s of %s: %s moved, %s"
                  .formatted(
                      step.kind(),
                      step.subject(),
                      session.size(step.movedBytes()),
                      SpaceText.freed(session, step.freedBytes())));
        }
      }
      lines.addAll(LeftJobs.lines(session, jobs));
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

    private static Shapes.Shape shape(CompactionPlan plan) {
      return Shapes.shape()
          .with("pool", plan.pool())
          .with("movedBytes", plan.movedBytes())
          .with("freedBytes", plan.freedBytes())
          .with(
              "steps",
              plan.steps().stream()
                  .map(step ->
                      Shapes.shape()
                          .with("kind", step.kind())
                          .with("subject", step.subject())
                          .with("movedBytes", step.movedBytes())
                          .with("freedBytes", step.freedBytes())
                          .with("job", step.job() == null ? null : step.job().toString()))
                  .toList())
          .with(
              "deep",
              plan.deep().stream()
                  .map(disk ->
                      Shapes.shape()
                          .with("disk", disk.disk())
                          .with("depth", disk.depth())
                          .with("snapshots", disk.snapshots())
                          .with("shared", disk.shared()))
                  .toList());
    }
  }

  /// What to say of a disk that is deeper than its pool wants it to be; null for nothing.
  static @Nullable String warning(Session session, String pool, int depth) {
    CompactionPolicy policy = session.varve().pools().compaction(pool);
    return policy.isDeep(depth)
        ? ("%d layers, more than the limit of %d (--compact-depth): delete snapshots"
                + " that are not needed")
            .formatted(depth, policy.softDepth())
        : null;
  }

  /// Says so on standard error, after a verb that made a disk deeper.
  static void note(Session session, DiskView disk) {
    String warning = session.json() ? null : warning(session, disk.pool(), disk.depth());
    if (warning != null) {
      session.terminal().err().println("note: %s has %s".formatted(disk.address(), warning));
    }
  }

  static Shapes.Shape shape(CompactionPolicy policy) {
    return Shapes.shape()
        .with("softDepth", policy.softDepth() == 0 ? null : policy.softDepth())
        .with("deadPercent", policy.deadPercent() == 0 ? null : policy.deadPercent());
  }
}
