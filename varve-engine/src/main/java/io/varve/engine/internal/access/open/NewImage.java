// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.open;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.model.NodeRole;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;

/// The properties of a new disk's image that the metadata records.
///
/// @param inside its internal snapshots
public record NewImage(long size, List<InternalSnapshot> inside) {
  public static NewImage of(Path file) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      return of(layer);
    }
  }

  public static NewImage of(Qcow2Layer layer) throws IOException {
    return new NewImage(layer.size(), layer.snapshots().list());
  }

  /// The internal snapshot with this name, which must exist.
  public InternalSnapshot named(String name) {
    return inside.stream().filter(entry -> entry.name().equals(name)).findFirst().orElseThrow();
  }

  /// Records a single-layer disk and its layer.
  public void insert(CatalogTx tx, LayerRow layer, String name) {
    insert(tx, layer, name, layer.createdMillis());
    tx.insert(layer);
  }

  /// Records a disk. The caller records its layers.
  ///
  /// @param active its active layer
  /// @param made its creation time
  public void insert(CatalogTx tx, LayerRow active, String name, long made) {
    DiskRow disk =
        new DiskRow(
            active.disk(),
            active.pool(),
            active.family(),
            name,
            size,
            active.id(),
            ComputeSnapshots.current(inside),
            made,
            0);
    tx.insert(disk);
    ComputeSnapshots.align(tx, disk, inside);
  }

  /// The row of an active layer without a backing file.
  public static LayerRow layer(UUID id, UUID pool, UUID family, UUID disk, String file, long when) {
    return new LayerRow(id, pool, family, disk, null, NodeRole.ACTIVE, file, when, 0, 0);
  }
}
