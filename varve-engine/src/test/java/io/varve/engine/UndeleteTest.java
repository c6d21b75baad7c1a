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
import io.varve.engine.model.DeletedView;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.PoolSpace;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.text.TimeSpan;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The clock of the bed goes on by a second whenever it is asked.
final class UndeleteTest {
  private static final Duration DAY = Duration.ofDays(1);
  private static final Duration MOMENT = Duration.ofSeconds(1);

  @TempDir Path root;
  private TestBed bed;

  /// d: s1 - s2 - s3 - d, each with a block of its own.
  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", 4 * MIB);
    for (int i = 1; i <= 3; i++) {
      bed.write("d", 0, i, BLOCK);
      snapshot("s" + i);
    }
    bed.write("d", 0, 4, BLOCK);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Snapshots snapshots() {
    return bed.varve.snapshots();
  }

  private void snapshot(String name) {
    snapshots().create(at("d"), name, SnapshotKindChoice.AUTO);
  }

  private List<String> names() {
    return snapshots().list(at("d")).stream().map(SnapshotView::name).toList();
  }

  private static List<String> deleted(TestBed seen) {
    return seen.varve.snapshots().deleted(null).stream().map(DeletedView::name).toList();
  }

  @Test
  void whatARevertKeptGetsTheGraceOfThePoolWhenItExpires() {
    bed.varve.pools().setUndelete(POOL, DAY);
    snapshots().revert(at("d@s1"), null);
    String kept = names().getLast();
    assertThat(deleted(bed)).isEmpty();

    for (int i = 0; i < 3; i++) {
      bed.varve.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
      bed.passes(Duration.ofHours(13));
    }

    assertThat(deleted(bed)).containsExactly(kept);
    snapshots().undelete(at("d@" + kept), null);
    assertThat(bed.read("d@" + kept, 0)).isEqualTo(4);
  }

  @Test
  void aRevertThatDiscardsIgnoresTheGraceOfThePool() {
    bed.varve.pools().setUndelete(POOL, DAY);
    snapshots().revertAndDiscard(at("d@s1"));
    assertThat(deleted(bed)).isEmpty();
    assertThat(names()).containsExactly("s1", "s2", "s3");
  }

  @Test
  void aRevertIsRefusedWhileItCannotTellWhetherThereIsAnythingToKeep() throws IOException {
    snapshot("s4");
    Path changes = snapshots().show(at("d@s4")).file();
    snapshots().delete(at("d@s4"));

    try (FileStorage _ = FileStorage.open(changes, FileAccess.READ_WRITE, LockMode.KEY_CHANGER)) {
      assertThatThrownBy(() -> snapshots().revert(at("d@s1"), null))
          .isInstanceOf(BusyException.class);
    }
    assertThat(bed.read("d", 0)).isEqualTo(4);

    snapshots().revert(at("d@s1"), null);
    assertThat(bed.read("d@" + names().getLast(), 0)).isEqualTo(4);
  }

  @Test
  void aClockThatWasAheadForADayFreesNothing() {
    snapshots().delete(List.of(at("d@s2")), DAY);
    bed.passes(Duration.ofDays(700));
    assertThat(bed.varve.pools().collect(POOL, false).notes())
        .anyMatch(note -> note.contains("--now"));
    bed.passes(Duration.ofHours(20));
    bed.varve.pools().collect(POOL, false);
    bed.passes(Duration.ofHours(-700 * 24 - 20));
    bed.varve.pools().collect(POOL, false);
    snapshots().undelete(at("d@s2"), null);
    assertThat(bed.read("d@s2", 0)).isEqualTo(2);

    snapshots().delete(List.of(at("d@s2")), DAY);
    bed.passes(Duration.ofDays(700));
    bed.varve.pools().collect(POOL, false);
    assertThat(deleted(bed)).containsExactly("s2");
    bed.passes(DAY);
    bed.varve.pools().collect(POOL, false);
    assertThat(deleted(bed)).isEmpty();
  }

