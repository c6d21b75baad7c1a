// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.pool.CollectPool;
import io.varve.api.pool.Collected;
import io.varve.api.pool.CompactPool;
import io.varve.api.pool.Compaction;
import io.varve.api.pool.CompactionStep;
import io.varve.api.pool.DeepDisk;
import io.varve.api.pool.Rescan;
import io.varve.api.pool.RescanFinding;
import io.varve.api.pool.RescanFolder;
import io.varve.api.pool.RescanPool;
import io.varve.engine.Varve;
import io.varve.engine.model.CollectOutcome;
import io.varve.engine.model.CompactionPlan;
import io.varve.engine.model.JobView;
import io.varve.engine.model.RescanReport;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.job.JobResults;
import io.varve.ops.job.QueuedJobs;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/// Rescans, collects and compacts pools.
final class PoolMaintenance {
  private PoolMaintenance() {}

  static Rescan rescan(RescanPool request, OperationContext context) {
    RescanSpec spec =
        new RescanSpec(
            request.setAside(), Set.copyOf(request.accept()), Set.copyOf(request.active()));
    return result(context.varve().pools().rescan(request.pool(), spec));
  }

  static Rescan rescanFolder(RescanFolder request, OperationContext context) {
    RescanReport report = context.varve().pools().rescan(Path.of(request.folder()).normalize());
    context.concerns(report.pool());
    return result(report);
  }

  private static Rescan result(RescanReport report) {
    return new Rescan(
        report.pool(),
        report.disks(),
        report.snapshots(),
        report.layers(),
        report.findings().stream()
            .map(each -> new RescanFinding(each.file().toString(), each.problem(), each.cure()))
            .toList());
  }

  static Collected collect(CollectPool request, OperationContext context) {
    CollectOutcome done = context.varve().pools().collect(request.pool(), request.now());
    return new Collected(
        request.pool(),
        done.removed(),
        done.freedBytes(),
        done.movedBytes(),
        done.kept(),
        done.notes(),
        QueuedJobs.unfinished(context.varve(), List.of(request.pool())),
        done.held().complete() ? done.held().bytes() : null);
  }

  static Compaction compact(CompactPool request, OperationContext context) {
    Varve varve = context.varve();
    CompactionPlan plan = varve.pools().compact(request.pool(), request.dryRun());
    List<CompactionStep> steps = new ArrayList<>();
    List<JobView> jobs = new ArrayList<>();
    for (CompactionPlan.Step step : plan.steps()) {
      steps.add(
          new CompactionStep(
              JobResults.kind(step.kind()),
              step.subject(),
              step.movedBytes(),
              step.freedBytes(),
              step.job()));
      if (step.job() != null && !request.background()) {
        jobs.add(Internals.of(varve).ownJobs().runNow(step.job()));
      }
    }
    return new Compaction(
        plan.pool(),
        plan.movedBytes(),
        plan.freedBytes(),
        steps,
        plan.deep().stream()
            .map(each -> new DeepDisk(each.disk(), each.depth(), each.snapshots(), each.shared()))
            .toList(),
        JobResults.of(varve, jobs));
  }
}
