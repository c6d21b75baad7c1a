// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.InstantClone;
import io.varve.engine.model.JobState;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class InstantCloneTest {
  @TempDir Path root;

  private static TestBed bed(Path folder) {
    TestBed bed = new TestBed(folder).withPool().withDisk("d", 4 * MIB);
    bed.write("d", 0, 1, BLOCK);
    return bed;
  }

  private static List<String> snapshots(TestBed bed) {
    return bed.varve.snapshots().list(at("d")).stream().map(SnapshotView::name).toList();
  }

  private static void requireApart(TestBed bed) {
    assertThat(snapshots(bed)).isEmpty();
    assertThat(bed.layerFiles()).hasSize(2);
    assertThat(bed.read("c", 0)).isEqualTo(1);
    assertThat(bed.read("c", BLOCK)).isEqualTo(3);
    assertThat(bed.read("d", 0)).isEqualTo(2);
    assertThat(bed.varve.pools().rescan(POOL, RescanSpec.REFUSE).findings()).isEmpty();
    assertThat(bed.varve.upkeep().doctor(POOL, new DoctorSpec(false, true)).ailments()).isEmpty();
  }

  @Test
  void isReadAndWrittenAtOnceAndLeavesNothingBehind() {
    try (TestBed bed = bed(root)) {
      InstantClone clone = bed.varve.clones().instant(at("d"), "c");
      assertThat(clone.made().snapshotTaken()).isTrue();
      assertThat(bed.read("c", 0)).isEqualTo(1);
      bed.write("c", BLOCK, 3, BLOCK);
      bed.write("d", 0, 2, BLOCK);
      assertThat(bed.runJobs()).allMatch(job -> job.state() == JobState.DONE);
      requireApart(bed);
    }
  }

  @Test
  @Tag("slow")
  void goesOnWhereverItsProgramDied() throws IOException {
    for (int cut = 0; cut < 60; cut++) {
      try (TestBed bed = bed(Files.createDirectory(root.resolve("cut" + cut)))) {
        bed.varve.clones().instant(at("d"), "c");
        bed.write("c", BLOCK, 3, BLOCK);
        bed.write("d", 0, 2, BLOCK);
        boolean died = bed.diesAt(cut, dying -> dying.jobs().runAll(null));
        bed.runJobs();
        requireApart(bed);
        if (!died) {
          assertThat(cut).isGreaterThan(8);
          return;
        }
      }
    }
    throw new AssertionError("it never came to its end");
  }

  @Test
  void aSnapshotThatWasThereStays() {
    try (TestBed bed = bed(root)) {
      bed.varve.snapshots().create(at("d"), "clean", SnapshotKindChoice.AUTO);
      bed.varve.clones().instant(at("d@clean"), "c");
      bed.runJobs();
      assertThat(snapshots(bed)).containsExactly("clean");
      assertThat(bed.varve.disks().show(at("c")).clonedFrom()).isNull();
    }
  }

  @Test
  void theSnapshotTakenForItStaysWhereSomeoneNeedsIt() {
    try (TestBed bed = bed(root)) {
      bed.varve.clones().instant(at("d"), "held");
      bed.varve.snapshots().hold(at("d@" + snapshots(bed).getLast()), "ann", "audit");
      bed.varve.clones().instant(at("d"), "renamed");
      bed.varve.snapshots().rename(at("d@" + snapshots(bed).getLast()), "keep");
      bed.varve.clones().instant(at("d"), "cloned");
      bed.varve.clones().fast(at("d@" + snapshots(bed).getLast()), "other");
      List<String> before = snapshots(bed);
      bed.varve.clones().instant(at("d"), "plain");
      bed.runJobs();
      assertThat(snapshots(bed)).isEqualTo(before).hasSize(3);
      assertThat(bed.read("other", 0)).isEqualTo(1);
    }
  }

  @Test
  void whoCancelsTheJobKeepsAFastCloneAndItsSnapshot() {
    try (TestBed bed = bed(root)) {
      InstantClone clone = bed.varve.clones().instant(at("d"), "c");
      bed.varve.jobs().cancel(clone.job().toString());
      bed.runJobs();
      assertThat(bed.varve.disks().show(at("c")).clonedFrom())
          .isEqualTo("d@" + snapshots(bed).getFirst());
    }
  }

  @Test
  void theSnapshotGoesWithALaterFlattenToo() {
    try (TestBed bed = bed(root)) {
      InstantClone clone = bed.varve.clones().instant(at("d"), "c");
      bed.varve.jobs().cancel(clone.job().toString());
      bed.varve.clones().flatten(at("c"));
      bed.runJobs();
      assertThat(snapshots(bed)).isEmpty();
    }
  }

  @Test
  void aDeletedOneIsFilledIfItComesBack() {
    try (TestBed bed = bed(root)) {
      UUID job = bed.varve.clones().instant(at("d"), "c").job();
      bed.varve.disks().delete(at("c"), true, Duration.ofHours(1));
      assertThat(bed.varve.jobs().await(List.of(job.toString())).getFirst().state())
          .isEqualTo(JobState.BLOCKED);
      bed.varve.disks().undelete(at("c"), null);
      assertThat(bed.varve.jobs().await(List.of(job.toString())).getFirst().state())
          .isEqualTo(JobState.DONE);
      assertThat(snapshots(bed)).isEmpty();
      assertThat(bed.read("c", 0)).isEqualTo(1);
    }
  }

  @Test
  void whereTheSourceIsBusyTheSnapshotGoesLater() {
    try (TestBed bed = bed(root)) {
      UUID job = bed.varve.clones().instant(at("d"), "c").job();
      try (DiskSession session = bed.varve.data().open(at("d"), true)) {
        assertThat(session.writable()).isTrue();
        bed.varve.jobs().run(job.toString());
      }
      bed.runJobs();
      assertThat(snapshots(bed)).isEmpty();
      assertThat(bed.layerFiles()).hasSize(2);
    }
  }
}
