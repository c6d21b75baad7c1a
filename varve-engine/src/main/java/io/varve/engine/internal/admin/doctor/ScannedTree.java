// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.merge.MergeJob;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RefusedLayers;
import io.varve.engine.internal.store.pool.RefusedLayers.Dropped;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.model.NodeRole;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The layers of a virtual pool as their headers describe them, beside what the metadata and
/// earlier rescans have recorded. Immutable.
final class ScannedTree {
  private final Map<UUID, FoundLayer> files;
  private final Family headers;
  private final Map<UUID, LayerRow> rows = new HashMap<>();
  private final Map<UUID, DiskRow> disks = new HashMap<>();
  private final Map<UUID, Dropped> dropped = new HashMap<>();

  /// Rows that [MissingLayers] has made up. Their freeze time is not that of the file.
  private final Set<UUID> placeholders = new HashSet<>();

  /// The layers that an unfinished merge may have changed.
  private final Set<UUID> merging;

  ScannedTree(Context context, PoolDirectory poolDir, Map<UUID, FoundLayer> found)
      throws IOException {
    UUID pool = poolDir.row().id();
    this.files = new LinkedHashMap<>(found);
    this.headers = Family.of(files.values().stream().map(it -> it.row(pool, pool)).toList());
    context.read(tx -> tx.layersOfPool(pool)).forEach(row -> rows.put(row.id(), row));
    context.read(tx -> tx.disksOfPool(pool)).forEach(row -> disks.put(row.id(), row));
    this.merging = context.read(tx -> MergeJob.layersInProgress(tx, pool));
    placeholders.addAll(
        context.read(tx ->
            rows.keySet().stream()
                .filter(id -> tx.snapshotOfLayer(id).filter(it -> it.id().equals(id)).isPresent())
                .toList()));
    for (UUID layer : RefusedLayers.all(poolDir)) {
      RefusedLayers.dropped(poolDir, layer).ifPresent(it -> dropped.put(layer, it));
    }
  }

  Collection<FoundLayer> files() {
    return files.values();
  }

  @Nullable FoundLayer file(@Nullable UUID layer) {
    return layer == null ? null : files.get(layer);
  }

  FoundLayer require(UUID layer) {
    return Objects.requireNonNull(files.get(layer));
  }

  /// All trees of the pool, according to the headers.
  Family headers() {
    return headers;
  }

  List<FoundLayer> children(UUID layer) {
    return headers.children(layer).stream().map(row -> require(row.id())).toList();
  }

  Collection<LayerRow> rows() {
    return rows.values();
  }

  @Nullable LayerRow row(@Nullable UUID layer) {
    return layer == null ? null : rows.get(layer);
  }

  @Nullable DiskRow disk(UUID disk) {
    return disks.get(disk);
  }

  @Nullable Dropped dropped(UUID layer) {
    return dropped.get(layer);
  }

  boolean isMerging(UUID layer) {
    return merging.contains(layer);
  }

  /// The freeze time that the metadata has for a layer, or null if it has none.
  @Nullable Long listedFreeze(@Nullable UUID layer) {
    LayerRow row = row(layer);
    return row == null || row.role() == NodeRole.ACTIVE || placeholders.contains(row.id())
        ? null
        : row.frozenMillis();
  }

  String diskName(FoundLayer layer) {
    DiskRow disk = disks.get(layer.disk());
    return disk == null ? oneLine(layer.identity().diskName()) : disk.name();
  }

  /// `disk@snapshot`, or `disk`.
  String name(FoundLayer layer) {
    String snapshot = layer.identity().snapshotName();
    return diskName(layer) + (snapshot == null ? "" : "@" + oneLine(snapshot));
  }

  /// A header may contain any name, and a refusal is printed line by line.
  private static String oneLine(String name) {
    return name.replaceAll("\\p{Cntrl}", "?");
  }

  /// The ids of all layers, disks and families that a header or a row connects to these layers.
  Set<UUID> connectedTo(Collection<UUID> layers) {
    Map<UUID, Set<UUID>> links = new HashMap<>();
    for (FoundLayer layer : files.values()) {
      link(links, layer.id(), layer.parent());
      link(links, layer.id(), layer.disk());
    }
    for (LayerRow row : rows.values()) {
      link(links, row.id(), row.family());
      link(links, row.id(), row.disk());
    }
    disks.values().forEach(disk -> link(links, disk.id(), disk.family()));
    Set<UUID> reached = new HashSet<>();
    for (Set<UUID> next = new HashSet<>(layers); !next.isEmpty(); ) {
      reached.addAll(next);
      Set<UUID> beyond = new HashSet<>();
      next.forEach(id -> beyond.addAll(links.getOrDefault(id, Set.of())));
      beyond.removeIf(reached::contains);
      next = beyond;
    }
    return reached;
  }

  private static void link(Map<UUID, Set<UUID>> links, UUID one, @Nullable UUID other) {
    if (other != null) {
      links.computeIfAbsent(one, _ -> new HashSet<>()).add(other);
      links.computeIfAbsent(other, _ -> new HashSet<>()).add(one);
    }
  }
}
