// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.model.NodeRole;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/// The layers involved in making a disk independent.
///
/// @param run the disk's own lowest layer, which is the target, and its backing chain
/// @param branch the target and its descendants, which become a new family
public record FlattenPlan(MergeRange run, Set<UUID> branch) {
  /// @throws RefusedException if the disk is already independent, or its branch cannot be detached
  public static FlattenPlan of(Family family, DiskRow disk) {
    List<LayerRow> chain = Layers.chain(family, disk);
    int own = own(chain, disk);
    if (own == 0 || own == chain.size()) {
      throw new RefusedException(
          ProblemCode.INVALID_REQUEST,
          "disk '" + disk.name() + "' shares no layer with another disk",
          "The disk is already independent.");
    }
    LayerRow root = chain.get(own - 1);
    Set<UUID> branch = family.branch(root.id());
    requireWhole(family, branch, disk);
    return new FlattenPlan(new MergeRange(root, chain.subList(own, chain.size())), branch);
  }

  /// The disk's own lowest layer, if it is backed by a layer of another disk.
  public static Optional<UUID> lowest(Family family, DiskRow disk) {
    List<LayerRow> chain = Layers.chain(family, disk);
    int own = own(chain, disk);
    return own == 0 || own == chain.size()
        ? Optional.empty()
        : Optional.of(chain.get(own - 1).id());
  }

  /// Counts the consecutive layers at the top of the chain that belong to the disk.
  private static int own(List<LayerRow> chain, DiskRow disk) {
    int own = 0;
    while (own < chain.size() && chain.get(own).disk().equals(disk.id())) {
      own++;
    }
    return own;
  }

  /// Fails if a disk would end up with layers in both families.
  private static void requireWhole(Family family, Set<UUID> branch, DiskRow disk) {
    Set<UUID> disks = new HashSet<>();
    for (LayerRow row : family.layers()) {
      if (branch.contains(row.id())) {
        disks.add(row.disk());
      }
    }
    for (LayerRow row : family.layers()) {
      boolean torn =
          row.role() != NodeRole.RETIRED
              && disks.contains(row.disk())
              && !branch.contains(row.id());
      if (torn) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            ("%s is on another branch of the layers that disk '%s' reads, and cannot be"
                    + " flattened with it")
                .formatted(shown(family, row), disk.name()),
            "Delete it first, or create a full clone of the disk.");
      }
    }
  }

  private static String shown(Family family, LayerRow row) {
    DiskRow disk = family.disk(row.disk());
    SnapshotRow name = family.name(row.id());
    String owner = disk == null ? "?" : disk.name();
    return name == null
        ? "a layer of disk '" + owner + "'"
        : "snapshot '" + owner + "@" + name.name() + "'";
  }

  /// The layers that become unreferenced once the branch is detached.
  Collection<LayerRow> unread(Family family) {
    return Family.of(family.layers().stream().filter(row -> !branch.contains(row.id())).toList())
        .unread();
  }

  /// True if both plans cover the same chain of layers.
  boolean same(FlattenPlan other) {
    List<LayerRow> rows = run.rows();
    List<LayerRow> others = other.run.rows();
    for (int i = 0; i < rows.size(); i++) {
      if (i >= others.size()
          || !rows.get(i).id().equals(others.get(i).id())
          || !Objects.equals(rows.get(i).parent(), others.get(i).parent())) {
        return false;
      }
    }
    return rows.size() == others.size();
  }
}
