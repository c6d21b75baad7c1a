// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.job.Job;
import io.varve.engine.model.DeleteOutcome;
import io.varve.ops.job.QueuedJobs;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// [QueuedJobs] for the commands that still call the engine.
final class LeftJobs {
  private LeftJobs() {}

  static List<Job> run(Session session, List<UUID> jobs, boolean background) {
    return QueuedJobs.run(session.varve(), jobs, background);
  }

  static List<UUID> of(Session session, String pool) {
    return QueuedJobs.unfinished(session.varve(), List.of(pool));
  }

  static Set<UUID> before(Session session, String pool) {
    return new HashSet<>(of(session, pool));
  }

  static List<UUID> since(Session session, String pool, Set<UUID> known) {
    return of(session, pool).stream().filter(id -> !known.contains(id)).toList();
  }

  static List<String> lines(Session session, List<Job> jobs) {
    return JobText.queued(session, jobs);
  }

  static DeleteOutcome with(DeleteOutcome outcome, List<Job> jobs) {
    return QueuedJobs.merged(outcome, jobs);
  }
}
