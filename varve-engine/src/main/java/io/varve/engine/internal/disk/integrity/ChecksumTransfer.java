// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;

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
}
