// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.CompactionPlan;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What compaction finds, and what it leaves as it is.
final class CompactionTest {
  private static final int BLOCKS = 32;

  @TempDir Path root;

  /// A deleted disk that two clones read: both hide blocks 0 to 2, one of them 3 and 4 as well.
  private static TestBed shared(Path folder) {
    TestBed bed = new TestBed(folder).withPool().withDisk("d", (long) BLOCKS * BLOCK);
    bed.write("d", 0, 1, 10 * BLOCK);
    snapshot(bed, "d", "s");
    bed.varve.clones().fast(at("d@s"), "a");
    bed.varve.clones().fast(at("d@s"), "b");
    bed.varve.disks().delete(at("d"), true);
    bed.write("a", 0, 2, 5 * BLOCK);
    bed.write("b", 0, 3, 2 * BLOCK);
    bed.varve.data().zero(at("b"), 2 * BLOCK, BLOCK);
    return bed;
  }

  private static void snapshot(TestBed bed, String disk, String name) {
    bed.varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
  }

  private static long allocated(TestBed bed) {
    return bed.varve.pools().list().getFirst().allocatedBytes();
  }

  @Test
  void givesBackWhatNobodyReadsAndTellsItToTheByte() {
    try (TestBed bed = shared(root)) {
      byte[] a = bed.readAll("a");
      byte[] b = bed.readAll("b");
      CompactionPlan plan = bed.varve.pools().compact(POOL, true);
      assertThat(plan.steps()).hasSize(1);
      assertThat(plan.steps().getFirst().kind()).isEqualTo("reclaim");
      assertThat(plan.freedBytes()).isEqualTo(3 * BLOCK);
      assertThat(bed.varve.jobs().list(POOL, true)).noneMatch(job -> job.kind().equals("reclaim"));
      long before = allocated(bed);
      assertThat(bed.varve.pools().compact(POOL, false).steps().getFirst().job()).isNotNull();
      List<JobView> jobs = bed.runJobs();
      assertThat(jobs).hasSize(1).allMatch(job -> job.state() == JobState.DONE);
      assertThat(jobs.getFirst().freedBytes()).isEqualTo(plan.freedBytes());
      assertThat(before - allocated(bed)).isEqualTo(plan.freedBytes());
      assertThat(bed.readAll("a")).isEqualTo(a);
      assertThat(bed.readAll("b")).isEqualTo(b);
      assertThat(bed.varve.pools().compact(POOL, true).steps()).isEmpty();
      assertThat(bed.varve.pools().rescan(POOL, RescanSpec.REFUSE).findings()).isEmpty();
    }
  }

  @Test
  void mergesIntoACloneWhatNoDeleteMerges() {
    try (TestBed bed = new TestBed(root).withPool().withDisk("d", (long) BLOCKS * BLOCK)) {
      bed.write("d", 0, 1, 4 * BLOCK);
      snapshot(bed, "d", "s");
      bed.varve.clones().fast(at("d@s"), "c");
      bed.write("c", 0, 2, BLOCK);
      bed.varve.disks().delete(at("d"), true);
      bed.runJobs();
      assertThat(bed.layerFiles()).hasSize(2);
      CompactionPlan plan = bed.varve.pools().compact(POOL, true);
      assertThat(plan.steps()).extracting(CompactionPlan.Step::kind).containsExactly("merge");
      bed.varve.pools().compact(POOL, false);
      JobView job = bed.runJobs().getFirst();
      assertThat(job.doneBytes()).isEqualTo(plan.movedBytes());
      assertThat(job.freedBytes()).isEqualTo(plan.freedBytes());
      assertThat(bed.layerFiles()).hasSize(1);
      assertThat(bed.read("c", 0)).isEqualTo(2);
      assertThat(bed.read("c", BLOCK)).isEqualTo(1);
    }
  }

