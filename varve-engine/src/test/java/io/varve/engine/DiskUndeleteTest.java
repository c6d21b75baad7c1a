// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletedDiskView;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The wrong disk was deleted. The clock of the bed goes on by a second whenever it is asked.
final class DiskUndeleteTest {
  private static final Duration DAY = Duration.ofDays(1);
  private static final Duration MOMENT = Duration.ofSeconds(1);

  @TempDir Path root;

  private static final class Crash extends Error {
    private static final long serialVersionUID = 1L;
  }

  /// d: s1 - s2 - d, each with a block of its own.
  private TestBed bed(Path folder) {
    TestBed bed = new TestBed(folder).withPool().withDisk("d", 4 * MIB);
    for (int i = 1; i <= 2; i++) {
      bed.write("d", 0, i, BLOCK);
      bed.varve.snapshots().create(at("d"), "s" + i, SnapshotKindChoice.AUTO);
    }
    bed.write("d", 0, 3, BLOCK);
    return bed;
  }

  private static void assertWhole(TestBed bed, String disk) {
    assertThat(bed.read(disk, 0)).isEqualTo(3);
    assertThat(bed.read(disk + "@s1", 0)).isEqualTo(1);
    assertThat(bed.read(disk + "@s2", 0)).isEqualTo(2);
    bed.write(disk, MIB, 7, BLOCK);
    assertThat(bed.read(disk, MIB)).isEqualTo(7);
    assertThat(bed.varve.upkeep().doctor(POOL, new DoctorSpec(false, true)).ailments()).isEmpty();
  }

  private static List<String> names(TestBed bed) {
    return bed.varve.disks().list(POOL).stream().map(DiskView::name).toList();
  }

  @Test
  void itComesBackWithItsSnapshots() {
    try (TestBed bed = bed(root)) {
      DiskView before = bed.varve.disks().show(at("d"));
      DeleteOutcome outcome = bed.varve.disks().delete(at("d"), true, DAY);
      assertThat(outcome.how()).isEqualTo(DeleteOutcome.How.WAITING);
      assertThat(names(bed)).isEmpty();
      assertThat(bed.runJobs()).isEmpty();
      assertThat(bed.layerFiles()).hasSize(3);
      assertThat(bed.varve.space().pool(POOL).waitingBytes()).isEqualTo(3 * BLOCK);
      DeletedDiskView waits = bed.varve.disks().deleted(null).getFirst();
      assertThat(waits.disk()).isEqualTo("p/d");
      assertThat(waits.snapshots()).isEqualTo(2);
      assertThat(waits.until()).isEqualTo(outcome.until());
      assertThat(waits.allocatedBytes()).isGreaterThanOrEqualTo(3 * BLOCK);
      assertThat(bed.varve.snapshots().deleted(null)).isEmpty();

      assertThat(bed.varve.disks().undelete(at("d"), null)).isEqualTo(before);
      assertThat(bed.tree("d")).containsExactly("s1<-", "s2<s1", "*p/d<s2");
      assertThat(bed.varve.disks().deleted(null)).isEmpty();
      assertWhole(bed, "d");
    }
  }

  @Test
  void onceTheTimeIsOverItsSpaceComesBackAndClonesLiveOn() {
    try (TestBed bed = bed(root)) {
      bed.varve.clones().fast(at("d@s1"), "c");
      bed.varve.disks().delete(at("d"), true, MOMENT);
      bed.runJobs();
      assertThat(bed.varve.disks().deleted(null)).isEmpty();
      assertThat(bed.layerFiles()).hasSize(2);
      assertThat(bed.read("c", 0)).isEqualTo(1);
      assertThatThrownBy(() -> bed.varve.disks().undelete(at("d"), null))
          .isInstanceOf(NotFoundException.class)
          .hasMessageContaining("disk list --deleted");
    }
  }

  @Test
  void thePoolGivesTheTimeAndACollectionNowEndsIt() {
    try (TestBed bed = bed(root)) {
      bed.varve.pools().setUndelete(POOL, DAY);
      bed.varve.disks().delete(at("d"), true);
      bed.varve.pools().collect(POOL, false);
      assertThat(bed.layerFiles()).hasSize(3);
      bed.varve.pools().collect(POOL, true);
      assertThat(bed.layerFiles()).isEmpty();
    }
  }

