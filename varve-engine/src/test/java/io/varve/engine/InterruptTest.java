// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// A program interrupts the threads of its pool, as `ExecutorService.shutdownNow` does.
@Timeout(60)
final class InterruptTest {
  @TempDir Path root;
  private TestBed bed;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", MIB);
    for (int i = 1; i <= 3; i++) {
      bed.write("d", 0, i, BLOCK);
      bed.varve.snapshots().create(at("d"), "s" + i, SnapshotKindChoice.AUTO);
    }
  }

  @AfterEach
  void close() {
    assertThat(Thread.interrupted()).as("an interrupt that a test left").isFalse();
    bed.close();
  }

  private static void assertEnds(ThrowingCallable verb) {
    Thread.currentThread().interrupt();
    try {
      assertThatThrownBy(verb).isInstanceOf(CancelledException.class);
    } finally {
      assertThat(Thread.interrupted()).as("the thread stays interrupted").isTrue();
    }
  }

  @Test
  void endsTheWaitForAnotherVerb() {
    Varve patient = Varve.open(bed.config.withLockWait(Duration.ofHours(1)));
    Varve other =
        bed.again((_, step) -> {
          if (step.equals("freeze")) {
            assertEnds(() -> patient.snapshots().create(at("d"), "mine", SnapshotKindChoice.AUTO));
          }
        });
    other.snapshots().create(at("d"), "theirs", SnapshotKindChoice.AUTO);
    assertThat(bed.varve.snapshots().list(at("d")))
        .extracting(SnapshotView::name)
        .contains("theirs")
        .doesNotContain("mine");
  }

  @Test
  void endsAJobBetweenTwoStepsAndTheNextRunGoesOn() {
    UUID job = bed.varve.snapshots().delete(at("d@s2")).jobs().getFirst();
    assertEnds(() -> bed.varve.jobs().await(List.of(job.toString())).getFirst());
    assertThat(bed.varve.jobs().show(job.toString()).state().ready()).isTrue();
    assertThat(bed.runJobs()).singleElement().matches(each -> each.state().ended());
    assertThat(bed.read("d@s1", 0)).isEqualTo(1);
    assertThat(bed.read("d@s3", 0)).isEqualTo(3);
  }

  @Test
  void leavesAVerbThatNeedNotWaitAsItIs() {
    Thread.currentThread().interrupt();
    bed.varve.snapshots().revertAndDiscard(at("d@s1"));
    assertThat(Thread.interrupted()).isTrue();
    assertThat(bed.read("d", 0)).isEqualTo(1);
  }

  @Test
  void makesNoPauseShorter() {
    Thread.currentThread().interrupt();
    long before = System.nanoTime();
    Pause.REAL.pause(Duration.ofMillis(50));
    assertThat(System.nanoTime() - before).isGreaterThanOrEqualTo(50_000_000);
    assertThat(Thread.interrupted()).isTrue();
    assertThat(bed.varve.disks().list(POOL)).hasSize(1);
  }
}
