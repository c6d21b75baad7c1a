// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import java.util.List;
import java.util.Optional;

/// Finds the snapshots of other disks in a fast clone's backing chain.
public final class Beneath {
  private Beneath() {}

  /// Newest first. Empty if the disk is not a clone.
  public static List<SnapshotRow> of(CatalogTx tx, DiskRow disk) {
    LayerRow active = tx.layer(disk.activeLayer()).orElse(null);
    if (active == null) {
      return List.of();
    }
    return Layers.chain(tx, active).stream()
        .filter(layer -> !layer.disk().equals(disk.id()))
        .map(layer -> tx.snapshotOfLayer(layer.id()))
        .flatMap(Optional::stream)
        .toList();
  }
}