  @Test
  void aDeletedSnapshotComesBackAsItWas() {
    SnapshotView before = snapshots().show(at("d@s2"));
    DeleteOutcome outcome = snapshots().delete(List.of(at("d@s2")), DAY);
    assertThat(outcome.how()).isEqualTo(DeleteOutcome.How.WAITING);
    assertThat(outcome.jobs()).isEmpty();
    assertThat(names()).containsExactly("s1", "s3");
    assertThat(bed.runJobs()).isEmpty();
    assertThat(bed.layerFiles()).hasSize(4);
    DeletedView waits = snapshots().deleted(at("d")).getFirst();
    assertThat(waits.until()).isEqualTo(outcome.until());
    assertThat(waits.created()).isEqualTo(before.created());
    assertThat(waits.disk()).isEqualTo("p/d");
    assertThat(waits.allocatedBytes()).isGreaterThanOrEqualTo(BLOCK);

    assertThat(snapshots().undelete(at("d@s2"), null)).isEqualTo(before);
    assertThat(names()).containsExactly("s1", "s2", "s3");
    assertThat(bed.read("d@s2", 0)).isEqualTo(2);
    assertThat(deleted(bed)).isEmpty();
  }

  @Test
  void whatLiesAroundItIsMergedAndItStaysWhole() {
    bed.write("d", MIB, 9, BLOCK);
    snapshots().delete(List.of(at("d@s2")), DAY);
    snapshots().delete(List.of(at("d@s1"), at("d@s3")), Duration.ZERO);
    assertThat(bed.runJobs()).hasSize(2);
    assertThat(bed.layerFiles()).hasSize(2);
    snapshots().undelete(at("d@s2"), null);
    assertThat(bed.read("d@s2", 0)).isEqualTo(2);
    assertThat(bed.read("d", 0)).isEqualTo(4);
  }

  @Test
  void onceTheTimeIsOverTheSpaceComesBackWithTheNextJobs() {
    snapshots().delete(List.of(at("d@s2")), MOMENT);
    assertThat(bed.runJobs()).hasSize(1);
    assertThat(bed.layerFiles()).hasSize(3);
    assertThat(deleted(bed)).isEmpty();
    assertThatThrownBy(() -> snapshots().undelete(at("d@s2"), null))
        .isInstanceOf(NotFoundException.class)
        .hasMessageContaining("snapshot list --deleted");
    assertThat(bed.read("d@s1", 0)).isEqualTo(1);
    assertThat(bed.read("d@s3", 0)).isEqualTo(3);
  }

  @Test
  void thePoolSaysHowLongAndTheDeleteMaySayOtherwise() {
    assertThat(bed.varve.pools().setUndelete(POOL, DAY).undeleteFor()).isEqualTo(DAY);
    assertThat(snapshots().preview(List.of(at("d@s1"))).notes().toString()).contains("for 1d");
    snapshots().delete(at("d@s1"));
    snapshots().delete(List.of(at("d@s2")), Duration.ZERO);
    bed.runJobs();
    assertThat(deleted(bed)).containsExactly("s1");
    assertThat(bed.layerFiles()).hasSize(3);
    bed.varve.pools().setUndelete(POOL, Duration.ZERO);
    snapshots().delete(at("d@s3"));
    assertThat(deleted(bed)).containsExactly("s1");
  }

  @Test
  void theAccountSaysWhatWaitsAndACollectionNowFreesIt() {
    snapshots().delete(List.of(at("d@s2"), at("d@s3")), DAY);
    PoolSpace space = bed.varve.space().pool(POOL);
    assertThat(space.waitingBytes()).isEqualTo(2 * BLOCK);
    assertThat(space.deadBytes()).isZero();
    bed.varve.pools().collect(POOL, false);
    assertThat(bed.layerFiles()).hasSize(4);
    assertThat(bed.varve.pools().collect(POOL, true).freedBytes()).isGreaterThanOrEqualTo(BLOCK);
    assertThat(bed.layerFiles()).hasSize(2);
    assertThat(bed.varve.space().pool(POOL).waitingBytes()).isZero();
    assertThat(names()).containsExactly("s1");
  }

  @Test
  void aRescanOfTheFilesKnowsWhatCanComeBackAndUntilWhen() {
    snapshots().delete(List.of(at("d@s3"), at("d@s1")), DAY);
    List<DeletedView> before = snapshots().deleted(null);
    assertThat(before).hasSize(2);
    try (TestBed other = new TestBed(root, new MemoryCatalog(), StepHook.NONE)) {
      assertThat(other.varve.pools().rescan(bed.folder).findings()).isEmpty();
      assertThat(other.varve.snapshots().list(at("d"))).hasSize(1);
      assertThat(other.varve.snapshots().deleted(null)).containsExactlyElementsOf(before);
      // Nor are there indexes of families that the old catalog called otherwise.
      assertThat(other.varve.upkeep().doctor(POOL, DoctorSpec.LOOK).ailments()).isEmpty();
      other.varve.snapshots().undelete(at("d@s1"), null);
      assertThat(other.read("d@s1", 0)).isEqualTo(1);
    }
  }

