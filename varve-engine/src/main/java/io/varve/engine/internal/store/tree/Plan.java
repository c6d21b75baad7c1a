// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.model.NodeRole;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Decides what happens to a family's retired layers, depending on their readers:
///
/// | read by | explicitly deleted | otherwise | by `pool collect` |
/// |---|---|---|---|
/// | nothing | removed | removed | removed |
/// | one layer of the same disk | merged | merged | merged |
/// | one layer of another disk (a clone) | merged | kept | merged |
/// | two or more | kept | kept | kept |
///
/// A snapshot that can be undeleted is not retired yet, and counts as a reader.
///
/// Planning does no I/O. The plan of a delete visits only the affected layers, so it can be
/// computed for each of thousands of snapshots.
public final class Plan {
  private final Family family;
  private final Set<UUID> deleted;
  private final Set<UUID> explicit;
  private final boolean clones;

  /// The new reader counts of layers that lose readers through the delete.
  private final Map<UUID, Integer> readers = new HashMap<>();

  private final List<LayerRow> removed = new ArrayList<>();
  private final Set<UUID> gone = new HashSet<>();
  private final List<MergeRange> ranges = new ArrayList<>();
  private final Set<UUID> merged = new HashSet<>();
  private final List<LayerRow> kept = new ArrayList<>();

  private Plan(Family family, Set<UUID> deleted, Set<UUID> explicit, boolean clones) {
    this.family = family;
    this.deleted = deleted;
    this.explicit = explicit;
    this.clones = clones;
  }

  /// Plans the outstanding work in a family.
  ///
  /// @param explicit layers that were deleted by name, and so are also merged into clones
  /// @param clones whether to merge all layers into clones
  public static Plan of(Family family, Set<UUID> explicit, boolean clones) {
    Plan plan = new Plan(family, Set.of(), explicit, clones);
    plan.removed.addAll(family.unread());
    plan.findRanges(family.layers().stream().filter(plan::isRetiredAndRead).toList());
    return plan;
  }

  /// Plans the additional work that a delete would cause.
  ///
  /// @param layers the layers to delete
  /// @param named true if they are deleted by name, and not along with their disk
  public static Plan ofDelete(Family family, Collection<LayerRow> layers, boolean named) {
    Set<UUID> ids = new HashSet<>();
    layers.forEach(row -> ids.add(row.id()));
    Plan plan = new Plan(family, ids, named ? ids : Set.of(), false);
    List<LayerRow> touched = new ArrayList<>(layers);
    touched.addAll(plan.remove(layers));
    plan.findRanges(touched.stream().filter(plan::isRetiredAndRead).toList());
    plan.kept.removeIf(row -> !ids.contains(row.id()));
    return plan;
  }

  /// The unreferenced layers, children before parents.
  public List<LayerRow> removed() {
    return removed;
  }

  public List<MergeRange> runs() {
    return ranges;
  }

  /// Retired layers that have to stay.
  public List<LayerRow> kept() {
    return kept;
  }

  /// Plans the removal of unreferenced layers. Returns the retired layers that lose a reader.
  private Set<LayerRow> remove(Collection<LayerRow> layers) {
    Set<LayerRow> touched = new LinkedHashSet<>();
    Deque<LayerRow> work = new ArrayDeque<>();
    layers.stream().filter(row -> readers(row) == 0 && !family.isUnread(row)).forEach(work::add);
    while (!work.isEmpty()) {
      LayerRow row = work.remove();
      removed.add(row);
      gone.add(row.id());
      LayerRow parent = family.layer(row.parent());
      if (parent == null) {
        continue;
      }
      readers.put(parent.id(), readers(parent) - 1);
      if (isRetired(parent)) {
        (readers(parent) == 0 ? work : touched).add(parent);
      }
    }
    return touched;
  }

  private boolean isRetired(LayerRow row) {
    return row.role() == NodeRole.RETIRED || deleted.contains(row.id());
  }

  private int readers(LayerRow row) {
    return readers.getOrDefault(row.id(), family.readers(row));
  }

  /// True for a retired layer that is still referenced.
  private boolean isRetiredAndRead(LayerRow row) {
    return isRetired(row) && !gone.contains(row.id()) && !family.isUnread(row);
  }

  /// True if exactly one layer reads this retired layer.
  private boolean hasOneReader(LayerRow row) {
    return isRetiredAndRead(row) && readers(row) == 1;
  }

  private void findRanges(List<LayerRow> retired) {
    Set<UUID> seen = new HashSet<>();
    for (LayerRow row : retired) {
      if (hasOneReader(row) && !seen.contains(row.id())) {
        descend(reader(row), seen);
      }
    }
    retired.stream().filter(row -> !merged.contains(row.id())).forEach(kept::add);
  }

  /// The nearest descendant that is not itself a retired layer with one reader.
  private LayerRow reader(LayerRow row) {
    LayerRow at = row;
    while (hasOneReader(at)) {
      at =
          family.children(at.id()).stream()
              .filter(child -> !gone.contains(child.id()) && !family.isUnread(child))
              .findFirst()
              .orElseThrow();
    }
    return at;
  }

  /// Collects the merge ranges below a surviving layer.
  private void descend(LayerRow node, Set<UUID> seen) {
    LayerRow top = node;
    LayerRow topBefore = node;
    List<LayerRow> range = new ArrayList<>();
    boolean isNew = deleted.isEmpty();
    for (LayerRow at = parent(node); at != null && hasOneReader(at); at = parent(at)) {
      seen.add(at.id());
      if (!mayMerge(at, top)) {
        close(top, range, isNew);
        top = at;
        range = new ArrayList<>();
        isNew = deleted.isEmpty();
      } else {
        range.add(at);
      }
      boolean before =
          at.role() == NodeRole.RETIRED
              && family.readers(at) == 1
              && at.disk().equals(topBefore.disk());
      topBefore = before ? topBefore : at;
      isNew |= top != at && (!before || topBefore != top || deleted.contains(at.id()));
    }
    close(top, range, isNew);
  }

  /// @param isNew true if the delete creates or changes this range
  private void close(LayerRow top, List<LayerRow> range, boolean isNew) {
    if (!range.isEmpty() && isNew) {
      ranges.add(new MergeRange(top, List.copyOf(range)));
    }
    range.forEach(row -> merged.add(row.id()));
  }

  private boolean mayMerge(LayerRow row, LayerRow into) {
    return clones || explicit.contains(row.id()) || row.disk().equals(into.disk());
  }

  private @Nullable LayerRow parent(LayerRow row) {
    return family.layer(row.parent());
  }
}
