// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PromoteOutcome;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class PromoteTest {
  @TempDir Path root;
  private TestBed bed;

  private static final class Crash extends Error {
    private static final long serialVersionUID = 1L;
  }

  /// d: s1 - s2 - s3 - d, and the clone c on s2.
  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", 4 * MIB);
    for (int i = 1; i <= 3; i++) {
      bed.write("d", 0, i, BLOCK);
      snapshot("d", "s" + i);
    }
    bed.write("d", 0, 4, BLOCK);
    bed.varve.clones().fast(at("d@s2"), "c");
    bed.write("c", BLOCK, 9, BLOCK);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void snapshot(String disk, String name) {
    bed.varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
  }

  private static List<String> snapshots(TestBed seen, String disk) {
    return seen.varve.snapshots().list(at(disk)).stream().map(SnapshotView::name).toList();
  }

  private static void requireSwapped(TestBed seen) {
    assertThat(snapshots(seen, "c")).containsExactly("s1", "s2");
    assertThat(snapshots(seen, "d")).containsExactly("s3");
    assertThat(seen.varve.disks().show(at("c")).clonedFrom()).isNull();
    assertThat(seen.varve.disks().show(at("d")).clonedFrom()).isEqualTo("c@s2");
    assertThat(seen.read("c@s1", 0)).isEqualTo(1);
    assertThat(seen.read("c", 0)).isEqualTo(2);
    assertThat(seen.read("d@s3", 0)).isEqualTo(3);
    assertThat(seen.read("d", 0)).isEqualTo(4);
  }

  @Test
  void theCloneOwnsWhatItStandsOnAndTheOtherDiskIsAClone() {
    List<Path> files = bed.layerFiles();
    PromoteOutcome done = bed.varve.clones().promote(at("c"));
    assertThat(done.from()).isEqualTo("p/d");
    assertThat(done.snapshots()).containsExactly("s1", "s2");
    assertThat(bed.layerFiles()).isEqualTo(files);
    requireSwapped(bed);
    try (TestBed other = new TestBed(root, new MemoryCatalog(), StepHook.NONE)) {
      assertThat(other.varve.pools().rescan(bed.folder).findings()).isEmpty();
      requireSwapped(other);
    }
  }

  /// Of the books and their journal nothing is left, and the clone has the upper snapshot alone.
  @Test
  void aRescanFinishesWhatWasCutShort() throws IOException {
    AtomicInteger marks = new AtomicInteger();
    Varve cut =
        bed.again((_, step) -> {
          if (step.equals("mark") && marks.incrementAndGet() == 2) {
            throw new Crash();
          }
        });
    assertThatThrownBy(() -> cut.clones().promote(at("c"))).isInstanceOf(Crash.class);
    Files.delete(bed.books());
    try (TestBed other = new TestBed(root, new MemoryCatalog(), StepHook.NONE)) {
      assertThat(other.varve.pools().rescan(bed.folder).findings().toString())
          .contains("the promotion of clone 'c' was interrupted");
      requireSwapped(other);
      assertThat(other.varve.pools().rescan(POOL, RescanSpec.REFUSE).findings()).isEmpty();
      DoctorSpec deep = new DoctorSpec(false, true);
      assertThat(other.varve.upkeep().doctor(POOL, deep).ailments()).isEmpty();
    }
  }

  @Test
  void theOtherDiskCanBeDeletedThen() {
    bed.varve.clones().promote(at("c"));
    bed.varve.disks().delete(at("d"), true);
    assertThat(bed.varve.disks().list(POOL).stream().map(DiskView::name)).containsExactly("c");
    assertThat(bed.layerFiles()).hasSize(3);
    assertThat(bed.read("c@s1", 0)).isEqualTo(1);
    assertThat(bed.read("c@s2", 0)).isEqualTo(2);
  }

  @Test
  void promotingTheOtherOneSwapsBack() {
    bed.varve.clones().promote(at("c"));
    bed.varve.clones().promote(at("d"));
    assertThat(snapshots(bed, "d")).containsExactly("s1", "s2", "s3");
    assertThat(snapshots(bed, "c")).isEmpty();
    assertThat(bed.varve.disks().show(at("c")).clonedFrom()).isEqualTo("d@s2");
  }

  @Test
  void aDiskThatCannotBeCutLooseNamesWhatWouldStayBehind() {
    bed.varve.snapshots().revertAndDiscard(at("d@s2"));
    bed.varve.clones().promote(at("c"));
    assertThatThrownBy(() -> bed.varve.clones().flatten(at("d")))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("snapshot 'd@s3' is on another branch");
    bed.varve.snapshots().delete(at("d@s3"));
    bed.varve.clones().flatten(at("d"));
    bed.runJobs();
    assertThat(bed.varve.disks().show(at("d")).clonedFrom()).isNull();
    assertThat(bed.read("d", 0)).isEqualTo(2);
  }

  @Test
  void onlyTheNearestDiskGivesItsLayers() {
    snapshot("c", "own");
    bed.varve.clones().fast(at("c@own"), "e");
    assertThat(bed.varve.clones().promote(at("e")).snapshots()).containsExactly("own");
    assertThat(bed.varve.disks().show(at("e")).clonedFrom()).isEqualTo("d@s2");
    assertThat(bed.varve.clones().promote(at("e")).snapshots()).containsExactly("s1", "s2");
    assertThat(snapshots(bed, "e")).containsExactly("s1", "s2", "own");
  }

  @Test
  void bothDisksMayBeInUseAndAHoldStays() {
    bed.varve.snapshots().hold(at("d@s1"), "ann", "audit");
    try (DiskSession one = bed.varve.data().open(at("d"), true);
        DiskSession two = bed.varve.data().open(at("c"), true)) {
      bed.varve.clones().promote(at("c"));
      one.flush();
      two.flush();
    }
    requireSwapped(bed);
    assertThat(bed.varve.snapshots().holds(at("c"))).hasSize(1);
    assertThatThrownBy(() -> bed.varve.snapshots().delete(at("c@s1")))
        .hasMessageContaining("held by ann");
  }

  @Test
  void whileALayerIsBeingFilledInNothingChanges() throws IOException {
    Path lowest = bed.varve.snapshots().show(at("d@s1")).file();
    try (FileStorage filled = FileStorage.open(lowest, FileAccess.READ_ONLY, LockMode.FILLER)) {
      assertThatThrownBy(() -> bed.varve.clones().promote(at("c")))
          .isInstanceOf(BusyException.class)
          .hasMessageContaining(filled.name());
    }
    assertThat(snapshots(bed, "d")).containsExactly("s1", "s2", "s3");
    assertThat(bed.varve.pools().rescan(POOL, RescanSpec.REFUSE).findings()).isEmpty();
    assertThat(snapshots(bed, "d")).containsExactly("s1", "s2", "s3");
  }

  @Test
  void namesThatBothDisksHaveAreRefusedWithTheCure() {
    snapshot("c", "s2");
    snapshot("c", "s1");
    assertThatThrownBy(() -> bed.varve.clones().promote(at("c")))
        .isInstanceOf(AlreadyExistsException.class)
        .hasMessageContaining("have snapshots named s1, s2")
        .hasMessageContaining("varve snapshot rename p/c@s1 NEW-NAME");
    bed.varve.snapshots().rename(at("c@s1"), "t1");
    bed.varve.snapshots().rename(at("c@s2"), "t2");
    bed.varve.clones().promote(at("c"));
    assertThat(snapshots(bed, "c")).containsExactly("s1", "s2", "t2", "t1");
  }

  @Test
  void whereNobodyHasTheLayersThereIsNothingToSwap() {
    assertThatThrownBy(() -> bed.varve.clones().promote(at("d")))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("shares no layer with another disk");
    bed.varve.clones().fast(at("d@s2"), "e");
    bed.varve.disks().delete(at("d"), true);
    assertThatThrownBy(() -> bed.varve.clones().promote(at("c")))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("has been deleted");
  }

  @Test
  void aCloneThatIsToStandAloneWaitsForThat() {
    bed.varve.clones().flatten(at("c"));
    assertThatThrownBy(() -> bed.varve.clones().promote(at("c")))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("varve job cancel");
    bed.runJobs();
    assertThat(bed.read("c", 0)).isEqualTo(2);
  }

  /// The job would find a disk that has layers on both sides of its cut.
  @Test
  void whileTheOtherDiskIsToStandAloneItKeepsItsLayers() {
    snapshot("c", "own");
    bed.write("c", 0, 8, BLOCK);
    snapshot("c", "later");
    bed.varve.snapshots().revertAndDiscard(at("c@own"));
    bed.varve.clones().fast(at("c@own"), "e");
    bed.varve.clones().flatten(at("c"));
    assertThatThrownBy(() -> bed.varve.clones().promote(at("e")))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("flatten job is pending for disk 'p/c'");
    bed.runJobs();
    bed.varve.clones().promote(at("e"));
    assertThat(bed.read("c@later", 0)).isEqualTo(8);
    assertThat(bed.read("e@own", 0)).isEqualTo(2);
  }
}
