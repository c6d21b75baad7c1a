// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.model.NodeRole;
import io.varve.image.ExtentKind;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.sparse.HoleMap;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// Finds unreferenced data in retired layers: ranges that a higher layer hides in the chain of
/// every disk and snapshot.
///
/// Dead data never becomes live again. A layer never unmaps a range, since a discard leaves a zero
/// entry, and a new snapshot or clone sees no more than its source. The indexes can therefore be
/// read while the disks are being written.
public final class DeadData {
  private final Map<UUID, RangeSet> wanted = new HashMap<>();
  private final Set<UUID> parents = new HashSet<>();

  /// Whole clusters of one layer.
  ///
  /// @param ranges alternating start and end offsets
  public record Dead(LayerRow layer, List<Long> ranges) {
    public long bytes() {
      long bytes = 0;
      for (int i = 0; i < ranges.size(); i += 2) {
        bytes += ranges.get(i + 1) - ranges.get(i);
      }
      return bytes;
    }
  }

  /// The unreferenced data of some layers.
  ///
  /// @param dead the clusters that can be punched out
  /// @param deadBytes the data in those clusters
  /// @param leftBytes the rest, which only a merge frees
  public record Hidden(List<Dead> dead, long deadBytes, long leftBytes) {}

  private DeadData(SpaceTree tree) throws IOException {
    // Visit children before their parents.
    for (SpaceTree.Node node : tree.nodes().reversed()) {
      add(tree, node);
    }
  }

  private void add(SpaceTree tree, SpaceTree.Node node) throws IOException {
    LayerRow row = node.layer();
    UUID parent = row.parent();
    if (parent == null) {
      return;
    }
    LayerSpaces.Inside inside = node.inside();
    LayerSpaces.LayerSpace usage = node.said();
    RangeSet through;
    if (inside != null) {
      through = RangeSet.ALL.without(RangeSet.of(inside.covers()));
    } else if (usage == null) {
      through = RangeSet.ALL;
    } else {
      // A retired layer without children exists only because a process still reads it.
      boolean reads = row.role() != NodeRole.RETIRED || !parents.contains(row.id());
      RangeSet seen = reads ? RangeSet.ALL : wanted.getOrDefault(row.id(), RangeSet.NONE);
      through = seen.without(RangeSet.of(tree.spaces().runs(usage)));
    }
    parents.add(parent);
    wanted.merge(parent, through, RangeSet::plus);
  }

  /// The unreferenced data in those of these layers that are retired.
  public static Hidden hidden(SpaceTree tree, Collection<LayerRow> layers) throws IOException {
    DeadData data = new DeadData(tree);
    List<Dead> dead = new ArrayList<>();
    long deadBytes = 0;
    long allBytes = 0;
    for (LayerRow row : layers) {
      RangeSet unread = data.unread(row);
      if (!unread.isEmpty()) {
        try (Qcow2Layer layer = LayerFiles.openToInspect(tree.poolDir().file(row))) {
          List<Long> clusters = clusters(layer, unread);
          RangeSet.Builder whole = new RangeSet.Builder();
          for (int i = 0; i < clusters.size(); i += 2) {
            whole.add(clusters.get(i), clusters.get(i + 1));
          }
          deadBytes += dataBytes(layer, whole.build());
          allBytes += dataBytes(layer, unread);
          if (!clusters.isEmpty()) {
            dead.add(new Dead(row, clusters));
          }
        }
      }
    }
    return new Hidden(dead, deadBytes, Math.max(0, allBytes - deadBytes));
  }

  private RangeSet unread(LayerRow row) {
    return row.role() == NodeRole.RETIRED && parents.contains(row.id())
        ? RangeSet.ALL.without(wanted.getOrDefault(row.id(), RangeSet.ALL))
        : RangeSet.NONE;
  }

  /// A compressed cluster counts with its uncompressed size.
  private static long dataBytes(Qcow2Layer layer, RangeSet ranges) throws IOException {
    HoleMap holes = HoleMap.forAccounting();
    long bytes = 0;
    for (int i = 0; i < ranges.count(); i++) {
      long end = Math.min(ranges.end(i), layer.size());
      for (long at = ranges.start(i); at < end; ) {
        LayerExtent extent = holes.lookup(layer, at, end - at);
        boolean stored = extent.kind() == ExtentKind.DATA || extent.kind() == ExtentKind.COMPRESSED;
        bytes += stored ? extent.length() : 0;
        at = extent.end();
      }
    }
    return bytes;
  }

  /// The unreferenced clusters that can be freed individually. Compressed clusters and layers with
  /// compute snapshots are skipped, because their host clusters may be shared.
  private static List<Long> clusters(Qcow2Layer layer, RangeSet unread) throws IOException {
    List<Long> found = new ArrayList<>();
    if (!layer.snapshots().list().isEmpty() || layer.mappedStorage() != layer.storage()) {
      return found;
    }
    HoleMap holes = HoleMap.forAccounting();
    int cluster = layer.clusterSize();
    long end = Math.ceilDiv(layer.size(), cluster) * cluster;
    for (int i = 0; i < unread.count() && unread.start(i) < layer.size(); i++) {
      long from = Math.ceilDiv(unread.start(i), cluster) * cluster;
      long to = unread.end(i) >= layer.size() ? end : unread.end(i) / cluster * cluster;
      addHeld(layer, holes, from, to, found);
    }
    return found;
  }

  private static void addHeld(Qcow2Layer layer, HoleMap holes, long from, long to, List<Long> found)
      throws IOException {
    int cluster = layer.clusterSize();
    for (long at = from; at < Math.min(to, layer.size()); ) {
      LayerExtent extent = holes.lookup(layer, at, Math.min(to, layer.size()) - at);
      at = extent.end();
      if (extent.kind() == ExtentKind.COMPRESSED
          || extent.kind() == ExtentKind.ZERO
          || extent.hostOffset() < 0) {
        continue;
      }
      long start = extent.start() / cluster * cluster;
      long end = Math.ceilDiv(extent.end(), cluster) * cluster;
      if (!found.isEmpty() && found.getLast() >= start) {
        found.set(found.size() - 1, Math.max(found.getLast(), end));
      } else {
        found.add(start);
        found.add(end);
      }
    }
  }
}
