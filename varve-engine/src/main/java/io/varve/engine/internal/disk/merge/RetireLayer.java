// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.StateMismatch;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.UnaryOperator;

/// Deletes snapshots but keeps their layers, for other readers or for an undelete. One transaction
/// removes all names and queues the possible merges. Recovery rolls forward.
public final class RetireLayer extends StepListOperation<RetireLayer.Retired> {
  /// @param snapshots the layers' snapshot IDs, in the same order
  /// @param shown their display names, in the same order
  /// @param until the end of the undelete period, or 0 for none
  record Retired(List<UUID> layers, List<UUID> snapshots, List<String> shown, long until) {}

  private final MergeQueue queue;

  public RetireLayer(Context context, Journal journal, MergeQueue queue) {
    super("layer-retire", Retired.class, context, journal);
    this.queue = queue;
  }

  /// Retires the layers under the family's lock. Returns false if a header could not be updated
  /// because the file is in use. Only the metadata then records the delete, and a rescan would
  /// restore the snapshot.
  ///
  /// @param names storage snapshots of one family
  /// @param shown their display names, in the same order
  /// @param until the end of the undelete period in epoch milliseconds, or 0 for none
  boolean retire(
      PoolDirectory poolDir, UUID family, List<SnapshotRow> names, List<String> shown, long until)
      throws IOException {
    List<UUID> layers = names.stream().map(SnapshotRow::layer).toList();
    List<UUID> snapshots = names.stream().map(SnapshotRow::id).toList();
    return run(poolDir, family, new Retired(layers, snapshots, shown, until)).inUse() == 0;
  }

  /// Ends the undelete period of deleted snapshots, under the family's lock. Their headers are
  /// updated before any merge changes their data.
  void end(PoolDirectory poolDir, UUID family, List<DeletedRow> deleted, List<String> shown)
      throws IOException {
    List<UUID> layers = deleted.stream().map(DeletedRow::layer).toList();
    List<UUID> snapshots = deleted.stream().map(DeletedRow::snapshot).toList();
    run(poolDir, family, new Retired(layers, snapshots, shown, 0));
  }

  @Override
  protected void list(Steps steps, Retired it) {
    steps
        .relabelUnlessOpen(
            "mark", it.layers, gone(it.until, context.now()), UnaryOperator.identity())
        .commit(tx -> commit(tx, steps.poolDir(), steps.family(), it));
  }

  /// Marks the header as retired or deleted. Returns false if the file is in use.
  ///
  /// @param until as for [#retire]
  public static boolean mark(
      Context context, PoolDirectory poolDir, UUID family, UUID layer, long until)
      throws IOException {
    ChainIndexes.Change change = new ChainIndexes(context).before(poolDir, family, List.of(layer));
    FileStamps.Change stamp = new FileStamps(context, poolDir).before(List.of(layer));
    try {
      LayerFiles.relabel(
          poolDir.file(PoolDirectory.fileName(layer)), layer, gone(until, context.now()));
    } catch (ImageInUseException _) {
      return false;
    }
    change.touched(layer);
    stamp.renew();
    return true;
  }

  /// The identity change for a layer whose snapshot is deleted.
  public static UnaryOperator<VarveIdentity> gone(long until, long now) {
    return own -> until == 0 ? retired(own, now) : deleted(own, until);
  }

  /// Applies the role in the metadata to a layer's identity. If the snapshot was deleted while a
  /// merge had its file locked, the merge must update the header when it commits.
  static VarveIdentity told(CatalogTx tx, UUID layer, VarveIdentity own) {
    LayerRow row = Layers.require(tx, layer);
    if (StateMismatch.is(row, own)) {
      return own;
    }
    return switch (row.role()) {
      case ACTIVE, SNAPSHOT -> own;
      case RETIRED -> retired(own, own.frozenEpochMillis());
      case DELETED -> deleted(own, until(tx, row));
    };
  }

  /// The end of a deleted snapshot's undelete period, or 0.
  static long until(CatalogTx tx, LayerRow row) {
    return tx.deletedSnapshots(row.pool()).stream()
        .filter(deleted -> deleted.layer().equals(row.id()))
        .mapToLong(DeletedRow::untilMillis)
        .findFirst()
        .orElse(0);
  }

  private static VarveIdentity retired(VarveIdentity own, long now) {
    return own.role() == VarveIdentity.Role.RETIRED
        ? own
        : own.asRetired(own.frozenEpochMillis() == 0 ? now : own.frozenEpochMillis());
  }

  private static VarveIdentity deleted(VarveIdentity own, long until) {
    return own.role() == VarveIdentity.Role.SNAPSHOT ? own.asDeleted(until) : own;
  }

  private void commit(CatalogTx tx, PoolDirectory poolDir, UUID id, Retired it) {
    Map<UUID, String> explicit = new HashMap<>();
    Family family = Family.read(tx, id);
    for (int i = 0; i < it.layers.size(); i++) {
      LayerRow layer = Layers.require(family, it.layers.get(i));
      UUID snapshot = it.snapshots.get(i);
      SnapshotRow waiting = it.until == 0 ? null : family.name(layer.id());
      NodeRole role = waiting == null ? NodeRole.RETIRED : NodeRole.DELETED;
      tx.update(layer.withRole(role, layer.frozenMillis()));
      tx.deleteSnapshot(snapshot);
      tx.deleteDeleted(layer.id());
      if (waiting != null) {
        tx.insert(new DeletedRow(layer.id(), snapshot, waiting.name(), it.until));
      }
      if (family.disk(layer.disk()) != null) {
        // Only for existing disks: a deleted disk's layers are not merged into its clones.
        explicit.put(layer.id(), it.shown.get(i));
      }
    }
    queue.ensure(tx, poolDir.row().id(), id, Family.of(tx.layersOfFamily(id)), explicit, false);
  }
}
