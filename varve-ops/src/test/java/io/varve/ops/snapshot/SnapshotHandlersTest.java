// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.disk.Deletion;
import io.varve.api.disk.DiskList;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.ListDisks;
import io.varve.api.snapshot.CreateSnapshot;
import io.varve.api.snapshot.DeleteSnapshot;
import io.varve.api.snapshot.DiskTreeList;
import io.varve.api.snapshot.Hold;
import io.varve.api.snapshot.HoldSnapshot;
import io.varve.api.snapshot.ListSnapshots;
import io.varve.api.snapshot.Recoverable;
import io.varve.api.snapshot.RevertDisk;
import io.varve.api.snapshot.RevertPreview;
import io.varve.api.snapshot.SelectSnapshots;
import io.varve.api.snapshot.Snapshot;
import io.varve.api.snapshot.SnapshotNode;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.ops.OpsBed;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SnapshotHandlersTest {
  @TempDir Path folder;
  private OpsBed bed;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder);
    bed.pool("p", "a");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Snapshot take(String name, String description) {
    return bed.call(
            SnapshotOperations.CREATE, new CreateSnapshot("p", "a", name, null, description, null))
        .snapshot();
  }

  private DiskTreeList list(String name, Integer limit, Integer offset) {
    return bed.call(
        SnapshotOperations.LIST, new ListSnapshots("p", "a", name, false, false, limit, offset));
  }

  @Test
  void theTreeHasIdsRemarksHoldsAndRecoverableSnapshots() {
    Snapshot kept = take("kept", "before the upgrade");
    Snapshot gone = take("gone", null);
    Hold hold =
        bed.call(SnapshotOperations.HOLD, new HoldSnapshot("p", "a", "kept", null, "audit"));
    Deletion deletion =
        bed.call(SnapshotOperations.DELETE, new DeleteSnapshot("p", "a", "gone", "1h", false));

    List<SnapshotNode> nodes = list(null, null, null).trees().getFirst().nodes();

    assertThat(nodes)
        .extracting(SnapshotNode::snapshotId)
        .containsExactly(kept.snapshotId(), gone.snapshotId(), null);
    assertThat(nodes.get(0).remark().description()).isEqualTo("before the upgrade");
    assertThat(nodes.get(0).hold()).isEqualTo(hold);
    assertThat(nodes.get(1).recoverable()).isEqualTo(new Recoverable("gone", deletion.until()));
    assertThat(nodes.get(1).account()).isNull();
    assertThat(nodes.get(2).account()).isNotNull();
  }

  @Test
  void aRemoteClientReadsTheSameResults() {
    take("s", "text");
    DiskTreeList trees = list(null, null, null);
    DiskList disks = bed.call(DiskOperations.LIST, new ListDisks(null, null, false, null, null));

    assertThat(ApiJson.result(SnapshotOperations.LIST, ApiJson.tree(trees))).isEqualTo(trees);
    assertThat(ApiJson.result(DiskOperations.LIST, ApiJson.tree(disks))).isEqualTo(disks);
  }

  @Test
  void nodesAreFilteredAndPaged() {
    List.of("day-1", "week-1", "day-2", "day-3").forEach(name -> take(name, null));

    DiskTreeList page = list("day-*", 1, 1);

    assertThat(page.total()).isEqualTo(3);
    assertThat(page.trees().getFirst().nodes())
        .extracting(SnapshotNode::name)
        .containsExactly("day-2");
    assertThat(list(null, null, null).total()).isNull();
  }

  @Test
  void aRevertPreviewNamesWhatIsLostAndChangesNothing() {
    take("s", null);
    RevertDisk revert = new RevertDisk("p", "a", "s", null, false, false);
    assertThat(bed.call(SnapshotOperations.PREVIEW_REVERT, revert).discardsChanges()).isFalse();
    bed.write("a", 0, 128 << 10);

    assertThat(bed.call(SnapshotOperations.PREVIEW_REVERT, revert))
        .isEqualTo(new RevertPreview("p/a", "s", true, "s", 128L << 10, 86_400, null, List.of()));
    assertThat(
            bed.call(
                    SnapshotOperations.PREVIEW_REVERT,
                    new RevertDisk("p", "a", "s", "keep", false, false))
                .discardsChanges())
        .isFalse();

    RevertDisk discarding = new RevertDisk("p", "a", "s", null, true, false);
    assertThat(bed.call(SnapshotOperations.PREVIEW_REVERT, discarding).recoverableSeconds())
        .isZero();
    assertThat(bed.call(SnapshotOperations.REVERT, revert).recoverable()).hasSize(1);
  }

  @Test
  void theStateBeforeARevertDisplacesNoSnapshotInASelection() {
    take("s", null);
    bed.write("a", 0, 4096);
    bed.call(SnapshotOperations.REVERT, new RevertDisk("p", "a", "s", null, false, false));

    assertThat(
            bed.call(SnapshotOperations.SELECT, new SelectSnapshots(List.of("p/a"), null, "1"))
                .snapshots())
        .isEmpty();
  }

  @Test
  void anInvalidRemarkTakesNoSnapshot() {
    assertThat(
            OpsBed.refusal(() ->
                bed.call(
                    SnapshotOperations.CREATE,
                    new CreateSnapshot("p", "a", "s", null, null, "2001-01-01"))))
        .isEqualTo("usage");
    assertThat(list(null, null, null).trees().getFirst().nodes()).hasSize(1);
  }
}
