// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.job.Job;
import io.varve.api.job.JobState;
import io.varve.api.system.AttentionItem;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

@Doc("The result of one upkeep.")
public record UpkeepReport(
    @Doc("What happened, in order.") List<UpkeepEvent> events,
    @Doc("The jobs that were run.") List<Job> jobs,
    @Doc("Jobs that have waited for days, and VMs close to libvirt's limit on layers.")
        List<String> warnings,
    @Doc("True if everything that was due happened.") boolean ok,
    @Doc(
            "The exit code of 'varve upkeep': 0, 1 if something failed, 3 if a file system "
                + "is too full.")
        int exitCode,
    @Doc("Space returned to the file system, including held space that was released.")
        long freedBytes,
    @Doc(
            "Space of all deleted layers that processes still have open. Null if unknown;"
                + " `freedBytes` may then include it. 0 in a dry run.")
        @Nullable Long heldBytes,
    @Doc("What 'varve status' reports afterwards; empty in a dry run. It does not change `ok`.")
        List<AttentionItem> findings)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    Problem failures =
        Judged.failures(
            Stream.concat(
                events.stream()
                    .filter(event ->
                        event.kind() == UpkeepEventKind.FAILED
                            || event.kind() == UpkeepEventKind.FULL)
                    .map(event -> event.subject() + ": " + event.text()),
                jobs.stream()
                    .filter(Job::needsAction)
                    .map(job -> "job %s has failed or is blocked".formatted(job.shortId()))));
    return failures == null
        ? null
        : Problem.of(422, "upkeep-failed", failures.detail(), null, exitCode);
  }

  /// True if nothing has changed, and nothing has failed.
  public boolean isIdle() {
    return ok
        && jobs.stream().noneMatch(job -> job.state() == JobState.DONE)
        && events.stream()
            .allMatch(event ->
                event.kind() == UpkeepEventKind.UNCHANGED || event.kind() == UpkeepEventKind.NOTE);
  }
}
