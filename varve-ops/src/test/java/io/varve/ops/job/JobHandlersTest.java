// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.job;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.job.AwaitJobs;
import io.varve.api.job.Job;
import io.varve.api.job.JobList;
import io.varve.api.job.JobOperations;
import io.varve.api.job.JobRequest;
import io.varve.api.job.JobState;
import io.varve.api.job.ListJobs;
import io.varve.api.job.RunJobs;
import io.varve.api.job.SetJob;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.engine.view.OwnJobs;
import io.varve.ops.OpsBed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class JobHandlersTest {
  @TempDir Path folder;
  private OpsBed bed;

  @BeforeEach
  void queueAMergeForEachDisk() throws IOException {
    bed = new OpsBed(folder);
    bed.pool("main", "a", "b", "c");
    for (String name : List.of("a", "b", "c")) {
      DiskAddress disk = DiskAddress.disk("main", name);
      try (DiskSession session = bed.varve().data().open(disk, true)) {
        session.write(0, ByteBuffer.wrap(new byte[] {1}));
      }
      bed.varve().snapshots().create(disk, "s", SnapshotKindChoice.AUTO);
      bed.varve().snapshots().delete(disk.at("s"));
    }
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private JobList list(String match, JobState state, Integer limit, Integer offset) {
    return bed.call(JobOperations.LIST, new ListJobs(match, state, false, limit, offset));
  }

  @Test
  void pagesCoverTheListOnceAndOnlyTheyHaveATotal() {
    JobList all = list(null, null, null, null);
    assertThat(all.jobs()).hasSize(3);
    assertThat(all.total()).isNull();
    assertThat(list(null, null, 2, null)).isEqualTo(new JobList(all.jobs().subList(0, 2), 3));
    assertThat(list(null, null, Integer.MAX_VALUE, 2))
        .isEqualTo(new JobList(all.jobs().subList(2, 3), 3));
    assertThat(list(null, null, 2, 9).jobs()).isEmpty();
    assertThatThrownBy(() -> list(null, null, -1, null)).hasMessageContaining("`limit`");
  }

  @Test
  void jobsAreSelectedByDiskAndByState() {
    List<Job> two = list("[ab]", null, null, null).jobs();
    assertThat(two).hasSize(2);
    bed.call(JobOperations.RUN_MANY, new RunJobs(List.of(two.getFirst().shortId()), null, true));
    assertThat(list("main", JobState.DONE, null, null).jobs())
        .extracting(Job::id)
        .containsExactly(two.getFirst().id());
    assertThat(bed.call(JobOperations.AWAIT_MANY, new AwaitJobs(List.of(), null)).jobs())
        .extracting(Job::state)
        .containsExactly(JobState.DONE, JobState.DONE);
  }

  @Test
  void anInvalidRateChangesNothing() {
    String job = list(null, null, null, null).jobs().getFirst().shortId();
    assertThatThrownBy(() -> bed.call(JobOperations.SET, new SetJob(job, "fast", "22:00-06:00")))
        .hasMessageStartingWith("`rate`");
    assertThat(bed.call(JobOperations.SHOW, new JobRequest(job)).window()).isNull();
  }

  @Test
  void aDeleteLeavesTheBackgroundJobOfARelatedDiskAlone() {
    DiskAddress disk = DiskAddress.parse("main/a");
    bed.varve().jobs().runAll(null);
    bed.varve().snapshots().create(disk, "gold", SnapshotKindChoice.AUTO);
    bed.varve().clones().fast(disk.at("gold"), "clone");
    UUID flatten = bed.varve().clones().flatten(DiskAddress.parse("main/clone"));
    List<UUID> own = queueMerge("main/a");

    assertThat(QueuedJobs.run(bed.varve(), own, false))
        .extracting(Job::id)
        .isNotEmpty()
        .isEqualTo(own);
    assertThat(QueuedJobs.unfinished(bed.varve(), List.of("main"))).containsExactly(flatten);
  }

  @Test
  void aJobThatAnotherCallerQueuesMeanwhileIsNotCollected() {
    bed.varve().jobs().runAll(null);

    OwnJobs.Queued<List<UUID>> queued =
        Internals.of(bed.varve())
            .ownJobs()
            .collect(() -> {
              assertThat(CompletableFuture.supplyAsync(() -> queueMerge("main/b")).join())
                  .hasSize(1);
              return queueMerge("main/a");
            });

    assertThat(queued.jobs()).hasSize(1).isEqualTo(queued.result());
  }

  private List<UUID> queueMerge(String address) {
    DiskAddress disk = DiskAddress.parse(address);
    bed.write(address, 0, 4096);
    bed.varve().snapshots().create(disk, "last", SnapshotKindChoice.AUTO);
    return bed.varve().snapshots().delete(disk.at("last")).jobs();
  }
}
