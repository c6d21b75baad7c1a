// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.compute;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.qcow2.InternalSnapshot;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The metadata updates that follow a change to an image's compute snapshots.
final class ComputeRecords {
  private ComputeRecords() {}

  /// Records a new snapshot.
  static Consumer<CatalogTx> created(
      UUID id, NewImage image, InternalSnapshot made, @Nullable String remark) {
    return tx -> {
      DiskRow disk = Layers.requireDisk(tx, id);
      List<SnapshotRow> known = tx.snapshots(id);
      // If no other program took snapshots in this image, the recorded parent is correct.
      boolean allKnown =
          image.inside().stream()
              .filter(entry -> !entry.equals(made))
              .allMatch(entry -> known.stream().anyMatch(row -> ComputeSnapshots.isOf(row, entry)));
      tx.insert(
          new SnapshotRow(
              ComputeSnapshots.idOf(disk, made),
              id,
              made.name(),
              SnapshotKind.COMPUTE,
              disk.activeLayer(),
              made.id(),
              false,
              disk.computeParent(),
              allKnown || disk.computeParent() != null,
              made.takenAt().toEpochMilli()));
      tx.update(disk.withComputeParent(made.id()));
      PendingRemark.commit(tx, remark, disk, ComputeSnapshots.idOf(disk, made), made.name());
    };
  }

  /// Records a revert to the snapshot.
  static Consumer<CatalogTx> applied(UUID id, NewImage image, InternalSnapshot snapshot) {
    return tx ->
        tx.update(
            Layers.requireDisk(tx, id).withSize(image.size()).withComputeParent(snapshot.id()));
  }

  /// Records a deletion. The snapshot's children move to its parent.
  static void deleted(CatalogTx tx, UUID id, String internal, String name) {
    DiskRow disk = Layers.requireDisk(tx, id);
    List<SnapshotRow> rows =
        tx.snapshots(disk.id()).stream().filter(r -> r.kind() == SnapshotKind.COMPUTE).toList();
    Optional<SnapshotRow> own =
        rows.stream()
            .filter(r -> internal.equals(r.internalId()) && name.equals(r.name()))
            .findFirst();
    String parent = own.map(SnapshotRow::computeParent).orElse(null);
    boolean known = own.map(SnapshotRow::parentKnown).orElse(false);
    own.ifPresent(row -> tx.deleteSnapshot(row.id()));
    for (SnapshotRow row : rows) {
      if (internal.equals(row.computeParent())) {
        tx.deleteSnapshot(row.id());
        tx.insert(reparented(row, parent, known));
      }
    }
    if (Objects.equals(disk.computeParent(), internal)) {
      tx.update(disk.withComputeParent(parent));
    }
  }

  private static SnapshotRow reparented(SnapshotRow row, @Nullable String parent, boolean known) {
    return new SnapshotRow(
        row.id(),
        row.disk(),
        row.name(),
        row.kind(),
        row.layer(),
        row.internalId(),
        row.automatic(),
        parent,
        known,
        row.createdMillis());
  }
}
