// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.disk.snapshot.storage.UndeleteSnapshot;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.StateMismatch;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.NodeRole;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;

/// Undeletes a disk that [WithdrawDisk] deleted. The commit point is the header write that makes
/// its top layer active again.
public final class RestoreDisk extends StepListOperation<RestoreDisk.Restored> {
  /// @param snapshots the layers of the snapshots that were deleted with the disk
  record Restored(UUID disk, UUID active, String name, List<UUID> snapshots) {}

  public RestoreDisk(Context context, Journal journal) {
    super("disk-restore", Restored.class, context, journal);
  }

  /// The family may have no other disk whose next operation would trigger the recovery.
  @Override
  public boolean makesFamily() {
    return true;
  }

  /// Undeletes the disk under an unused name. The caller holds the family's lock.
  ///
  /// @param top the row of its former active layer
  /// @param snapshots the snapshots that were deleted with it
  public void restore(
      PoolDirectory poolDir, UUID family, DeletedRow top, List<DeletedRow> snapshots, String name)
      throws IOException {
    StateMismatch.requireSnapshot(poolDir, context.read(tx -> Layers.require(tx, top.layer())));
    List<UUID> layers = snapshots.stream().map(DeletedRow::layer).toList();
    run(poolDir, family, new Restored(top.snapshot(), top.layer(), name, layers));
  }

  @Override
  protected void list(Steps steps, Restored it) {
    UnaryOperator<VarveIdentity> active =
        own -> own.undeleted().asActive().withDisk(it.disk, it.name);
    steps
        .commitPoint(() -> steps.hasIdentity(it.active, active))
        .relabel("restore", it.active, active)
        .step(null, () -> Fence.setWritable(steps.file(it.active), true))
        .relabel("mark", it.snapshots, VarveIdentity::undeleted, UnaryOperator.identity())
        .commit(() -> {
          NewImage image = NewImage.of(steps.file(it.active));
          return tx -> commit(tx, steps.family(), it, image);
        })
        // The chain index may have recorded the layer while it was frozen.
        .lost(List.of(it.active));
  }

  private static void commit(CatalogTx tx, UUID family, Restored it, NewImage image) {
    LayerRow active = Layers.require(tx, it.active);
    long made =
        tx.layersOfFamily(family).stream()
            .filter(layer -> layer.disk().equals(it.disk))
            .mapToLong(LayerRow::createdMillis)
            .min()
            .orElse(active.createdMillis());
    tx.update(active.withRole(NodeRole.ACTIVE, 0));
    List<DeletedRow> deleted = tx.deletedSnapshots(active.pool());
    tx.deleteDeleted(active.id());
    image.insert(tx, active, it.name, made);
    deleted.stream()
        .filter(each -> it.snapshots.contains(each.layer()))
        .forEach(each -> UndeleteSnapshot.named(tx, each.layer(), each.snapshot(), each.name()));
  }
}
