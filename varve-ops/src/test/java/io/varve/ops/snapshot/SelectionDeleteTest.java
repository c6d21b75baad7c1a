// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Role;
import io.varve.api.clone.CloneOperations;
import io.varve.api.clone.FullClone;
import io.varve.api.disk.DeleteDisks;
import io.varve.api.disk.Deletion;
import io.varve.api.disk.DeletionReport;
import io.varve.api.disk.DeletionStep;
import io.varve.api.disk.DiskOperations;
import io.varve.api.snapshot.CreateSnapshot;
import io.varve.api.snapshot.DeleteSnapshots;
import io.varve.api.snapshot.FindSnapshots;
import io.varve.api.snapshot.HoldSnapshot;
import io.varve.api.snapshot.SelectSnapshots;
import io.varve.api.snapshot.SelectionPreview;
import io.varve.api.snapshot.SnapshotMatch;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.snapshot.SnapshotOrder;
import io.varve.api.snapshot.SnapshotSelection;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The preview of a selection states exactly what deleting it then frees and moves.
class SelectionDeleteTest {
  private static final int BLOCK = 64 << 10;

  @TempDir Path folder;
  private OpsBed bed;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder);
    bed.pool("p", "a", "other");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void snapshot(String address, int firstBlock, int blocks) {
    DiskAddress snapshot = DiskAddress.parseSnapshot(address);
    bed.write(snapshot.disk(), (long) firstBlock * BLOCK, blocks * BLOCK);
    bed.call(
        SnapshotOperations.CREATE,
        new CreateSnapshot(null, snapshot.disk(), snapshot.snapshot(), null, null, null));
  }

  private static DeleteSnapshots selection(String... snapshots) {
    return new DeleteSnapshots(List.of(snapshots), false, null, false);
  }

  private List<String> remaining() {
    return bed
        .call(
            SnapshotOperations.FIND,
            new FindSnapshots(null, List.of(), null, SnapshotOrder.NAME, false, null, null))
        .snapshots()
        .stream()
        .map(SnapshotMatch::label)
        .toList();
  }

  @Test
  void snapshotsOfRelatedDisksAreMergedTogether() {
    snapshot("a@base", 0, 8);
    bed.varve().clones().fast(DiskAddress.parse("a@base"), "b");
    snapshot("b@one", 2, 2);
    snapshot("b@two", 3, 4);
    snapshot("a@empty", 0, 1);
    bed.varve().clones().fast(DiskAddress.parse("b@two"), "c");
    bed.write("c", 0, BLOCK);
    snapshot("other@x", 0, 3);
    bed.write("other", 0, 2 * BLOCK);
    DeleteSnapshots request = selection("a@base", "p/b@one..two", "other@x", "a@empty", "b@one");

    SelectionPreview preview =
        bed.call(OpsBed.token(Role.VIEWER), SnapshotOperations.PREVIEW_SELECTION, request);

    assertThat(preview.snapshots())
        .containsExactly("p/a@base", "p/b@one", "p/b@two", "p/a@empty", "p/other@x");
    assertThat(preview.previews()).hasSize(2);
    assertThat(remaining()).hasSize(5);
    DeletionReport report = bed.call(SnapshotOperations.DELETE_SELECTION, request);
    assertThat(report.movedBytes()).isPositive().isEqualTo(preview.movedBytes());
    assertThat(report.freedBytes()).isPositive().isEqualTo(preview.freedBytes());
    assertThat(remaining()).isEmpty();
  }

  @Test
  void aRunOfLayersOfTwoDisksMovesItsDataOnce() {
    snapshot("a@root", 0, 1);
    snapshot("a@base", 0, 8);
    bed.varve().clones().fast(DiskAddress.parse("a@base"), "b");
    bed.varve().snapshots().revertAndDiscard(DiskAddress.parse("a@root"));
    snapshot("b@one", 2, 2);
    bed.write("b", 0, 3 * BLOCK);
    DeleteSnapshots request = selection("b@one", "a@base");

    SelectionPreview preview = bed.call(SnapshotOperations.PREVIEW_SELECTION, request);
    DeletionReport report = bed.call(SnapshotOperations.DELETE_SELECTION, request);

    assertThat(preview.previews().getFirst().steps())
        .singleElement()
        .extracting(DeletionStep::layers)
        .isEqualTo(List.of("b@one", "a@base"));
    assertThat(report.movedBytes()).isEqualTo(preview.movedBytes());
    assertThat(report.freedBytes()).isEqualTo(preview.freedBytes());
    assertThat(bed.varve().disks().show(DiskAddress.parse("b")).depth()).isEqualTo(2);
  }

  @ParameterizedTest
  @ValueSource(strings = {"e@one e@two", "e@two e@three", "e@one e@two e@three"})
  void computeSnapshotsFreeWhatOnlyTheyShare(String snapshots) throws IOException {
    bed.varve()
        .pools()
        .create(PoolSpec.external("san", Files.createDirectory(folder.resolve("san"))));
    bed.varve().disks().create("san", "e", DiskSpec.of(8 << 20));
    snapshot("e@one", 0, 8);
    snapshot("e@two", 0, 1);
    snapshot("e@three", 1, 3);
    bed.write("e", 0, 6 * BLOCK);
    DeleteSnapshots request = selection(snapshots.split(" "));

    SelectionPreview preview = bed.call(SnapshotOperations.PREVIEW_SELECTION, request);
    Deletion done = bed.call(SnapshotOperations.DELETE_SELECTION, request).deletions().getFirst();

    assertThat(preview.freedInFileBytes()).isEqualTo(done.freedInFileBytes());
  }

  @Test
  void aHoldOnOneDiskKeepsTheSnapshotsOfAll() {
    snapshot("a@s", 0, 1);
    snapshot("other@s", 0, 1);
    bed.call(SnapshotOperations.HOLD, new HoldSnapshot(null, "other", "s", null, null));

    assertThat(
            OpsBed.refusal(
                () -> bed.call(SnapshotOperations.DELETE_SELECTION, selection("a@s", "other@s"))))
        .isEqualTo("held");
    assertThat(remaining()).hasSize(2);
    assertThat(bed.call(SnapshotOperations.SELECT, new SelectSnapshots(List.of("*@s"), null, null)))
        .isEqualTo(new SnapshotSelection(List.of("p/a@s"), List.of("p/other@s"), null));
  }

  @Test
  void patternsAndEmptySelectionsDeleteNothing() {
    snapshot("a@s", 0, 1);

    for (DeleteSnapshots request : List.of(selection("a@*"), selection("*@s"), selection())) {
      assertThat(OpsBed.refusal(() -> bed.call(SnapshotOperations.DELETE_SELECTION, request)))
          .isEqualTo("usage");
    }
    assertThat(
            OpsBed.refusal(() ->
                bed.call(
                    DiskOperations.DELETE_MANY,
                    new DeleteDisks(List.of("other", "a*"), true, null, false))))
        .isEqualTo("usage");
    assertThat(remaining()).hasSize(1);
    assertThat(bed.varve().disks().list(null)).hasSize(2);
  }

  @Test
  void aTokenCannotReachAnotherPoolThroughTheSelection() {
    bed.pool("q", "z");
    snapshot("a@s", 0, 1);
    snapshot("z@s", 0, 1);
    Caller limited = OpsBed.token(Role.OPERATOR, "p");

    assertThat(
            OpsBed.refusal(() ->
                bed.call(limited, SnapshotOperations.DELETE_SELECTION, selection("a@s", "q/z@s"))))
        .isEqualTo("pool-not-found");
    assertThat(
            OpsBed.refusal(() ->
                bed.call(
                    limited,
                    DiskOperations.DELETE_MANY,
                    new DeleteDisks(List.of("z"), true, null, false))))
        .isEqualTo("disk-not-found");
    assertThat(
            OpsBed.refusal(() ->
                bed.call(
                    limited, CloneOperations.FULL, new FullClone("p", "a", null, "q/copy", false))))
        .isEqualTo("pool-not-found");
    assertThat(remaining()).hasSize(2);
  }

  @Test
  void aReportNamesTheFailureThatStoppedIt() {
    snapshot("a@s", 0, 1);

    DeletionReport report =
        bed.call(
            DiskOperations.DELETE_MANY, new DeleteDisks(List.of("other", "a"), false, null, false));

    assertThat(report.deletions()).extracting(Deletion::deleted).containsExactly("p/other");
    assertThat(report.failure().code()).isEqualTo("has-snapshots");
  }
}
