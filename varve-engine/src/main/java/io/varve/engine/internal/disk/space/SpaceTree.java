// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.pool.ConcurrentReadRetry;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SpaceView;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// A family's layers in preorder, as [SpaceSweep] requires. A layer's compute snapshots are its
/// siblings, because they have the same backing file.
public final class SpaceTree {
  /// One node.
  ///
  /// @param address the disk or snapshot, or null for a retired layer
  /// @param layer the layer that stores it
  /// @param inside the compute snapshot, or null
  /// @param said the layer's usage, or null if its file is unreadable
  public record Node(
      @Nullable String address,
      LayerRow layer,
      LayerSpaces.@Nullable Inside inside,
      LayerSpaces.@Nullable LayerSpace said) {
    public long size() {
      return inside != null ? inside.size() : said != null ? said.size() : 0;
    }

    public SpaceView space() {
      return inside != null ? inside.space() : said != null ? said.space() : SpaceView.NONE;
    }
  }

  /// The minimum number of layers to read in parallel.
  private static final int MANY = 64;

  private final Map<UUID, Optional<LayerSpaces.LayerSpace>> ahead = new ConcurrentHashMap<>();
  private final PoolDirectory poolDir;
  private final Family family;
  private final LayerSpaces spaces;
  private final List<Node> nodes = new ArrayList<>();
  private final List<Integer> ends = new ArrayList<>();

  /// Unreadable layers and their descendants.
  private final Set<UUID> unknown = new HashSet<>();

  private int unread;

  private SpaceTree(PoolDirectory poolDir, Family family, LayerSpaces spaces) {
    this.poolDir = poolDir;
    this.family = family;
    this.spaces = spaces;
  }

  public static SpaceTree of(PoolDirectory poolDir, Family family, LayerSpaces spaces) {
    SpaceTree tree = new SpaceTree(poolDir, family, spaces);
    if (family.layers().size() >= MANY) {
      family.layers().parallelStream()
          .forEach(layer -> tree.ahead.put(layer.id(), tree.read(layer)));
    }
    for (LayerRow layer : family.layers()) {
      if (family.layer(layer.parent()) == null) {
        tree.add(layer);
      }
    }
    return tree;
  }

  /// Adds a subtree, with an explicit stack because it may be deep. An integer on the stack marks
  /// the end of that node's subtree.
  private void add(LayerRow root) {
    List<Object> work = new ArrayList<>(List.of(root));
    while (!work.isEmpty()) {
      switch (work.removeLast()) {
        case LayerRow layer -> {
          work.add(open(layer));
          work.addAll(family.children(layer.id()));
        }
        case Object node -> ends.set((Integer) node, nodes.size());
      }
    }
  }

  /// The layer's usage, or empty if its file is unreadable.
  private Optional<LayerSpaces.LayerSpace> read(LayerRow layer) {
    try {
      return Optional.of(spaces.of(poolDir.file(layer)));
    } catch (IOException _) {
      // The disk's view reports the error.
      return Optional.empty();
    }
  }

  private Integer open(LayerRow layer) {
    Optional<LayerSpaces.LayerSpace> known = ahead.remove(layer.id());
    LayerSpaces.LayerSpace usage = (known != null ? known : read(layer)).orElse(null);
    if (usage == null) {
      unread++;
    }
    if (usage == null || (layer.parent() != null && unknown.contains(layer.parent()))) {
      unknown.add(layer.id());
    }
    String disk = diskOf(layer);
    if (usage != null) {
      for (LayerSpaces.Inside inside : usage.inside()) {
        nodes.add(new Node(disk + "@" + inside.name(), layer, inside, usage));
        ends.add(nodes.size());
      }
    }
    nodes.add(new Node(addressOf(layer), layer, null, usage));
    ends.add(nodes.size());
    return nodes.size() - 1;
  }

  private String diskOf(LayerRow layer) {
    DiskRow owner = family.disk(layer.disk());
    return poolDir.row().name() + "/" + (owner == null ? "?" : owner.name());
  }

  private @Nullable String addressOf(LayerRow layer) {
    SnapshotRow name = family.name(layer.id());
    if (name != null) {
      DiskRow owner = family.disk(name.disk());
      return poolDir.row().name() + "/" + (owner == null ? "?" : owner.name()) + "@" + name.name();
    }
    DiskRow owner = family.disk(layer.disk());
    return owner != null && owner.activeLayer().equals(layer.id()) ? diskOf(layer) : null;
  }

  public PoolDirectory poolDir() {
    return poolDir;
  }

  LayerSpaces spaces() {
    return spaces;
  }

  public Family family() {
    return family;
  }

  public List<Node> nodes() {
    return nodes;
  }

  public int unread() {
    return unread;
  }

  /// True if the node's whole chain was readable.
  public boolean known(Node node) {
    return !unknown.contains(node.layer().id());
  }

  /// The number of the node with this address, or -1.
  public int find(String address) {
    for (int i = 0; i < nodes.size(); i++) {
      if (address.equals(nodes.get(i).address())) {
        return i;
      }
    }
    return -1;
  }

  /// @param focus as for [SpaceSweep]
  public SpaceSweep sweep(int focus) throws IOException {
    return sweep(focus, false);
  }

  /// True if the family has a snapshot that can be undeleted.
  public boolean hasDeleted() {
    return nodes.stream().anyMatch(node -> node.layer().role() == NodeRole.DELETED);
  }

  /// @param deleted whether snapshots that can be undeleted count as readers
  public SpaceSweep sweep(int focus, boolean deleted) throws IOException {
    return sweep(
        deleted && hasDeleted() ? "with deleted" : "live",
        focus,
        node -> node.address() != null || (deleted && node.layer().role() == NodeRole.DELETED));
  }

  /// The data that snapshots read and no disk does, by the id of the disk whose layers store it.
  /// Empty if a layer cannot be read.
  public Map<UUID, Long> heldBySnapshots() throws IOException {
    Map<UUID, Long> held = new HashMap<>();
    if (unread > 0) {
      return held;
    }
    long[] unreferenced = sweep(-1, true).dead;
    long[] notInDisks =
        sweep("disks", -1, node -> node.inside() == null && node.layer().role() == NodeRole.ACTIVE)
            .dead;
    for (int i = 0; i < nodes.size(); i++) {
      Node node = nodes.get(i);
      if (node.inside() == null) {
        long bytes = notInDisks[i] - unreferenced[i] + heldByComputeSnapshots(node);
        held.merge(node.layer().disk(), bytes, Long::sum);
      }
    }
    return held;
  }

  /// Includes their tables.
  private long heldByComputeSnapshots(Node node) throws IOException {
    if (node.said() == null || node.said().inside().isEmpty()) {
      return 0;
    }
    return ConcurrentReadRetry.steady(() -> {
      try (Qcow2Layer layer = LayerFiles.openToInspect(poolDir.file(node.layer()))) {
        return layer.snapshots().freedByDeleting(layer.snapshots().list());
      }
    });
  }

  private SpaceSweep sweep(String name, int focus, Predicate<Node> reads) throws IOException {
    BitSet live = new BitSet(nodes.size());
    int[] end = new int[nodes.size()];
    for (int i = 0; i < end.length; i++) {
      Node node = nodes.get(i);
      live.set(i, reads.test(node));
      end[i] = ends.get(i);
    }
    return new CachedSweep(spaces, nodes, end, live).run(name, focus);
  }
}
