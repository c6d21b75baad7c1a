// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Looks up and creates layer rows.
public final class Layers {
  /// The deepest chain that Varve opens, far deeper than any that it creates.
  public static final int MAX_DEPTH = 1 << 14;

  private Layers() {}

  /// Detects an unmounted external pool. It has no pool file, so the only evidence is that all its
  /// images are missing.
  public static void requireAny(Context context, PoolDirectory poolDir) {
    if (!poolDir.virtual()) {
      poolDir.requireAny(context.read(tx -> tx.layersOfPool(poolDir.row().id())));
    }
  }

  public static LayerRow active(Context context, DiskRow disk) {
    return context
        .read(tx -> tx.layer(disk.activeLayer()))
        .orElseThrow(() ->
            new DamagedException(
                ProblemCode.LAYER_MISSING,
                "the active layer of disk '" + disk.name() + "' is missing",
                "For the fix, run: varve doctor."));
  }

  public static LayerRow require(CatalogTx tx, UUID layer) {
    return tx.layer(layer).orElseThrow(() -> missing(layer));
  }

  public static LayerRow require(Family family, UUID layer) {
    LayerRow row = family.layer(layer);
    if (row == null) {
      throw missing(layer);
    }
    return row;
  }

  public static DiskRow requireDisk(CatalogTx tx, UUID disk) {
    return tx.disk(disk)
        .orElseThrow(() ->
            new DamagedException(
                ProblemCode.DISK_NOT_FOUND,
                "disk " + disk + " is not in the catalog",
                "Rebuild the metadata from the files: varve doctor --fix."));
  }

  /// A layer's chain according to the metadata, top first.
  public static List<LayerRow> chain(CatalogTx tx, LayerRow top) {
    List<LayerRow> chain = new ArrayList<>();
    LayerRow layer = top;
    while (layer != null && chain.size() <= MAX_DEPTH) {
      chain.add(layer);
      UUID parent = layer.parent();
      layer = parent == null ? null : tx.layer(parent).orElse(null);
    }
    return chain;
  }

  /// The layers that a disk reads, the newest first.
  ///
  /// @throws DamagedException if the catalog lacks one of them
  public static List<LayerRow> chain(Family family, DiskRow disk) {
    List<LayerRow> chain = family.chain(disk.activeLayer());
    UUID missing = chain.isEmpty() ? disk.activeLayer() : chain.getLast().parent();
    if (missing != null) {
      throw missing(missing);
    }
    return chain;
  }

  private static DamagedException missing(UUID layer) {
    return new DamagedException(
        ProblemCode.LAYER_MISSING,
        "layer " + layer + " is not in the catalog",
        "Rebuild the metadata from the files: varve doctor --fix.");
  }

  /// The row of a storage snapshot.
  ///
  /// @param automatic true if Varve took it as part of another operation
  public static SnapshotRow name(
      UUID snapshot, UUID disk, String name, UUID layer, boolean automatic, long when) {
    return new SnapshotRow(
        snapshot, disk, name, SnapshotKind.STORAGE, layer, null, automatic, null, true, when);
  }

  /// The row of a new active layer of a disk on virtual storage.
  public static LayerRow newActive(DiskRow disk, UUID layer, @Nullable UUID parent, long created) {
    return new LayerRow(
        layer,
        disk.pool(),
        disk.family(),
        disk.id(),
        parent,
        NodeRole.ACTIVE,
        PoolDirectory.fileName(layer),
        created,
        0,
        0);
  }
}
