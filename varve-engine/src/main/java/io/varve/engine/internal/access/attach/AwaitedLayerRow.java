// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The active layer that a stopping server has sealed, because a guest will reconnect to it. The
/// file is unlocked until then, and the guest's caches would not match another program's writes.
///
/// @param parent identifies the file together with the layer, because a merge keeps the layer's ID
public record AwaitedLayerRow(UUID disk, UUID layer, @Nullable UUID parent) {
  private static final RowType<AwaitedLayerRow> ROWS =
      RowType.<AwaitedLayerRow>of(
              "awaited-layer",
              AwaitedLayerRow::disk,
              (row, out) -> out.id(row.disk).id(row.layer).id(row.parent),
              in -> new AwaitedLayerRow(in.id(), in.id(), in.idOrNull()))
          .ownedBy(AwaitedLayerRow::disk);

  private static AwaitedLayerRow of(ResolvedDisk disk, LayerRow active) {
    return new AwaitedLayerRow(disk.disk().id(), active.id(), active.parent());
  }

  private static Optional<AwaitedLayerRow> stored(Context context, ResolvedDisk disk) {
    return context.read(tx -> ROWS.in(tx, disk.disk().pool()).get(disk.disk().id()));
  }

  /// The seal is durable before the row, so a crash in between raises no false alarm.
  static void seal(Context context, ResolvedDisk disk) throws IOException {
    LayerRow active = Layers.active(context, disk.disk());
    if (AutoclearBit.SEAL.set(disk.poolDir().file(active))) {
      context.write(tx -> ROWS.in(tx, disk.disk().pool()).put(of(disk, active)));
    }
  }

  /// True if another program has opened the sealed layer for writing.
  public static boolean isBroken(Context context, ResolvedDisk disk) throws IOException {
    LayerRow active = Layers.active(context, disk.disk());
    return stored(context, disk).equals(Optional.of(of(disk, active)))
        && !AutoclearBit.SEAL.isSet(disk.poolDir().file(active));
  }

  public static void delete(Context context, ResolvedDisk disk) {
    if (stored(context, disk).isPresent()) {
      context.write(tx -> ROWS.in(tx, disk.disk().pool()).delete(disk.disk().id()));
    }
  }
}