  @Test
  void ofSeveralOfOneNameTheLastComesFirstAndATakenNameAsksForAnother() {
    snapshots().delete(List.of(at("d@s3")), DAY);
    snapshot("s3");
    assertThatThrownBy(() -> snapshots().undelete(at("d@s3"), null))
        .isInstanceOf(AlreadyExistsException.class)
        .hasMessageContaining("--as NEW-NAME");
    snapshots().delete(List.of(at("d@s3")), DAY);
    snapshots().undelete(at("d@s3"), null);
    assertThat(bed.read("d@s3", 0)).isEqualTo(4);
    snapshots().undelete(at("d@s3"), "old");
    assertThat(bed.read("d@old", 0)).isEqualTo(3);
    assertThat(names()).containsExactly("s1", "s2", "old", "s3");
  }

  @Test
  void aSnapshotThatNothingStandsOnWaitsToo() {
    snapshots().revertAndDiscard(at("d@s1"));
    snapshots().delete(List.of(at("d@s3"), at("d@s2")), DAY);
    assertThat(bed.layerFiles()).hasSize(4);
    snapshots().undelete(at("d@s3"), null);
    assertThat(bed.read("d@s3", 0)).isEqualTo(3);
    bed.varve.pools().collect(POOL, true);
    assertThat(names()).containsExactly("s1", "s3");
    assertThat(bed.layerFiles()).hasSize(3);
  }

  @Test
  void itGoesWithItsDiskAndWithAPromotedClone() {
    bed.varve.clones().fast(at("d@s2"), "c");
    snapshots().delete(List.of(at("d@s1"), at("d@s3")), DAY);
    bed.varve.clones().promote(at("c"));
    assertThat(snapshots().deleted(at("c"))).hasSize(1);
    assertThat(bed.varve.disks().delete(at("d"), true).notes().toString())
        .contains("1 deleted snapshot of it can no longer be recovered");
    assertThat(snapshots().undelete(at("c@s1"), null).disk()).isEqualTo("p/c");
    assertThat(bed.read("c@s1", 0)).isEqualTo(1);
  }

  @Test
  void computeSnapshotsCannotComeBack() throws IOException {
    Path place = Files.createDirectories(root.resolve("lun"));
    bed.varve.pools().create(PoolSpec.external("x", place));
    bed.varve.disks().create("x", "e", DiskSpec.of(MIB));
    snapshots().create(at("x/e"), "s", SnapshotKindChoice.AUTO);
    assertThatThrownBy(() -> snapshots().delete(List.of(at("x/e@s")), DAY))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("inside the image");
    assertThatThrownBy(() -> bed.varve.pools().setUndelete("x", DAY))
        .isInstanceOf(RefusedException.class);
    assertThat(snapshots().list(at("x/e"))).hasSize(1);
  }

  @Test
  void timesAreWrittenAsPeopleDo() {
    for (String text : List.of("90m", "36h", "7d", "5s", "none")) {
      assertThat(TimeSpan.text(TimeSpan.parse(text))).isEqualTo(text);
    }
    assertThat(TimeSpan.parse("2w")).isEqualTo(Duration.ofDays(14));
    assertThatThrownBy(() -> TimeSpan.parse("soon")).hasMessageContaining("24h");
  }

  @Test
  void aFileThatAJobFilledInSaysInTheEndThatItsSnapshotWasDeleted() {
    snapshots().delete(at("d@s1"));
    deleteWhile("merge", "d@s2");
    bed.varve.clones().fast(at("d@s3"), "c");
    snapshots().create(at("c"), "own", SnapshotKindChoice.AUTO);
    bed.varve.clones().flatten(at("c"));
    deleteWhile("flatten", "c@own");
    assertThat(bed.varve.upkeep().doctor(POOL, DoctorSpec.LOOK).ailments()).isEmpty();
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(snapshots().deleted(null)).extracting(DeletedView::name).contains("s2", "own");
  }

  private void deleteWhile(String job, String snapshot) {
    Varve worker =
        bed.again((verb, step) -> {
          if (verb.equals(job) && step.equals("move")) {
            snapshots().delete(List.of(at(snapshot)), DAY);
          }
        });
    assertThat(worker.jobs().runAll(POOL)).allMatch(done -> done.state() == JobState.DONE);
  }
}
