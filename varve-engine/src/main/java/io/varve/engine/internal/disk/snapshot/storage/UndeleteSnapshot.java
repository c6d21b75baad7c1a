// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.StateMismatch;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.NodeRole;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.util.UUID;
import java.util.function.UnaryOperator;

/// Undeletes a snapshot during its grace period. Recording the name in the layer's header is the
/// commit point.
public final class UndeleteSnapshot extends StepListOperation<UndeleteSnapshot.Back> {
  record Back(UUID layer, UUID snapshot, String name) {}

  public UndeleteSnapshot(Context context, Journal journal) {
    super("snapshot-undelete", Back.class, context, journal);
  }

  /// Undeletes a snapshot under an unused name. The caller holds the family's lock.
  public void undelete(PoolDirectory poolDir, UUID family, DeletedRow row, String name)
      throws IOException {
    StateMismatch.requireSnapshot(poolDir, context.read(tx -> Layers.require(tx, row.layer())));
    run(poolDir, family, new Back(row.layer(), row.snapshot(), name));
  }

  @Override
  protected void list(Steps steps, Back it) {
    UnaryOperator<VarveIdentity> restore =
        own -> own.undeleted().asSnapshot(it.name, it.snapshot, own.frozenEpochMillis());
    steps
        .commitPoint(() -> steps.hasIdentity(it.layer, restore))
        .relabel("mark", it.layer, restore)
        .commit(tx -> named(tx, it.layer, it.snapshot, it.name));
  }

  /// Records that a deleted layer is a snapshot again.
  public static void named(CatalogTx tx, UUID id, UUID snapshot, String name) {
    LayerRow layer = Layers.require(tx, id);
    tx.update(layer.withRole(NodeRole.SNAPSHOT, layer.frozenMillis()));
    tx.deleteDeleted(layer.id());
    tx.insert(
        Layers.name(
            snapshot,
            layer.disk(),
            name,
            layer.id(),
            RemarkRow.ROWS
                .in(tx, layer.pool())
                .get(snapshot)
                .filter(remark -> remark.isIncidental(name))
                .isPresent(),
            layer.frozenMillis()));
  }
}
