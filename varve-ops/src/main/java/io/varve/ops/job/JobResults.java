// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.job;

import io.varve.api.job.Job;
import io.varve.api.job.JobKind;
import io.varve.api.job.JobState;
import io.varve.engine.Varve;
import io.varve.engine.model.HeldOpen;
import io.varve.engine.model.JobView;
import io.varve.engine.view.Internals;
import io.varve.ops.Enums;
import java.util.List;
import java.util.Locale;
import java.util.Objects;

/// Converts the engine's jobs to results.
public final class JobResults {
  private JobResults() {}

  public static List<Job> of(Varve varve, List<JobView> jobs) {
    return jobs.stream().map(job -> of(varve, job)).toList();
  }

  public static Job of(Varve varve, JobView job) {
    HeldOpen held = job.held();
    return held == null
        ? listed(varve, job)
        : of(varve, job, FreedSpace.of(job.deletedBytes(), HeldOpen.NONE, held));
  }

  /// Leaves the held space unknown. Lists are polled, and must not scan the host's processes.
  public static Job listed(Varve varve, JobView job) {
    return of(varve, job, new FreedSpace(job.freedBytes(), mayHold(job) ? null : 0L));
  }

  private static boolean mayHold(JobView job) {
    return kind(job.kind()) == JobKind.MERGE && job.started() != null;
  }

  private static Job of(Varve varve, JobView job, FreedSpace space) {
    JobState state = Enums.convert(job.state(), JobState.class);
    return new Job(
        job.id(),
        job.pool(),
        kind(job.kind()),
        job.subject(),
        state,
        // A job that has read its layers may find nothing to move.
        job.totalBytes() == 0 && state != JobState.DONE ? null : job.totalBytes(),
        job.doneBytes(),
        space.freed(),
        job.bytesPerSecond() == 0 ? null : job.bytesPerSecond(),
        Objects.toString(job.window(), null),
        job.reason(),
        job.created(),
        job.started(),
        job.ended(),
        state == JobState.WAITING && Internals.of(varve).diskHost().waitsForServer(job.id()),
        space.held());
  }

  public static JobKind kind(String name) {
    return JobKind.valueOf(name.toUpperCase(Locale.ROOT));
  }
}
