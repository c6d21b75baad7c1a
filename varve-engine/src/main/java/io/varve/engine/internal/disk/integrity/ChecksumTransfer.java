// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;

/// Gives another pool the checksums and the known damage of layers that move there with their ids.
/// The source's copies are deleted by its next [ChecksumCleanup].
public final class ChecksumTransfer {
  private ChecksumTransfer() {}

  /// Idempotent. The target already has the layers and their VM states.
  public static void run(Context context, PoolDirectory from, Fence target, List<LayerRow> layers)
      throws IOException {
    PoolDirectory to = target.poolDir();
    Map<UUID, ChecksumRow> rows = context.read(tx -> ChecksumRow.all(tx, from));
    List<ChecksumRow> moved = new ArrayList<>();
    FileStamps before = new FileStamps(context, from);
    FileStamps after = new FileStamps(context, to);
    List<FileStamps.Stamp> stamps = new ArrayList<>();
    for (LayerRow layer : layers) {
      ChecksumRow row = rows.get(layer.id());
      try {
        new ChecksumFiles(to).write(target, new ChecksumFiles(from).combined(layer));
      } catch (ChecksumFiles.Invalid e) {
        // Without a row, the layer has no checksums yet.
        row = row == null ? null : row.withDamage(row.damaged(), e.getMessage());
      }
      if (row != null) {
        moved.add(row);
        // A hard link still matches the stamp. A copy does not, and is verified once.
        before.recorded(layer.id()).ifPresent(stamps::add);
      }
    }
    if (!moved.isEmpty()) {
      context.write(tx -> {
        moved.forEach(ChecksumRow.ROWS.in(tx, to.row().id())::put);
        stamps.forEach(stamp -> after.put(tx, stamp));
      });
    }
    new StateFileChecksums(context, from).copyTo(to);
  }

  /// Writes the checksum files for layers that become those of a replica in their own pool.
  /// Idempotent.
  ///
  /// @param ids returns the new ID of a layer or a snapshot
  /// @return the change that records them
  public static Consumer<CatalogTx> toReplica(
      Context context,
      Fence fence,
      Collection<LayerRow> layers,
      Collection<SnapshotRow> snapshots,
      UnaryOperator<UUID> ids)
      throws IOException {
    UUID pool = fence.poolDir().row().id();
    Map<UUID, ChecksumRow> rows = context.read(tx -> ChecksumRow.all(tx, fence.poolDir()));
    List<ChecksumRow> kept = new ArrayList<>();
    for (LayerRow layer : layers) {
      ChecksumRow row = rows.get(layer.id());
      UUID id = ids.apply(layer.id());
      UUID parent = layer.parent();
      ChecksumFiles files = new ChecksumFiles(fence.poolDir());
      try {
        files.write(
            fence, files.combined(layer).withIds(id, parent == null ? null : ids.apply(parent)));
      } catch (ChecksumFiles.Invalid e) {
        row = row == null ? null : row.withDamage(row.damaged(), e.getMessage());
      }
      if (row != null) {
        kept.add(
            new ChecksumRow(
                id,
                row.altered(),
                row.verifiedMillis(),
                row.damaged(),
                row.problem(),
                row.modified()));
      }
    }
    return tx -> {
      kept.forEach(ChecksumRow.ROWS.in(tx, pool)::put);
      snapshots.forEach(
          each -> OriginRow.ROWS.in(tx, pool).put(new OriginRow(ids.apply(each.id()), each.id())));
    };
  }
}
