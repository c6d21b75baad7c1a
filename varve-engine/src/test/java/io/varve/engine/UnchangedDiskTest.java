// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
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
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A disk counts as unchanged only if its files prove it. `p/a` is on virtual storage and `san/x`
/// on external storage; both start unchanged on a snapshot `old`.
class UnchangedDiskTest {
  private TestBed bed;

  @BeforeEach
  void open(@TempDir Path root) throws IOException {
    bed = new TestBed(root).withPool().withDisk("a", 4L * MIB);
    bed.varve.pools().create(PoolSpec.external("san", Files.createDirectory(root.resolve("san"))));
    bed.varve.disks().create("san", "x", DiskSpec.of(4L * MIB));
    for (String disk : List.of("p/a", "san/x")) {
      bed.write(disk, 0, 1, BLOCK);
      snapshot(disk, "old");
      assertUnchanged(disk, true);
    }
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void snapshot(String disk, String name) {
    bed.varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
  }

  private void assertUnchanged(String disk, boolean expected) {
    assertThat(bed.varve.disks().show(at(disk)).changedSince()).isEqualTo(!expected);
    assertThat(bed.varve.disks().isUnchanged(at(disk))).isEqualTo(expected);
  }

  @ParameterizedTest
  @ValueSource(strings = {"p/a", "san/x"})
  void deletingTheNewestSnapshotLeavesItsChanges(String disk) {
    bed.write(disk, 0, 2, BLOCK);
    snapshot(disk, "new");
    bed.varve.snapshots().delete(at(disk + "@new"));
    assertUnchanged(disk, false);
    bed.runJobs();
    assertUnchanged(disk, false);
  }

  @Test
  void aDeletedSnapshotCountsOnlyIfItHasChanges() {
    snapshot("a", "empty");
    bed.varve.snapshots().delete(List.of(at("a@empty")), Duration.ofHours(1));
    assertUnchanged("a", true);
    bed.write("a", 0, 2, BLOCK);
    snapshot("a", "new");
    bed.varve.snapshots().delete(List.of(at("a@new")), Duration.ofHours(1));
    assertUnchanged("a", false);
  }

  @ParameterizedTest
  @ValueSource(strings = {"p/a", "san/x"})
  void aResizeIsAChange(String disk) {
    bed.varve.disks().resize(at(disk), 8L * MIB, false);
    assertUnchanged(disk, false);
    snapshot(disk, "large");
    bed.varve.disks().resize(at(disk), 6L * MIB, true);
    assertUnchanged(disk, false);
  }

  @Test
  void aSmallerLayerInBetweenIsAChange() {
    bed.write("a", 3L * MIB, 2, BLOCK);
    snapshot("a", "full");
    bed.varve.disks().resize(at("a"), MIB, true);
    snapshot("a", "small");
    bed.varve.disks().resize(at("a"), 4L * MIB, false);
    bed.varve.snapshots().delete(List.of(at("a@small")), Duration.ofHours(1));
    assertUnchanged("a", false);
    assertThat(bed.varve.diffs().ranges(at("a@full"), at("a"), false, (_, _, _) -> {}).totals())
        .satisfies(totals -> assertThat(totals.bytes()).isEqualTo(BLOCK));
  }

  @ParameterizedTest
  @ValueSource(strings = {"p/a", "san/x"})
  void discardsAndZeroWritesAreChanges(String disk) {
    try (DiskSession session = bed.varve.data().open(at(disk), true)) {
      session.discard(0, BLOCK);
    }
    assertUnchanged(disk, false);
    bed.varve.snapshots().revertAndDiscard(at(disk + "@old"));
    assertUnchanged(disk, true);
    try (DiskSession session = bed.varve.data().open(at(disk), true)) {
      session.zero(0, BLOCK);
    }
    assertUnchanged(disk, false);
  }

  @ParameterizedTest
  @ValueSource(strings = {"p/a", "san/x"})
  void aWriterMayHaveUnflushedMetadata(String disk) throws IOException {
    Path file = bed.varve.disks().path(at(disk));
    try (FileStorage _ = FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER)) {
      assertUnchanged(disk, false);
    }
    try (FileStorage _ = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.SHARED_READER)) {
      assertUnchanged(disk, true);
    }
  }

  @Test
  void aNewCloneStillNeedsASnapshotOfItsOwn() {
    bed.varve.clones().fast(at("a@old"), "clone");
    assertThat(bed.varve.disks().isUnchanged(at("clone"))).isFalse();
  }

  @Test
  void anErrorIsNoProof() throws IOException {
    Files.write(bed.varve.disks().path(at("a")), new byte[512]);
    assertThat(bed.varve.disks().show(at("a")).changedSince()).isTrue();
    assertThatThrownBy(() -> bed.varve.disks().isUnchanged(at("a")))
        .isInstanceOf(VarveException.class);
  }

  @Test
  void aRevertKeepsTheChangesOfADeletedSnapshot() {
    bed.write("a", 0, 2, BLOCK);
    snapshot("a", "new");
    bed.varve.snapshots().delete(at("a@new"));
    bed.varve.snapshots().revert(at("a@old"), null);
    String kept = bed.varve.snapshots().list(at("a")).getLast().name();
    assertThat(bed.read("a@" + kept, 0)).isEqualTo(2);
  }
}
