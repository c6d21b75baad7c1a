// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.merge;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.tree.Family;
import io.varve.engine.internal.tree.Layers;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/// Which layers go over to a clone that is promoted: of those that it reads and does not own, the
/// ones of the nearest disk that is still there, down to where yet another disk's begin. Retired
/// layers of disks that are gone stay nobody's.
///
/// @param taker the clone, which gets them
/// @param owner that had them
/// @param layers the uppermost first
/// @param names of those that are snapshots, likewise
public record PromotePlan(
    DiskRow taker, DiskRow owner, List<LayerRow> layers, List<SnapshotRow> names) {
  /// @throws RefusedException if there is no other disk to take them from
  static PromotePlan of(Family family, DiskRow clone) {
    List<LayerRow> taken = new ArrayList<>();
    DiskRow owner = null;
    boolean shares = false;
    for (LayerRow layer : Layers.chain(family, clone)) {
      if (layer.disk().equals(clone.id())) {
        continue;
      }
      shares = true;
      DiskRow its = family.disk(layer.disk());
      if (its == null) {
        continue;
      }
      if (owner != null && !its.id().equals(owner.id())) {
        break;
      }
      owner = its;
      taken.add(layer);
    }
    if (owner == null) {
      throw nobody(clone, shares);
    }
    List<SnapshotRow> names =
        taken.stream().flatMap(layer -> Stream.ofNullable(family.name(layer.id()))).toList();
    return new PromotePlan(clone, owner, taken, names);
  }

  private static RefusedException nobody(DiskRow clone, boolean shares) {
    return new RefusedException(
        ProblemCode.INVALID_REQUEST,
        shares
            ? "the disk that '" + clone.name() + "' was cloned from has been deleted"
            : "disk '" + clone.name() + "' shares no layer with another disk",
        shares
            ? "To make it independent: varve clone flatten " + clone.name()
            : "Give a fast clone; 'varve disk show' shows the source of a clone.");
  }

  /// Names that snapshots of both disks have.
  ///
  /// @param taken names of the clone's own snapshots
  List<String> clashes(List<String> taken) {
    return names.reversed().stream().map(SnapshotRow::name).filter(taken::contains).toList();
  }
}
