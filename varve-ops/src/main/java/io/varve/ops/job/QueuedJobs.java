// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.job;

import io.varve.api.job.Job;
import io.varve.api.job.JobState;
import io.varve.engine.Varve;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.JobView;
import io.varve.engine.view.Internals;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;

/// The jobs that an operation queues. It runs them before it returns, unless the request asks for
/// the background. It does not run the jobs of other callers.
public final class QueuedJobs {
  private QueuedJobs() {}

  public static List<UUID> unfinished(Varve varve, List<String> pools) {
    return pools.stream()
        .flatMap(pool -> varve.jobs().list(pool, false).stream())
        .map(JobView::id)
        .toList();
  }

  /// Runs the jobs and returns all that were run. In the background, only returns their state.
  public static List<Job> run(Varve varve, List<UUID> jobs, boolean background) {
    return JobResults.of(
        varve,
        background
            ? jobs.stream().map(job -> varve.jobs().show(job.toString())).toList()
            : Internals.of(varve).ownJobs().runOnly(jobs));
  }

  /// Adds to a delete what its finished jobs have moved and freed.
  public static DeleteOutcome merged(DeleteOutcome outcome, List<Job> jobs) {
    Set<UUID> pending = new HashSet<>(outcome.jobs());
    long moved = 0;
    long freed = 0;
    Set<String> postponed = new LinkedHashSet<>();
    for (Job job : jobs) {
      // A merge that waits for free space has punched out what it could.
      freed += pending.contains(job.id()) ? job.freedBytes() : 0;
      if (job.state() == JobState.DONE && pending.remove(job.id())) {
        moved += job.doneBytes();
        Optional.ofNullable(job.reason()).ifPresent(postponed::add);
      }
    }
    DeleteOutcome.How how = outcome.how();
    if (how == DeleteOutcome.How.QUEUED && pending.isEmpty()) {
      how = postponed.isEmpty() ? DeleteOutcome.How.MERGED : DeleteOutcome.How.RETIRED;
    }
    return new DeleteOutcome(
        how,
        outcome.freedBytes() + freed,
        outcome.movedBytes() + moved,
        outcome.freedInFileBytes(),
        outcome.punchedBytes(),
        outcome.storeCanPunch(),
        outcome.collected(),
        outcome.jobs(),
        Stream.concat(outcome.notes().stream(), postponed.stream()).distinct().toList(),
        outcome.until());
  }
}
