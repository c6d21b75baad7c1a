// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// An immutable view of the disks, layers and snapshots of one family, read in one transaction.
/// [Plan] computes changes to it.
///
/// Thread-safe.
public final class Family {
  private final Map<UUID, LayerRow> layers = new LinkedHashMap<>();
  private final Map<UUID, List<LayerRow>> children = new HashMap<>();
  private final Map<UUID, List<LayerRow>> layersOfDisk = new HashMap<>();
  private final Map<UUID, DiskRow> disks = new HashMap<>();
  private final Map<UUID, SnapshotRow> namesByLayer = new HashMap<>();
  private final Map<UUID, List<SnapshotRow>> storage = new HashMap<>();
  private final Map<UUID, List<SnapshotRow>> compute = new HashMap<>();
  private final Map<UUID, Integer> readers = new HashMap<>();
  private final Map<UUID, LayerRow> unread = new LinkedHashMap<>();

  /// @param names oldest first
  private Family(
      Collection<LayerRow> layers, Collection<DiskRow> disks, Collection<SnapshotRow> names) {
    layers.forEach(layer -> this.layers.put(layer.id(), layer));
    breakCycles();
    for (LayerRow layer : this.layers.values()) {
      layersOfDisk.computeIfAbsent(layer.disk(), _ -> new ArrayList<>()).add(layer);
      UUID parent = layer.parent();
      if (parent != null) {
        children.computeIfAbsent(parent, _ -> new ArrayList<>()).add(layer);
      }
    }
    disks.forEach(disk -> this.disks.put(disk.id(), disk));
    for (SnapshotRow row : names) {
      boolean layer = row.kind() == SnapshotKind.STORAGE;
      if (layer) {
        namesByLayer.put(row.layer(), row);
      }
      (layer ? storage : compute).computeIfAbsent(row.disk(), _ -> new ArrayList<>()).add(row);
    }
    findUnread();
  }

  /// Breaks any parent cycle in damaged metadata, so that walking a chain terminates.
  private void breakCycles() {
    Set<UUID> done = new HashSet<>();
    for (UUID each : List.copyOf(layers.keySet())) {
      Set<UUID> path = new HashSet<>();
      LayerRow at = layers.get(each);
      while (at != null && done.add(at.id())) {
        path.add(at.id());
        UUID parent = at.parent();
        if (parent != null && path.contains(parent)) {
          layers.put(at.id(), at.withParent(null));
        }
        at = layer(parent);
      }
    }
  }

  /// Reads a whole family from the metadata.
  public static Family read(CatalogTx tx, UUID id) {
    return new Family(tx.layersOfFamily(id), tx.disksOfFamily(id), tx.snapshotsOfFamily(id));
  }

  /// Layers without disks and names: enough for a [Plan].
  public static Family of(Collection<LayerRow> layers) {
    return new Family(layers, List.of(), List.of());
  }

  /// Reads part of a family: one layer, its children, and the chains of that layer and of the disk
  /// down to the nearest snapshot. The cost does not depend on the number of snapshots.
  public static Family near(CatalogTx tx, DiskRow disk, UUID layer) {
    return near(tx, disk, List.of(layer), List.of());
  }

  /// Like [#near], for all snapshots of a disk. The cost does not depend on its sibling clones.
  public static Family nearSnapshots(CatalogTx tx, DiskRow disk) {
    List<SnapshotRow> own = tx.snapshots(disk.id());
    return near(tx, disk, own.stream().map(SnapshotRow::layer).toList(), own);
  }

  private static Family near(
      CatalogTx tx, DiskRow disk, List<UUID> around, List<SnapshotRow> known) {
    Map<UUID, LayerRow> layers = new LinkedHashMap<>();
    Map<UUID, SnapshotRow> names = new LinkedHashMap<>();
    known.forEach(name -> names.put(name.id(), name));
    around.forEach(layer -> tx.children(layer).forEach(child -> layers.put(child.id(), child)));
    List<UUID> starts = new ArrayList<>(around);
    starts.add(disk.activeLayer());
    // Continue past the starting layer even if it is a snapshot itself.
    for (UUID from : starts) {
      UUID at = from;
      Set<UUID> passed = new HashSet<>();
      // Damaged metadata may contain a cycle.
      while (at != null && passed.add(at)) {
        LayerRow row = tx.layer(at).orElse(null);
        if (row == null) {
          break;
        }
        layers.put(row.id(), row);
        SnapshotRow name = tx.snapshotOfLayer(row.id()).orElse(null);
        if (name != null) {
          names.put(name.id(), name);
        }
        at = name == null || row.id().equals(from) ? row.parent() : null;
      }
    }
    Map<UUID, DiskRow> disks = new HashMap<>(Map.of(disk.id(), disk));
    layers.values().forEach(row -> own(tx, row.disk(), disks));
    names.values().forEach(row -> own(tx, row.disk(), disks));
    return new Family(layers.values(), disks.values(), names.values());
  }

