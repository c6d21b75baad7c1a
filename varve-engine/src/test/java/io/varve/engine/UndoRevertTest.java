// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.Cadence;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Undo;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// What a revert of a disk does with the state that it replaces. Disk `d` has the content 1 at
/// `good`, and 2 now.
final class UndoRevertTest {
  @TempDir Path root;
  private final List<String> warnings = new ArrayList<>();
  private TestBed bed;

  @BeforeEach
  void open() {
    bed = prepared(new TestBed(root.resolve("here")).withPool());
  }

  private static TestBed prepared(TestBed bed) {
    bed.withDisk("d", 64 * MIB).write("d", 0, 1, BLOCK);
    bed.varve.snapshots().create(at("d"), "good", SnapshotKindChoice.AUTO);
    bed.write("d", 0, 2, BLOCK);
    return bed;
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private static List<String> names(TestBed bed) {
    return bed.varve.snapshots().list(at("d")).stream().map(SnapshotView::name).toList();
  }

  /// Returns the name of the newest snapshot.
  private String revert(TestBed bed, String snapshot) {
    bed.warningTo(warnings).snapshots().revert(at("d@" + snapshot), null);
    return names(bed).getLast();
  }

  private static void upkeep(TestBed bed) {
    bed.varve.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
  }

  private void passHours(int hours) {
    for (int i = 0; i < hours; i++) {
      bed.passes(Duration.ofHours(1));
      upkeep(bed);
    }
  }

  private static Undo preview(TestBed bed, String snapshot) {
    return Internals.of(bed.varve).diskRollbacks().previewUndo(at("d@" + snapshot));
  }

  @Test
  void theReplacedStateStaysForADay() {
    String kept = revert(bed, "good");
    assertThat(kept).matches("before-revert-\\d{4}");
    assertThat(bed.read("d", 0)).isEqualTo(1);

    passHours(23);
    assertThat(bed.read("d@" + kept, 0)).isEqualTo(2);
    passHours(2);
    assertThat(names(bed)).containsExactly("good");
    assertThat(bed.layerFiles()).hasSize(2);
    assertThat(warnings).isEmpty();
  }

  @Test
  void anUnchangedDiskNeedsNoSnapshotUnlessItsOwnExpires() {
    bed.varve.snapshots().create(at("d"), "later", SnapshotKindChoice.AUTO);
    assertThat(preview(bed, "good")).isEqualTo(Undo.unchangedSince("later"));
    assertThat(preview(bed, "later")).isEqualTo(Undo.NONE);

    bed.varve.schedules().expire(at("d@later"), TestBed.START.plus(Duration.ofHours(1)));
    String kept = revert(bed, "good");
    passHours(2);
    assertThat(names(bed)).containsExactly("good", kept);
    assertThat(bed.read("d@" + kept, 0)).isEqualTo(2);
  }

  @Test
  void anUndoCanBeUndoneAndOutlivesItsSnapshot() {
    bed.clockStands();
    String first = revert(bed, "good");
    bed.write("d", 0, 3, BLOCK);
    String second = revert(bed, first);
    assertThat(second).isEqualTo(first + "-2");
    assertThat(bed.read("d@" + second, 0)).isEqualTo(3);

    passHours(25);
    bed.runJobs();
    assertThat(names(bed)).containsExactly("good");
    assertThat(bed.read("d", 0)).isEqualTo(2);
  }

  @Test
  void aNameOrAnotherExpiryMakesItAnOrdinarySnapshot() {
    bed.varve.snapshots().rename(at("d@" + revert(bed, "good")), "mine");
    bed.write("d", 0, 3, BLOCK);
    String extended = revert(bed, "good");
    bed.varve.schedules().expire(at("d@" + extended), TestBed.START.plus(Duration.ofDays(9)));
    bed.write("d", 0, 4, BLOCK);
    bed.varve.snapshots().revert(at("d@good"), "named");

    bed.varve.pools().collect(POOL, true);
    passHours(25);

    assertThat(names(bed)).containsExactly("good", "mine", extended, "named");
  }

  @Test
  void collectingNowFreesItUnlessItIsHeld() {
    String held = revert(bed, "good");
    bed.varve.snapshots().hold(at("d@" + held), "me", "evidence");
    bed.write("d", 0, 3, MIB);
    revert(bed, "good");

    assertThat(bed.varve.pools().collect(POOL, false).freedBytes()).isZero();
    assertThat(bed.varve.pools().collect(POOL, true).freedBytes()).isGreaterThan(MIB);
    assertThat(names(bed)).containsExactly("good", held);
  }

  @Test
  void aKillLeavesTheDiskOrAnExpiringSnapshotOfIt() {
    for (int cut = 0; ; cut++) {
      try (TestBed own = prepared(new TestBed(root.resolve("cut" + cut)).withPool())) {
        boolean died = own.diesAt(cut, varve -> varve.snapshots().revert(at("d@good"), null));
        own.varve.disks().finish(at("d"));
        if (own.read("d", 0) == 2) {
          assertThat(names(own)).containsExactly("good");
        } else {
          assertThat(own.read("d@" + names(own).getLast(), 0)).isEqualTo(2);
          assertThat(Internals.of(own.varve).diskRollbacks().undoSnapshots(at("d"))).hasSize(1);
        }
        if (!died && cut > 0) {
          break;
        }
      }
    }
  }

  @Test
  void aReplicaGetsItsContentOnlyAfterAnUndoAndUnderAnotherName() {
    try (TestBed there = new TestBed(root.resolve("there")).withPool()) {
      ReplicaLink link = new ReplicaLink(bed, there);
      String kept = revert(bed, "good");
      assertThat(link.send("d").omitted()).isEmpty();
      assertThat(names(there)).containsExactly("good");

      revert(bed, kept);
      assertThat(bed.varve.copies().list().getFirst().behind()).isPositive();
      assertThat(bed.varve.disks().isUnchanged(at("d"))).isFalse();
      bed.write("d", BLOCK, 3, BLOCK);
      bed.varve.snapshots().create(at("d"), "next", SnapshotKindChoice.AUTO);
      link.send("d");

      assertThat(names(there)).containsExactly("good", "next");
      assertThat(there.readAll("d")).isEqualTo(bed.readAll("d"));
      assertThat(bed.varve.copies().list().getFirst().behind()).isZero();
    }
  }

  @Test
  void aReplicaFollowsAgainAfterItsOwnChangesAreReverted() {
    try (TestBed there = new TestBed(root.resolve("there")).withPool()) {
      ReplicaLink link = new ReplicaLink(bed, there);
      bed.varve.snapshots().create(at("d"), "second", SnapshotKindChoice.AUTO);
      link.send("d");
      there.write("d", 0, 9, BLOCK);
      revert(there, "second");
      bed.write("d", 0, 3, BLOCK);
      bed.varve.snapshots().create(at("d"), "third", SnapshotKindChoice.AUTO);

      assertThat(link.send("d").problem()).isNull();
      assertThat(there.read("d", 0)).isEqualTo(3);
    }
  }

  @Test
  void onExternalStorageItIsAComputeSnapshot() throws IOException {
    bed.varve.pools().create(PoolSpec.external("x", Files.createDirectory(root.resolve("lun"))));
    bed.varve.disks().create("x", "e", DiskSpec.of(MIB));
    bed.varve.snapshots().create(at("e"), "good", SnapshotKindChoice.AUTO);
    bed.write("e", 0, 2, BLOCK);

    bed.varve.snapshots().revert(at("e@good"), null);
    String kept = bed.varve.snapshots().list(at("e")).getLast().name();
    assertThat(bed.read("e", 0)).isZero();
    assertThat(Internals.of(bed.varve).diskRollbacks().undoSnapshots(at("e"))).hasSize(1);
    bed.varve.snapshots().revert(at("e@" + kept), null);
    passHours(25);

    assertThat(bed.varve.snapshots().list(at("e")))
        .extracting(SnapshotView::name)
        .containsExactly("good");
    assertThat(bed.read("e", 0)).isEqualTo(2);
  }

  @Test
  void collectingNowDeletesAComputeSnapshotToo() throws IOException {
    bed.varve.pools().create(PoolSpec.external("x", Files.createDirectory(root.resolve("lun"))));
    bed.varve.disks().create("x", "e", DiskSpec.of(MIB));
    bed.varve.snapshots().create(at("e"), "good", SnapshotKindChoice.AUTO);
    bed.write("e", 0, 2, BLOCK);
    bed.varve.snapshots().revert(at("e@good"), null);
    assertThat(bed.varve.pools().collect("x", false).freedBytes()).isZero();

    assertThat(bed.varve.pools().collect("x", true).freedBytes()).isGreaterThanOrEqualTo(BLOCK);

    assertThat(bed.varve.snapshots().list(at("e")))
        .extracting(SnapshotView::name)
        .containsExactly("good");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aComputeSnapshotIsRevertedOrDeletedInAFullPool(boolean delete) throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(root, 64 * MIB);
        TestBed own = new TestBed(root.resolve("home"))) {
      own.varve.pools().create(PoolSpec.virtual(POOL, small.root().resolve("pool")));
      own.varve.pools().addHost(POOL, "one");
      own.varve.pools().addHost(POOL, "two");
      own.withDisk("d", 64 * MIB).write("d", 0, 1, BLOCK);
      own.varve.snapshots().create(at("d"), "good", SnapshotKindChoice.COMPUTE);
      own.write("d", 0, 2, BLOCK);
      own.varve.snapshots().create(at("d"), "later", SnapshotKindChoice.COMPUTE);
      own.write("d", 0, 3, 8 * MIB);
      small.fill();

      if (delete) {
        own.varve.snapshots().delete(at("d@later"));
        assertThat(names(own)).containsExactly("good");
      } else {
        assertThat(revert(own, "good")).isEqualTo("later");
        assertThat(own.read("d", 0)).isEqualTo(1);
      }
    }
  }