  /// The disk was smaller for a while, and ended within a block. The merge of that layer copies the
  /// beginning of the block from beneath. A session from before the merge still reads it there.
  @Test
  void freesNothingThatASessionFromBeforeAMergeReads() {
    try (TestBed bed = new TestBed(root).withPool()) {
      bed.varve.pools().setExtendedL2(POOL, false);
      bed.withDisk("d", (long) BLOCKS * BLOCK);
      bed.write("d", 5 * BLOCK, 1, BLOCK);
      snapshot(bed, "d", "large");
      bed.varve.disks().resize(at("d"), 5 * BLOCK + 4096, true);
      snapshot(bed, "d", "small");
      bed.varve.disks().resize(at("d"), (long) BLOCKS * BLOCK, false);
      for (int i = 0; i < 40; i++) {
        bed.write("d", (10L + i % 20) * BLOCK, 2, BLOCK);
        snapshot(bed, "d", "s" + i);
      }
      bed.varve.clones().fast(at("d@large"), "c");
      bed.write("c", 5 * BLOCK, 3, BLOCK);
      byte[] expected = bed.readAll("d");
      assertThat(expected[5 * BLOCK]).isEqualTo((byte) 1);
      ByteBuffer seen = ByteBuffer.allocate(expected.length);
      try (DiskSession session = bed.again(StepHook.NONE).data().open(at("d"), false)) {
        session.read(0, seen);
        bed.varve.snapshots().delete(List.of(at("d@large"), at("d@small")));
        bed.runJobs();
        bed.varve.pools().compact(POOL, false);
        assertThat(bed.runJobs()).noneMatch(job -> job.state() == JobState.DONE);
        session.read(0, seen.clear());
        assertThat(seen.array()).isEqualTo(expected);
      }
      assertThat(bed.runJobs()).anyMatch(job -> job.freedBytes() > 0);
      assertThat(bed.readAll("d")).isEqualTo(expected);
    }
  }

  @Test
  void thePolicyActsWheneverJobsAreRunAndFromItsThresholdOn() {
    try (TestBed bed = shared(root)) {
      assertThat(bed.runJobs()).isEmpty();
      // 3 of 10 blocks are dead.
      bed.varve.pools().setCompaction(POOL, new CompactionPolicy(0, 31));
      assertThat(bed.runJobs()).isEmpty();
      bed.varve.pools().setCompaction(POOL, new CompactionPolicy(0, 30));
      assertThat(bed.varve.pools().compaction(POOL).deadPercent()).isEqualTo(30);
      assertThat(bed.runJobs()).hasSize(1).allMatch(job -> job.state() == JobState.DONE);
      assertThat(bed.runJobs()).isEmpty();
    }
  }

  @Test
  void thePolicyLeavesAJobAloneThatSomeoneCancelled() {
    try (TestBed bed = shared(root)) {
      bed.varve.pools().setCompaction(POOL, new CompactionPolicy(2, 1));
      CompactionPlan plan = bed.varve.pools().compact(POOL, false);
      bed.varve.jobs().cancel(String.valueOf(plan.steps().getFirst().job()));
      assertThat(bed.runJobs()).isEmpty();
      bed.varve.pools().compact(POOL, false);
      assertThat(bed.runJobs()).hasSize(1).allMatch(job -> job.state() == JobState.DONE);
    }
  }

  @Test
  void tellsOfDeepDisksWhoseLayersAreAllSnapshots() {
    try (TestBed bed = new TestBed(root).withPool().withDisk("d", (long) BLOCKS * BLOCK)) {
      for (int i = 0; i < 4; i++) {
        bed.write("d", (long) i * BLOCK, i + 1, BLOCK);
        snapshot(bed, "d", "s" + i);
      }
      bed.varve.pools().setCompaction(POOL, new CompactionPolicy(3, 0));
      assertThat(bed.runJobs()).isEmpty();
      CompactionPlan plan = bed.varve.pools().compact(POOL, false);
      assertThat(plan.steps()).isEmpty();
      assertThat(plan.deep()).containsExactly(new CompactionPlan.DeepDisk("p/d", 5, 4, 0));
      assertThat(bed.tree("d")).hasSize(5);
    }
  }

  @Test
  void hasNothingToDoOnExternalStorage() throws IOException {
    try (TestBed bed = new TestBed(root)) {
      bed.varve.pools().create(PoolSpec.external("x", Files.createDirectory(root.resolve("x"))));
      assertThatThrownBy(() -> bed.varve.pools().compact("x", true))
          .isInstanceOf(RefusedException.class);
      assertThatThrownBy(() -> bed.varve.pools().setCompaction("x", new CompactionPolicy(8, 0)))
          .isInstanceOf(RefusedException.class);
    }
  }