  private static void own(CatalogTx tx, UUID id, Map<UUID, DiskRow> disks) {
    if (!disks.containsKey(id)) {
      tx.disk(id).ifPresent(owner -> disks.put(id, owner));
    }
  }

  /// Finds the unreferenced retired layers. These do not count as readers of their parents.
  private void findUnread() {
    children.forEach((layer, on) -> readers.put(layer, on.size()));
    Deque<LayerRow> work = new ArrayDeque<>();
    for (LayerRow layer : layers.values()) {
      if (layer.role() == NodeRole.RETIRED && readers(layer) == 0) {
        work.add(layer);
      }
    }
    while (!work.isEmpty()) {
      LayerRow gone = work.remove();
      unread.put(gone.id(), gone);
      LayerRow parent = layer(gone.parent());
      if (parent != null
          && readers.merge(parent.id(), -1, Integer::sum) == 0
          && parent.role() == NodeRole.RETIRED) {
        work.add(parent);
      }
    }
  }

  /// All layers, oldest first.
  public Collection<LayerRow> layers() {
    return layers.values();
  }

  public @Nullable LayerRow layer(@Nullable UUID id) {
    return id == null ? null : layers.get(id);
  }

  public Collection<DiskRow> disks() {
    return disks.values();
  }

  public @Nullable DiskRow disk(UUID id) {
    return disks.get(id);
  }

  /// The layers that were created for a disk, oldest first.
  public List<LayerRow> layersOf(UUID disk) {
    return layersOfDisk.getOrDefault(disk, List.of());
  }

  public @Nullable SnapshotRow name(UUID layer) {
    return namesByLayer.get(layer);
  }

  /// The storage snapshots of a disk, oldest first.
  public List<SnapshotRow> storageNames(UUID disk) {
    return storage.getOrDefault(disk, List.of());
  }

  public List<SnapshotRow> computeRows(UUID disk) {
    return compute.getOrDefault(disk, List.of());
  }

  public List<LayerRow> children(UUID layer) {
    return children.getOrDefault(layer, List.of());
  }

  /// The unreferenced retired layers, children before parents.
  public Collection<LayerRow> unread() {
    return unread.values();
  }

  boolean isUnread(LayerRow layer) {
    return unread.containsKey(layer.id());
  }

  /// The number of the layer's children that are still referenced.
  public int readers(LayerRow layer) {
    return readers.getOrDefault(layer.id(), 0);
  }

  /// The backing chain that starts at this layer, top first.
  public List<LayerRow> chain(UUID top) {
    List<LayerRow> chain = new ArrayList<>();
    for (LayerRow at = layers.get(top);
        at != null && chain.size() <= layers.size();
        at = layer(at.parent())) {
      chain.add(at);
    }
    return chain;
  }

  /// A layer and its descendants.
  public Set<UUID> branch(UUID root) {
    Set<UUID> branch = new HashSet<>();
    Deque<UUID> work = new ArrayDeque<>(List.of(root));
    while (!work.isEmpty()) {
      UUID at = work.remove();
      if (branch.add(at)) {
        children(at).forEach(child -> work.add(child.id()));
      }
    }
    return branch;
  }

  /// The snapshot of the nearest layer, at or below this one, that has a snapshot name.
  public @Nullable SnapshotRow namedBeneath(@Nullable UUID from) {
    for (LayerRow at = layer(from); at != null; at = layer(at.parent())) {
      SnapshotRow name = namesByLayer.get(at.id());
      if (name != null) {
        return name;
      }
    }
    return null;
  }

  /// A snapshot's name relative to a disk: `snapshot` for its own, otherwise `disk@snapshot`.
  public @Nullable String nameSeenFrom(UUID disk, @Nullable SnapshotRow snapshot) {
    if (snapshot == null) {
      return null;
    }
    if (snapshot.disk().equals(disk)) {
      return snapshot.name();
    }
    DiskRow owner = disks.get(snapshot.disk());
    return (owner == null ? "?" : owner.name()) + "@" + snapshot.name();
  }

  /// The snapshot of another disk that this one was cloned from, if it still has its name.
  public @Nullable String clonedFrom(DiskRow disk) {
    for (LayerRow at : chain(disk.activeLayer())) {
      if (!at.disk().equals(disk.id())) {
        return nameSeenFrom(disk.id(), namesByLayer.get(at.id()));
      }
    }
    return null;
  }

  /// The other disks that have a layer directly backed by this one.
  public List<DiskRow> clonesOf(LayerRow layer) {
    return children(layer.id()).stream()
        .filter(child -> !child.disk().equals(layer.disk()))
        .map(child -> disks.get(child.disk()))
        .filter(Objects::nonNull)
        .distinct()
        .toList();
  }
}