  @Test
  void aTakenNameAsksForAnotherAndWhatWasDeletedBeforeStaysDeleted() {
    try (TestBed bed = bed(root)) {
      bed.varve.disks().rename(at("d"), "e");
      bed.varve.snapshots().delete(List.of(at("e@s1")), DAY);
      bed.varve.disks().delete(at("e"), true, DAY);
      bed.withDisk("e", MIB);
      assertThatThrownBy(() -> bed.varve.disks().undelete(at("e"), null))
          .isInstanceOf(AlreadyExistsException.class)
          .hasMessageContaining("--as NEW-NAME");
      bed.varve.disks().undelete(at("e"), "old");
      assertThat(bed.tree("old")).containsExactly("(deleted)<-", "s2<(deleted)", "*p/old<s2");
      bed.varve.snapshots().undelete(at("old@s1"), null);
      assertWhole(bed, "old");
    }
  }

  @Test
  void aRescanOfTheFilesKnowsIt() {
    try (TestBed bed = bed(root);
        TestBed other = new TestBed(root, new MemoryCatalog(), StepHook.NONE)) {
      bed.varve.disks().delete(at("d"), true, DAY);
      assertThat(other.varve.pools().rescan(bed.folder).findings()).isEmpty();
      assertThat(names(other)).isEmpty();
      assertThat(other.varve.disks().deleted(null)).isEqualTo(bed.varve.disks().deleted(null));
      other.varve.disks().undelete(at("d"), null);
      assertThat(other.read("d@s1", 0)).isEqualTo(1);
      assertThat(other.read("d", 0)).isEqualTo(3);
    }
  }

  @Test
  void onExternalStorageItCannot() throws IOException {
    try (TestBed bed = bed(root)) {
      Path place = Files.createDirectories(root.resolve("lun"));
      bed.varve.pools().create(PoolSpec.external("x", place));
      bed.varve.disks().create("x", "e", DiskSpec.of(MIB));
      assertThatThrownBy(() -> bed.varve.disks().delete(at("x/e"), false, DAY))
          .isInstanceOf(RefusedException.class)
          .hasMessageContaining("disk unregister");
      assertThat(bed.varve.disks().show(at("x/e")).problem()).isNull();
    }
  }

  /// Cut at every step of the delete and of the return, the disk is there or can come back.
  @Test
  @Tag("slow")
  void whatWasCutShortIsFinishedOrUndone() throws IOException {
    for (boolean crash : new boolean[] {true, false}) {
      int cut = 0;
      while (cutOnce(crash, cut)) {
        cut++;
      }
      // Two snapshots, the disk and the catalog, twice.
      assertThat(cut).isEqualTo(8);
    }
  }

  private boolean cutOnce(boolean crash, int at) throws IOException {
    try (TestBed bed = bed(Files.createTempDirectory(root, "cut"))) {
      AtomicInteger steps = new AtomicInteger();
      Varve cuttable =
          bed.again((_, _) -> {
            if (steps.getAndIncrement() == at) {
              if (crash) {
                throw new Crash();
              }
              throw new IllegalStateException("no more");
            }
          });
      boolean wasCut = false;
      try {
        cuttable.disks().delete(at("d"), true, DAY);
        cuttable.disks().undelete(at("d"), null);
      } catch (Crash | VarveException _) {
        wasCut = true;
      }
      bed.varve.upkeep().doctor(POOL, new DoctorSpec(true, false));
      assertThat(bed.varve.upkeep().doctor(POOL, new DoctorSpec(false, true)).ailments()).isEmpty();
      if (names(bed).isEmpty()) {
        bed.varve.disks().undelete(at("d"), null);
      }
      assertThat(bed.tree("d")).containsExactly("s1<-", "s2<s1", "*p/d<s2");
      assertWhole(bed, "d");
      return wasCut;
    }
  }
}