  /// A reader of a deleted snapshot still sees what it was.
  @Test
  void waitsForThoseWhoReadADeletedState() {
    try (TestBed bed = new TestBed(root).withPool().withDisk("d", (long) BLOCKS * BLOCK)) {
      bed.write("d", 0, 1, 4 * BLOCK);
      snapshot(bed, "d", "s");
      bed.varve.clones().fast(at("d@s"), "a");
      bed.varve.clones().fast(at("d@s"), "b");
      try (DiskSession old = bed.varve.data().open(at("d@s"), false)) {
        bed.varve.snapshots().delete(at("d@s"));
        bed.write("d", 0, 4, 4 * BLOCK);
        bed.write("a", 0, 2, 4 * BLOCK);
        bed.write("b", 0, 3, 4 * BLOCK);
        bed.varve.pools().compact(POOL, false);
        assertThat(bed.runJobs()).hasSize(1).allMatch(job -> job.state() == JobState.WAITING);
        java.nio.ByteBuffer all = java.nio.ByteBuffer.allocate(4 * BLOCK);
        old.read(0, all);
        assertThat(all.array()).containsOnly(1);
      }
      JobView job = bed.runJobs().getFirst();
      assertThat(job.state()).isEqualTo(JobState.DONE);
      assertThat(job.doneBytes()).isEqualTo(4 * BLOCK);
    }
  }

  @Test
  void goesOnWhereverItsProgramDied() throws IOException {
    for (int cut = 0; cut < 20; cut++) {
      try (TestBed bed = shared(Files.createDirectory(root.resolve("cut" + cut)))) {
        Map<String, byte[]> before = Map.of("a", bed.readAll("a"), "b", bed.readAll("b"));
        bed.varve.pools().compact(POOL, false);
        boolean died = bed.diesAt(cut, dying -> dying.jobs().runAll(null));
        before.forEach((disk, bytes) -> assertThat(bed.readAll(disk)).isEqualTo(bytes));
        if (!died) {
          assertThat(cut).isGreaterThan(2);
          return;
        }
        assertThat(bed.runJobs()).allMatch(job -> job.state() == JobState.DONE);
        before.forEach((disk, bytes) -> assertThat(bed.readAll(disk)).isEqualTo(bytes));
        assertThat(bed.varve.pools().compact(POOL, true).steps()).isEmpty();
      }
    }
    throw new AssertionError("it never came to its end");
  }

  @Test
  void changesNothingThatAnyoneReadsInRandomTrees() {
    long seed = Long.getLong("varve.seed", 20_261_218L);
    System.out.println("seed " + seed);
    SplittableRandom random = new SplittableRandom(seed);
    long reclaimed = 0;
    try (TestBed bed = new TestBed(root).withPool().withDisk("n0", (long) BLOCKS * BLOCK)) {
      List<String> disks = new ArrayList<>(List.of("n0"));
      List<String> snapshots = new ArrayList<>();
      // Some trees take longer to hide anything.
      for (int i = 1; i <= 120 || (reclaimed == 0 && i <= 1200); i++) {
        String disk = disks.get(random.nextInt(disks.size()));
        switch (random.nextInt(8)) {
          case 0 -> {
            bed.varve.clones().fast(at(disk), "n" + i);
            disks.add("n" + i);
          }
          case 1 -> {
            snapshot(bed, disk, "s" + i);
            snapshots.add(disk + "@s" + i);
          }
          case 2 -> {
            if (!snapshots.isEmpty()) {
              bed.varve.snapshots().delete(at(snapshots.remove(random.nextInt(snapshots.size()))));
            }
          }
          case 3 -> {
            if (disks.size() > 2) {
              bed.varve.disks().delete(at(disk), true);
              disks.remove(disk);
              snapshots.removeIf(name -> name.startsWith(disk + "@"));
            }
          }
          case 4 -> bed.varve.data().zero(at(disk), random.nextInt(16) * 4096L, 5L * BLOCK);
          default ->
              bed.write(disk, random.nextInt(BLOCKS - 8) * (long) BLOCK, i, 8 * BLOCK - 4096);
        }
        if (i % 12 == 0) {
          reclaimed += compact(bed, disks, snapshots);
        }
      }
      assertThat(bed.varve.pools().rescan(POOL, RescanSpec.REFUSE).findings()).isEmpty();
    }
    assertThat(reclaimed).isPositive();
  }

  private static long compact(TestBed bed, List<String> disks, List<String> snapshots) {
    Map<String, byte[]> before = new HashMap<>();
    disks.forEach(disk -> before.put(disk, bed.readAll(disk)));
    snapshots.forEach(name -> before.put(name, bed.readAll(name)));
    bed.varve.pools().compact(POOL, false);
    List<JobView> jobs = bed.runJobs();
    assertThat(jobs).as("%s", jobs).allMatch(job -> job.state() == JobState.DONE);
    before.forEach((source, bytes) -> assertThat(bed.readAll(source)).as(source).isEqualTo(bytes));
    return jobs.stream()
        .filter(job -> job.kind().equals("reclaim"))
        .mapToLong(JobView::freedBytes)
        .sum();
  }
}
