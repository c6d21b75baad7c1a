// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.open.OldLayer;
import io.varve.engine.internal.disk.merge.RetireLayer;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.RenameMarkers;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Deletes a disk with an undelete period, without removing any layer. The disk is deleted once its
/// active layer's header is marked as deleted. Recovery rolls back before that, or if a VM has
/// written to the disk since.
public final class WithdrawDisk extends StepListOperation<WithdrawDisk.Withdrawn> {
  /// @param stamp see [OldLayer#UNWATCHED]
  record Withdrawn(
      UUID disk,
      String name,
      UUID active,
      List<UUID> snapshots,
      long when,
      long until,
      @Nullable String stamp) {
    VarveIdentity of(VarveIdentity own) {
      return own.role() == VarveIdentity.Role.DELETED
          ? own
          : own.withDisk(disk, name).asRetired(when).asDeleted(until);
    }
  }

  public WithdrawDisk(Context context, Journal journal) {
    super("disk-withdraw", Withdrawn.class, context, journal);
  }

  /// Deletes the disk, under the family's lock.
  ///
  /// @param until the end of the undelete period, in epoch milliseconds
  /// @throws io.varve.image.ImageInUseException before any change, if the disk is in use
  public void withdraw(ResolvedDisk found, long until) throws IOException {
    DiskRow disk = found.disk();
    LayerRow active = Layers.active(context, disk);
    DeleteDisk.requireUnused(found.poolDir(), active);
    List<LayerRow> snapshots =
        context.read(tx -> tx.layersOfFamily(disk.family())).stream()
            .filter(row -> row.disk().equals(disk.id()) && row.role() == NodeRole.SNAPSHOT)
            .toList();
    DeleteDisk.requireThere(found.poolDir(), snapshots);
    DeleteDisk.requireThere(found.poolDir(), List.of(active));
    run(
        found.poolDir(),
        disk.family(),
        new Withdrawn(
            disk.id(),
            disk.name(),
            active.id(),
            snapshots.stream().map(LayerRow::id).toList(),
            context.now(),
            until,
            OldLayer.UNWATCHED));
  }

  @Override
  protected void list(Steps steps, Withdrawn it) {
    Path file = steps.file(it.active);
    steps
        .onRollback(null, () -> OldLayer.thaw(file, it.active))
        .commitPoint(
            () -> steps.hasIdentity(it.active, it::of) && !OldLayer.mayBeWritten(file, null))
        .relabelUnlessOpen(
            "mark", it.snapshots, RetireLayer.gone(it.until, it.when), VarveIdentity::undeleted)
        .relabel("withdraw", it.active, it::of)
        .step(null, () -> RenameMarkers.forget(steps.fence(), it.disk))
        .commit(tx -> commit(tx, it));
  }

  private static void commit(CatalogTx tx, Withdrawn it) {
    for (UUID id : it.snapshots) {
      LayerRow layer = Layers.require(tx, id);
      SnapshotRow name = tx.snapshotOfLayer(id).orElse(null);
      tx.update(layer.withRole(NodeRole.DELETED, layer.frozenMillis()));
      if (name != null) {
        tx.insert(new DeletedRow(id, name.id(), name.name(), it.until));
      }
    }
    tx.update(Layers.require(tx, it.active).withRole(NodeRole.DELETED, it.when));
    tx.insert(new DeletedRow(it.active, it.disk, it.name, it.until));
    tx.deleteDisk(it.disk);
  }
}
