// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A server or a timer can start a job before the command that queued it does.
final class ForegroundJobTest {
  @TempDir Path root;
  private TestBed bed;
  private UUID job;

  @BeforeEach
  void queueMerge() {
    bed = new TestBed(root).withPool().withDisk("d", 4 * MIB);
    for (int i = 1; i <= 2; i++) {
      bed.write("d", (long) i * BLOCK, i, BLOCK);
      bed.varve.snapshots().create(at("d"), "s" + i, SnapshotKindChoice.AUTO);
    }
    job = bed.varve.snapshots().delete(List.of(at("d@s1")), Duration.ZERO).jobs().getFirst();
  }

  @AfterEach
  void close() {
    bed.close();
  }

  /// Runs a command while another process is in the job. That process continues once the command
  /// waits or has returned.
  private <T> T duringOtherRun(Function<Varve, T> command) {
    CompletableFuture<Void> started = new CompletableFuture<>();
    CompletableFuture<Void> released = new CompletableFuture<>();
    try (Varve server =
            bed.again((_, _) -> {
              started.complete(null);
              released.join();
            });
        Varve own =
            bed.pausingWith(time -> {
              released.complete(null);
              Pause.REAL.pause(time);
            })) {
      CompletableFuture<JobView> other =
          CompletableFuture.supplyAsync(() -> server.jobs().run(job.toString()));
      started.join();
      try {
        return command.apply(own);
      } finally {
        released.complete(null);
        assertThat(other.join().state()).isEqualTo(JobState.DONE);
      }
    }
  }

  @Test
  void aDeleteWaitsForItsMerge() {
    List<JobView> jobs =
        duringOtherRun(varve -> Internals.of(varve).ownJobs().runOnly(List.of(job)));
    assertThat(jobs).extracting(JobView::state).containsExactly(JobState.DONE);
  }

  @Test
  void aDeleteReportsAMergeThatHasAlreadyEnded() {
    bed.runJobs();
    assertThat(Internals.of(bed.varve).ownJobs().runOnly(List.of(job)))
        .extracting(JobView::state)
        .containsExactly(JobState.DONE);
  }

  @Test
  void anOperationWaitsForItsSingleJob() {
    assertThat(duringOtherRun(varve -> Internals.of(varve).ownJobs().runNow(job)).state())
        .isEqualTo(JobState.DONE);
  }

  @Test
  void runningAJobByItsIdDoesNotWait() {
    assertThat(duringOtherRun(varve -> varve.jobs().run(job.toString())).state())
        .isEqualTo(JobState.RUNNING);
  }
}
