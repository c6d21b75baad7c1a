// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/// The layers that a promotion transfers: those in the clone's chain that belong to the nearest
/// existing disk, down to the first layer of a third disk. Retired layers of deleted disks are
/// skipped.
///
/// @param taker the clone
/// @param owner the previous owner
/// @param layers top first
/// @param names the snapshots among them, in the same order
public record PromotePlan(
    DiskRow taker, DiskRow owner, List<LayerRow> layers, List<SnapshotRow> names) {
  /// @throws RefusedException if the clone shares no layer with an existing disk
  static PromotePlan of(Family family, DiskRow clone) {
    List<LayerRow> taken = new ArrayList<>();
    DiskRow owner = null;
    boolean shares = false;
    for (LayerRow layer : Layers.chain(family, clone)) {
      if (layer.disk().equals(clone.id())) {
        continue;
      }
      shares = true;
      DiskRow layerOwner = family.disk(layer.disk());
      if (layerOwner == null) {
        continue;
      }
      if (owner != null && !layerOwner.id().equals(owner.id())) {
        break;
      }
      owner = layerOwner;
      taken.add(layer);
    }
    if (owner == null) {
      throw noSourceDisk(clone, shares);
    }
    List<SnapshotRow> names =
        taken.stream().flatMap(layer -> Stream.ofNullable(family.name(layer.id()))).toList();
    return new PromotePlan(clone, owner, taken, names);
  }

  private static RefusedException noSourceDisk(DiskRow clone, boolean shares) {
    return new RefusedException(
        ProblemCode.INVALID_REQUEST,
        shares
            ? "the disk that '" + clone.name() + "' was cloned from has been deleted"
            : "disk '" + clone.name() + "' shares no layer with another disk",
        shares
            ? "To make it independent: varve clone flatten " + clone.name()
            : "Give a fast clone; 'varve disk show' shows the source of a clone.");
  }

  /// The names of transferred snapshots that the clone already uses.
  ///
  /// @param taken the names of the clone's own snapshots
  List<String> clashes(List<String> taken) {
    return names.reversed().stream().map(SnapshotRow::name).filter(taken::contains).toList();
  }
}
