// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.time.Instant;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

@Doc("A unit of background work. It is stored in its pool and survives a restart.")
public record Job(
    @Doc("The job's id; requests accept any unique prefix of it.") UUID id,
    @Doc("The pool that it works in.") String pool,
    @Doc("What it does.") JobKind kind,
    @Doc("The disk or snapshot that it works on.") String subject,
    @Doc("Its state.") JobState state,
    @Doc("Data to move; null until the job has read its layers.") @Nullable Long totalBytes,
    @Doc("Data moved so far.") long doneBytes,
    @Doc("Space returned to the file system, once the job is done.") long freedBytes,
    @Doc("Rate limit, or null for none.") @Nullable Long bytesPerSecond,
    @Doc("Local hours in which it may run, as `HH:MM-HH:MM`, or null for always.")
        @Nullable String window,
    @Doc("Why it is waiting or has failed. For a job that is done, what it has postponed.")
        @Nullable String reason,
    @Doc("When it was queued.") Instant created,
    @Doc("When it first ran.") @Nullable Instant started,
    @Doc("When it finished, failed or was cancelled.") @Nullable Instant ended,
    @Doc("True if only 'varve serve' can finish it.") boolean waitsForServer,
    @Doc(
            "Space of its layers that processes still have open. Null if unknown, as in lists;"
                + " `freedBytes` may then include it.")
        @Nullable Long heldBytes) {
  /// True if it has failed or is blocked.
  public boolean needsAction() {
    return state == JobState.FAILED || state == JobState.BLOCKED;
  }

  /// The prefix of the id that tables show.
  public String shortId() {
    return id.toString().substring(0, 8);
  }

  /// Null unless one of these jobs has failed.
  public static @Nullable Problem failures(Stream<Job> jobs) {
    return failuresAndBlocked(jobs.filter(job -> job.state == JobState.FAILED));
  }

  /// Null unless one of these jobs [#needsAction], for a request whose work they are.
  public static @Nullable Problem failuresAndBlocked(Stream<Job> jobs) {
    return Judged.failures(
        jobs.filter(Job::needsAction)
            .map(job ->
                "job %s of %s %s: %s"
                    .formatted(
                        job.shortId(),
                        job.subject,
                        job.state == JobState.FAILED ? "has failed" : "is blocked",
                        job.reason)));
  }
}
