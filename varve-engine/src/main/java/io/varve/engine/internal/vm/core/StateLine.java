// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The ancestry of one disk's snapshots.
///
/// @param beneath the parent of each snapshot, by name; a root has no entry
/// @param here the parent snapshot of the disk's current state, or null
record StateLine(Map<String, String> beneath, @Nullable String here) {
  static StateLine of(Context context, SnapshotViews snapshotViews, ResolvedDisk disk)
      throws IOException {
    return disk.poolDir().virtual() ? ofLayers(context, disk) : ofImage(snapshotViews, disk);
  }

  private static StateLine ofLayers(Context context, ResolvedDisk disk) {
    Map<UUID, LayerRow> layers = new HashMap<>();
    Map<UUID, String> names = new HashMap<>();
    context
        .read(tx -> tx.layersOfFamily(disk.disk().family()))
        .forEach(row -> layers.put(row.id(), row));
    List<SnapshotRow> rows = context.read(tx -> tx.snapshots(disk.disk().id()));
    Map<@Nullable String, @Nullable String> inside = new HashMap<>();
    for (SnapshotRow row : rows) {
      if (row.kind() == SnapshotKind.STORAGE) {
        names.put(row.layer(), row.name());
      } else {
        inside.put(row.internalId(), row.name());
      }
    }
    // The compute snapshots are in the active layer, so all descend from its nearest snapshot.
    String newest = nearestAncestor(layers, names, disk.disk().activeLayer());
    Map<String, String> beneath = new HashMap<>();
    for (SnapshotRow row : rows) {
      String name =
          row.kind() == SnapshotKind.STORAGE
              ? nearestAncestor(layers, names, row.layer())
              : inside.getOrDefault(row.computeParent(), newest);
      if (name != null) {
        beneath.put(row.name(), name);
      }
    }
    return new StateLine(beneath, inside.getOrDefault(disk.disk().computeParent(), newest));
  }

  private static @Nullable String nearestAncestor(
      Map<UUID, LayerRow> layers, Map<UUID, String> names, UUID start) {
    LayerRow at = layers.get(start);
    while (at != null && at.parent() != null) {
      String name = names.get(at.parent());
      if (name != null) {
        return name;
      }
      at = layers.get(at.parent());
    }
    return null;
  }

  private static StateLine ofImage(SnapshotViews snapshotViews, ResolvedDisk disk)
      throws IOException {
    Map<String, String> beneath = new HashMap<>();
    String here = null;
    for (SnapshotView view : snapshotViews.list(disk)) {
      if (view.parent() != null) {
        beneath.put(view.name(), view.parent());
      }
      here = view.current() ? view.name() : here;
    }
    return new StateLine(beneath, here);
  }

  /// The nearest snapshot of a VM that is an ancestor on every disk that is part of it.
  ///
  /// @param disks by address
  /// @param excluded for each snapshot of the VM, the disks that are not part of it
  /// @param snapshot the snapshot whose ancestor is wanted, or null for the current state
  static @Nullable String common(
      Map<String, StateLine> disks, Map<String, List<String>> excluded, @Nullable String snapshot) {
    if (disks.size() == 1) {
      // The usual case needs no sets, which would make a listing quadratic in the snapshots.
      StateLine only = disks.values().iterator().next();
      String parent = snapshot == null ? only.here : only.beneath.get(snapshot);
      if (parent == null || excluded.containsKey(parent)) {
        return parent;
      }
    }
    Map<String, Set<String>> ancestors = new LinkedHashMap<>();
    disks.forEach(
        (disk, line) -> ancestors.put(disk, new LinkedHashSet<>(line.ancestorsOf(snapshot))));
    if (snapshot != null) {
      excluded.getOrDefault(snapshot, List.of()).forEach(ancestors::remove);
    }
    return ancestors.values().stream()
        .flatMap(Set::stream)
        .filter(excluded::containsKey)
        .filter(name ->
            ancestors.entrySet().stream()
                .allMatch(disk ->
                    disk.getValue().contains(name)
                        || excluded.getOrDefault(name, List.of()).contains(disk.getKey())))
        .findFirst()
        .orElse(null);
  }

  /// The ancestors of a snapshot, or of the current state if it is null, nearest first.
  private List<String> ancestorsOf(@Nullable String snapshot) {
    List<String> names = new ArrayList<>();
    Set<String> seen = new HashSet<>();
    String name = snapshot == null ? here : beneath.get(snapshot);
    while (name != null && seen.add(name)) {
      names.add(name);
      name = beneath.get(name);
    }
    return names;
  }
}
