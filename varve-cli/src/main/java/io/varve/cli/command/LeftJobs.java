// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeleteOutcome.How;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.serve.DiskHost;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// What a verb of the command line does with the jobs that it leaves: it runs them, unless the user
/// wants it to return at once. Jobs of disks that share no layers with these are not its business.
final class LeftJobs {
  private LeftJobs() {}

  /// Runs the jobs. Returns those that were run, or, in the background, those that are left.
  static List<JobView> run(Session session, List<UUID> jobs, boolean background) {
    return background
        ? jobs.stream().map(job -> session.varve().jobs().show(job.toString())).toList()
        : session.varve().jobs().runWith(jobs);
  }

  /// The jobs of a pool that have not ended.
  static List<UUID> of(Session session, String pool) {
    return session.varve().jobs().list(pool, false).stream().map(JobView::id).toList();
  }

  /// The same, to find out later which are new.
  static Set<UUID> before(Session session, String pool) {
    return new HashSet<>(of(session, pool));
  }

  /// The jobs that came in since [#before].
  static List<UUID> since(Session session, String pool, Set<UUID> known) {
    return of(session, pool).stream().filter(id -> !known.contains(id)).toList();
  }

  static List<String> lines(Session session, List<JobView> jobs) {
    List<String> lines = new ArrayList<>();
    for (JobView job : jobs) {
      lines.add("  " + JobText.line(session, job));
    }
    if (jobs.stream().anyMatch(job -> needsNextRun(session, job))) {
      lines.add(
          "  the next 'varve job run' retries waiting jobs; they need free space, or a VM to stop"
              + " or take another snapshot");
    }
    return lines;
  }

  /// A job that waits for the server has the cure in its reason.
  private static boolean needsNextRun(Session session, JobView job) {
    return job.state() == JobState.WAITING
        && !DiskHost.of(session.varve()).waitsForServer(job.id());
  }

  /// What a delete came to with its jobs: a merge, where all of them are done.
  static DeleteOutcome with(DeleteOutcome outcome, List<JobView> jobs) {
    Set<UUID> own = new HashSet<>(outcome.jobs());
    long moved = 0;
    long freed = 0;
    for (JobView job : jobs) {
      if (own.contains(job.id()) && job.state() == JobState.DONE) {
        own.remove(job.id());
        moved += job.doneBytes();
        freed += job.freedBytes();
      }
    }
    boolean merged = outcome.how() == How.QUEUED && own.isEmpty();
    return new DeleteOutcome(
        merged ? How.MERGED : outcome.how(),
        outcome.freedBytes() + freed,
        outcome.movedBytes() + moved,
        outcome.freedInFileBytes(),
        outcome.punchedBytes(),
        outcome.storeCanPunch(),
        outcome.collected(),
        outcome.jobs(),
        outcome.notes(),
        outcome.until());
  }
}