  @Test
  void aDamagedOrMissingActiveLayerIsRevertedWithAWarning() throws IOException {
    Files.write(bed.varve.disks().path(at("d")), new byte[BLOCK]);
    assertThat(preview(bed, "good").obstacle()).contains("damaged");
    assertThat(revert(bed, "good")).isEqualTo("good");

    Files.delete(bed.varve.disks().path(at("d")));
    assertThat(preview(bed, "good").obstacle()).contains("missing");
    assertThat(revert(bed, "good")).isEqualTo("good");

    assertThat(warnings).filteredOn(each -> each.contains("could not be kept")).hasSize(2);
    assertThat(bed.read("d", 0)).isEqualTo(1);
  }

  @Test
  void aRevertWorksOnAFullFileSystem() throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(root, 64 * MIB)) {
      revertWhenFull(small);
    }
  }

  @Test
  @Tag("slow")
  void aRevertWorksOnAFullXfs() throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.xfs(root)) {
      revertWhenFull(small);
    }
  }

  /// The home is elsewhere, so that the catalog's own reserve does not help.
  private void revertWhenFull(ScratchFileSystem small) throws IOException {
    try (TestBed own = new TestBed(root.resolve("home"))) {
      own.varve.pools().create(PoolSpec.virtual(POOL, small.root().resolve("pool")));
      prepared(own).write("d", 0, 2, 8 * MIB);
      try (OutputStream rest = Files.newOutputStream(small.root().resolve("rest"))) {
        while (true) {
          rest.write(new byte[4096]);
        }
      } catch (IOException _) {
        // XFS reports a few free blocks that no write can use.
      }

      assertThat(preview(own, "good").obstacle()).contains("full");
      assertThat(revert(own, "good")).isEqualTo("good");

      assertThat(warnings).singleElement().asString().contains("could not be kept");
      own.write("d", MIB, 3, MIB);
      assertThat(own.read("d", 0)).isEqualTo(1);
    }
  }

  @Test
  void itGoesOnlyIfThatLetsAScheduleContinue() throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(root, 128 * MIB);
        TestBed own = prepared(new TestBed(small.root()).withPool())) {
      own.write("d", 0, 2, 40 * MIB);
      String kept = revert(own, "good");
      own.write("d", 0, 3, 20 * MIB);
      Keep keep = Keep.parse("7d");
      ScheduleSubject disk = ScheduleSubject.disk("p/d");

      own.varve.schedules().set(new Schedule(disk, keep, Cadence.of(keep), 10, false));
      upkeep(own);
      assertThat(names(own)).containsExactly("good", kept);

      own.varve.schedules().set(new Schedule(disk, keep, Cadence.of(keep), 30, false));
      upkeep(own);
      assertThat(names(own)).hasSize(2).doesNotContain(kept);
    }
  }

  @Test
  void upkeepDeletesTheOldestFirstWhileSpaceIsShort() throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(root, 128 * MIB);
        TestBed own = prepared(new TestBed(small.root()).withPool())) {
      own.varve.pools().setUndelete(POOL, Duration.ofDays(7));
      own.write("d", 0, 2, 20 * MIB);
      String older = revert(own, "good");
      own.write("d", 0, 3, 20 * MIB);
      String newer = revert(own, "good");
      upkeep(own);
      assertThat(names(own)).containsExactly("good", older, newer);

      small.fill();
      upkeep(own);

      assertThat(names(own)).containsExactly("good", newer);
    }
  }
}
