// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.open;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.NodeRole;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/// New layers that have been renamed into place. Their metadata rows are derived from their
/// headers, so an operation and its recovery record the same result.
///
/// @param layers parents before children
public record Published(List<One> layers) {
  /// @param own the identity in the header
  private record One(VarveIdentity own, NewImage image) {
    private boolean isActive() {
      return own.role() == VarveIdentity.Role.ACTIVE;
    }
  }

  public static Published of(PoolDirectory poolDir, List<UUID> ids) throws IOException {
    List<One> layers = new ArrayList<>();
    for (UUID id : ids) {
      try (Qcow2Layer layer = LayerFiles.openToInspect(poolDir.file(PoolDirectory.fileName(id)))) {
        layers.add(new One(LayerFiles.requireLayer(layer, id), NewImage.of(layer)));
      }
    }
    return new Published(layers);
  }

  /// Tests whether the metadata contains a layer.
  @FunctionalInterface
  public interface Outside {
    boolean isKnown(UUID layer);
  }

  /// True if all layers are as the operation created them and their parents exist. For published
  /// layers, false means that the operation completed and the disk has changed since.
  public static boolean isWhole(Steps steps, List<UUID> ids, Outside outside) throws IOException {
    for (UUID id : ids) {
      if (!steps.exists(id)) {
        return false;
      }
    }
    Set<UUID> seen = new HashSet<>();
    for (One each : of(steps.poolDir(), ids).layers) {
      UUID parent = each.own.parentId();
      boolean hasParent = parent == null || seen.contains(parent) || outside.isKnown(parent);
      if (!hasParent || (!each.isActive() && each.own.snapshotId() == null)) {
        return false;
      }
      seen.add(each.own.layerId());
    }
    return true;
  }

  /// Records the layers, with a disk for each active one and a snapshot for each frozen one.
  public void insert(CatalogTx tx, PoolDirectory poolDir, UUID family) {
    for (One each : layers) {
      if (each.isActive()) {
        LayerRow row = row(each, poolDir, family);
        each.image.insert(tx, row, each.own.diskName(), row.createdMillis());
      }
    }
    for (One each : layers) {
      VarveIdentity own = each.own;
      UUID parent = own.parentId();
      if (parent != null) {
        Layers.require(tx, parent);
      }
      tx.insert(row(each, poolDir, family));
      if (!each.isActive()) {
        tx.insert(
            Layers.name(
                Objects.requireNonNull(own.snapshotId()),
                own.diskId(),
                Objects.requireNonNull(own.snapshotName()),
                own.layerId(),
                false,
                own.frozenEpochMillis()));
      }
    }
  }

  private static LayerRow row(One each, PoolDirectory poolDir, UUID family) {
    VarveIdentity own = each.own;
    return new LayerRow(
        own.layerId(),
        poolDir.row().id(),
        family,
        own.diskId(),
        own.parentId(),
        each.isActive() ? NodeRole.ACTIVE : NodeRole.SNAPSHOT,
        PoolDirectory.fileName(own.layerId()),
        own.createdEpochMillis(),
        own.frozenEpochMillis(),
        0);
  }
}
