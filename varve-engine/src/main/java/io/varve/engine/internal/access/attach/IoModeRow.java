// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.serve.IoMode;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The [IoMode] of a disk or pool. The default has no row.
///
/// @param disk null for the pool
public record IoModeRow(@Nullable UUID disk, IoMode mode) {
  private static final RowType<IoModeRow> ROWS =
      RowType.<IoModeRow>of(
              "io-mode",
              row -> key(row.disk),
              (row, out) -> out.id(row.disk).constant(row.mode),
              in -> new IoModeRow(in.idOrNull(), in.constant(IoMode.class)))
          .ownedBy(IoModeRow::disk);

  private static String key(@Nullable UUID disk) {
    return Objects.toString(disk, "pool");
  }

  /// @param disk null for the pool
  public static IoMode.Setting of(Context context, UUID pool, @Nullable UUID disk) {
    return context.read(tx -> of(tx, pool, disk));
  }

  private static IoMode.Setting of(CatalogTx tx, UUID pool, @Nullable UUID disk) {
    IoMode own = ROWS.in(tx, pool).get(key(disk)).map(IoModeRow::mode).orElse(IoMode.DEFAULT);
    if (own != IoMode.DEFAULT) {
      return new IoMode.Setting(own, own);
    }
    if (disk != null) {
      return new IoMode.Setting(own, of(tx, pool, null).effective());
    }
    // Some clients of shared file systems keep stale pages after another host's writes.
    boolean shared = ClusterRow.of(tx, pool).isPresent();
    return new IoMode.Setting(own, shared ? IoMode.DIRECT : IoMode.BUFFERED);
  }

  /// @param disk null for the pool
  public static void set(Context context, UUID pool, @Nullable UUID disk, IoMode mode) {
    context.write(tx -> {
      if (disk != null) {
        Layers.requireDisk(tx, disk);
      }
      if (mode == IoMode.DEFAULT) {
        ROWS.in(tx, pool).delete(key(disk));
      } else {
        ROWS.in(tx, pool).put(new IoModeRow(disk, mode));
      }
    });
  }
}
