// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A pool gets the books of its copy, and the layers that it lacks. Each row has a file then, but
/// not each header agrees with its row.
final class RestoredBooksTest {
  @TempDir Path root;
  private TestBed bed;
  private TestBed copy;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", 8 * BLOCK);
    copy = new TestBed(root.resolve("copy"));
    copy.passes(Duration.ofHours(1));
    bed.write("d", 0, 1, 4 * BLOCK);
    take(bed, "d", "first");
  }

  @AfterEach
  void close() {
    bed.close();
    copy.close();
  }

  private static void take(TestBed where, String disk, String name) {
    where.varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
  }

  private static void delete(TestBed where, String snapshot) {
    where.varve.snapshots().delete(at(snapshot));
    where.runJobs();
  }

  private void copyPool() throws IOException {
    MixedCopiesTest.copy(bed.folder, copy.folder);
    copy.varve.pools().rescan(copy.folder);
  }

  private void restore() throws IOException {
    MixedCopiesTest.put(copy.books(), bed.books());
    for (Path file : copy.layerFiles()) {
      Path place = bed.folder.resolve(copy.folder.relativize(file));
      if (!Files.exists(place)) {
        MixedCopiesTest.put(file, place);
      }
    }
  }

  @Test
  void aLayerIsNotMergedAwayBeneathAFileWhoseRowHasAnotherBase() throws IOException {
    take(bed, "d", "second");
    take(bed, "d", "third");
    copyPool();
    delete(bed, "d@second");
    restore();

    delete(bed, "d@first");

    assertThat(bed.read("d@third", 0)).isEqualTo(1);
    assertThat(bed.varve.jobs().list(POOL, false).getFirst().reason()).contains("pool rescan");
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    delete(bed, "d@second");
    assertThat(bed.layerFiles()).hasSize(2);
    assertThat(bed.read("d@third", 0)).isEqualTo(1);
  }

  @Test
  void aLayerIsNotDeletedBeneathAFileWhoseRowIsInAnotherFamily() throws IOException {
    bed.varve.clones().fast(at("d@first"), "c");
    take(bed, "c", "own");
    copyPool();
    copy.varve.clones().flatten(at("c"));
    copy.runJobs();
    delete(bed, "c@own");
    restore();

    assertThatExceptionOfType(BusyException.class)
        .isThrownBy(() -> bed.varve.disks().delete(at("d"), true));

    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(bed.read("c", 0)).isEqualTo(1);
  }

  /// By the rows, both readers of the first layer hide its first block.
  @Test
  void aLayerIsNotPunchedBeneathAFileWhoseRowHasAnotherBase() throws IOException {
    bed.varve.clones().fast(at("d@first"), "other");
    bed.varve.clones().fast(at("d@first"), "c");
    bed.write("d", 0, 2, 3 * BLOCK);
    bed.write("other", 0, 3, 3 * BLOCK);
    take(bed, "c", "own");
    copyPool();
    copy.varve.clones().flatten(at("c"));
    copy.runJobs();
    delete(bed, "c@own");
    restore();

    delete(bed, "d@first");
    bed.varve.pools().compact(POOL, false);
    bed.runJobs();

    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(bed.read("c", 0)).isEqualTo(1);
  }

  /// One layer is a snapshot in the copy, and the disk or another snapshot in the pool.
  @ParameterizedTest
  @ValueSource(strings = {"d", "d@mine"})
  void aDeleteTakesNoOtherStateInTheSameFile(String state) throws IOException {
    goApart(state);
    restore();

    for (Duration grace : List.of(Duration.ZERO, Duration.ofDays(1))) {
      assertThatExceptionOfType(DamagedException.class)
          .isThrownBy(() -> bed.varve.snapshots().delete(List.of(at("d@theirs")), grace))
          .satisfies(e -> assertThat(e.cure()).contains("pool rescan"));
    }

    RescanChoices.rescan(bed.varve, () -> bed.varve.pools().rescan(POOL, RescanSpec.REFUSE));
    assertThat(bed.read(state, 0)).isEqualTo(7);
  }

  @ParameterizedTest
  @ValueSource(strings = {"d", "d@mine"})
  void aDeleteInTheCopyTakesNoOtherStateInTheSameFile(String state) throws IOException {
    goApart(state);
    Path file = copy.varve.snapshots().show(at("d@theirs")).file();
    copy.varve.snapshots().delete(at("d@theirs"));
    restore();
    Path own = bed.folder.resolve(copy.folder.relativize(file));
    byte[] before = Files.readAllBytes(own);

    bed.varve.pools().collect(POOL, true);
    bed.runJobs();

    assertThat(own).exists();
    assertThat(Arrays.mismatch(Files.readAllBytes(own), before)).isEqualTo(-1);
    RescanChoices.rescan(bed.varve, () -> bed.varve.pools().rescan(POOL, RescanSpec.REFUSE));
    assertThat(bed.read(state, 0)).isEqualTo(7);
  }

  private void goApart(String state) throws IOException {
    copyPool();
    take(copy, "d", "theirs");
    bed.write("d", 0, 7, BLOCK);
    if (state.equals("d@mine")) {
      take(bed, "d", "mine");
    }
  }

  @Test
  void aDiskThatCameBackOutlivesBooksInWhichItIsDeleted() throws IOException {
    bed.varve.disks().delete(at("d"), true, Duration.ofDays(1));
    copyPool();
    bed.varve.disks().undelete(at("d"), null);
    bed.write("d", 0, 7, BLOCK);
    restore();

    bed.varve.pools().collect(POOL, true);
    bed.runJobs();

    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(bed.read("d", 0)).isEqualTo(7);
    assertThat(bed.read("d@first", 0)).isEqualTo(1);
  }
}
