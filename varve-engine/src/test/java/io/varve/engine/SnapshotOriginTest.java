// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A snapshot is Varve's own only if the metadata records that, whatever its name is.
class SnapshotOriginTest {
  private static final List<String> LOOKALIKES =
      List.of("clone-base", "now-20260101-120000", "now-job-0123abcd-20260101-120000");

  @TempDir Path root;
  private TestBed bed;

  @BeforeEach
  void start() {
    bed = new TestBed(root).withPool().withDisk("d", 16L * BLOCK);
  }

  @AfterEach
  void end() {
    bed.close();
  }

  private List<SnapshotView> snapshots() {
    return bed.varve.snapshots().list(at("d"));
  }

  /// Starts a full clone, whose job deletes the returned snapshot.
  private DiskAddress takeTemporary() {
    bed.varve.clones().instant(at("d"), "copy");
    return at("d@" + snapshots().getLast().name());
  }

  @Test
  void aRenamedSnapshotBelongsToTheUser() {
    bed.varve.snapshots().rename(takeTemporary(), "clone-base");
    bed.runJobs();

    assertThat(snapshots()).extracting(SnapshotView::name).containsExactly("clone-base");
    assertThat(snapshots()).noneMatch(SnapshotView::automatic);
  }

  @Test
  void aRescanDoesNotClaimTheSnapshotsOfAUser() {
    LOOKALIKES.forEach(
        name -> bed.varve.snapshots().create(at("d"), name, SnapshotKindChoice.AUTO));
    bed.varve.pools().rescan(bed.folder);

    assertThat(snapshots()).hasSize(3).noneMatch(SnapshotView::automatic);
    assertThat(bed.varve.upkeep().doctor(POOL, new DoctorSpec(false, false)).ailments()).isEmpty();
  }

  @Test
  void anUndeleteDoesNotClaimTheSnapshotOfAUser() {
    bed.varve.snapshots().create(at("d"), "clone-base", SnapshotKindChoice.AUTO);
    bed.varve.snapshots().delete(List.of(at("d@clone-base")), Duration.ofHours(1));
    bed.varve.snapshots().undelete(at("d@clone-base"), null);

    assertThat(snapshots()).hasSize(1).noneMatch(SnapshotView::automatic);
  }

  /// Earlier releases set the flag by the name, and wrote no remark.
  @Test
  void theFlagAloneDeletesNothing() {
    takeTemporary();
    SnapshotView snapshot = snapshots().getLast();
    bed.changeRows(tx -> RemarkRow.ROWS.in(tx, tx.pools().getFirst().id()).delete(snapshot.id()));
    bed.runJobs();

    assertThat(snapshots()).extracting(SnapshotView::id).containsExactly(snapshot.id());
  }

  @Test
  void aTemporarySnapshotIsStillDeletedAfterARescanAndAHold() {
    DiskAddress temporary = takeTemporary();
    bed.varve.snapshots().hold(temporary, "ann", "audit");
    bed.varve.snapshots().release(temporary);
    bed.varve.pools().rescan(bed.folder);
    assertThat(snapshots()).hasSize(1).allMatch(SnapshotView::automatic);
    bed.runJobs();

    assertThat(snapshots()).isEmpty();
  }
}
