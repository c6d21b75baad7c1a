// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.ConcurrentReadRetry;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotTree;
import io.varve.engine.model.SpaceView;
import io.varve.engine.model.TreeNode;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Builds a disk's snapshot tree.
public record TreeViews(Context context, LayerSpaces spaces, DiskViews diskViews) {

  /// The disk's own layers, their ancestors, and the first layer of each clone.
  public SnapshotTree tree(ResolvedDisk found, boolean withSpace) throws IOException {
    return ConcurrentReadRetry.steady(() -> treeNow(found, withSpace));
  }

  private SnapshotTree treeNow(ResolvedDisk found, boolean withSpace) throws IOException {
    DiskRow disk = found.disk();
    Family family = context.read(tx -> Family.read(tx, disk.family()));
    DiskView view = DiskViews.marked(diskViews.of(found, family));
    List<TreeNode> nodes = new ArrayList<>();
    List<LayerRow> chain = family.chain(disk.activeLayer());
    // Snapshots may be on other branches than the active layer.
    List<UUID> shown = new ArrayList<>(List.of(disk.activeLayer()));
    family.storageNames(disk.id()).forEach(row -> shown.add(row.layer()));
    Set<UUID> beneath = withAncestors(family, shown);
    Set<UUID> ancestry =
        withAncestors(family, family.layersOf(disk.id()).stream().map(LayerRow::id).toList());
    for (LayerRow layer : family.layers()) {
      if (beneath.contains(layer.id()) && family.layer(layer.parent()) == null) {
        addNode(found, family, layer, ancestry, withSpace, nodes);
      }
    }
    if (!chain.isEmpty()) {
      addCompute(found, family, chain.getFirst(), withSpace, nodes);
    }
    return new SnapshotTree(view, nodes, view.changedSince());
  }

  /// These layers and their ancestors.
  private static Set<UUID> withAncestors(Family family, List<UUID> layers) {
    Set<UUID> ancestry = new HashSet<>();
    for (UUID layer : layers) {
      for (LayerRow at = family.layer(layer); at != null && ancestry.add(at.id()); ) {
        at = family.layer(at.parent());
      }
    }
    return ancestry;
  }

  /// Adds a subtree, with an explicit stack because it may be deep.
  private void addNode(
      ResolvedDisk found,
      Family family,
      LayerRow root,
      Set<UUID> ancestry,
      boolean withSpace,
      List<TreeNode> nodes) {
    UUID disk = found.disk().id();
    List<LayerRow> work = new ArrayList<>(List.of(root));
    Map<UUID, DeletedRow> deleted = new HashMap<>();
    context
        .read(tx -> tx.deletedSnapshots(found.poolDir().row().id()))
        .forEach(row -> deleted.put(row.layer(), row));
    while (!work.isEmpty()) {
      LayerRow layer = work.removeLast();
      nodes.add(node(found, family, layer, deleted.get(layer.id()), withSpace));
      // Among other disks' layers, follow only the paths that lead to this disk.
      for (LayerRow child : family.children(layer.id()).reversed()) {
        if (layer.disk().equals(disk) || ancestry.contains(child.id())) {
          work.add(child);
        }
      }
    }
  }

  private TreeNode node(
      ResolvedDisk found,
      Family family,
      LayerRow layer,
      @Nullable DeletedRow deleted,
      boolean withSpace) {
    SnapshotRow name = family.name(layer.id());
    DiskRow owner = family.disk(layer.disk());
    Path file = found.poolDir().file(layer);
    boolean active = layer.role() == NodeRole.ACTIVE;
    LayerSpaces.LayerSpace read = withSpace ? read(file) : null;
    return new TreeNode(
        layer.id(),
        layer.parent(),
        true,
        layer.role(),
        layer.role() == NodeRole.SNAPSHOT ? SnapshotKind.STORAGE : null,
        name == null ? "" : name.name(),
        owner == null ? "" : found.poolDir().row().name() + "/" + owner.name(),
        active && layer.id().equals(found.disk().activeLayer()),
        name != null && name.automatic(),
        family.children(layer.id()).size(),
        name == null
            ? Instant.ofEpochMilli(active ? layer.createdMillis() : layer.frozenMillis())
            : context.read(tx -> RemarkRow.dateOf(tx, layer.pool(), name)),
        file,
        read == null ? SpaceView.NONE : read.space(),
        read != null && read.written() && !active ? modified(file) : null,
        name != null ? name.id() : deleted != null ? deleted.snapshot() : null,
        deleted == null
            ? null
            : new TreeNode.Recoverable(
                deleted.name(), Instant.ofEpochMilli(deleted.untilMillis())));
  }

  private LayerSpaces.@Nullable LayerSpace read(Path file) {
    try {
      return spaces.of(file);
    } catch (IOException _) {
      // The view of the disk reports what is wrong with the file.
      return null;
    }
  }

  private static @Nullable Instant modified(Path file) {
    try {
      return Files.getLastModifiedTime(file).toInstant();
    } catch (IOException _) {
      // The disk's view reports the error.
      return null;
    }
  }

  /// Inserts the compute snapshots between the active layer and its parent.
  private void addCompute(
      ResolvedDisk found, Family family, LayerRow active, boolean withSpace, List<TreeNode> nodes)
      throws IOException {
    Path file = found.poolDir().file(active);
    List<SnapshotRow> rows;
    List<TreeNode> added = new ArrayList<>();
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      List<InternalSnapshot> inside = layer.snapshots().list();
      rows = ComputeSnapshots.rows(inside, family.computeRows(found.disk().id()), found.disk());
      for (int i = 0; i < rows.size(); i++) {
        SpaceView space = withSpace ? FileFacts.space(layer, inside.get(i)) : SpaceView.NONE;
        added.add(computeNode(found, rows, rows.get(i), active, file, space));
      }
    } catch (IOException e) {
      context.warn("compute snapshots of %s are not listed".formatted(found.address()), e);
      return;
    }
    nodes.addAll(nodes.size() - (isLast(nodes, active) ? 1 : 0), parentsFirst(added));
    UUID currentSnapshot = idOf(rows, found.disk().computeParent());
    if (currentSnapshot != null) {
      nodes.replaceAll(node -> node.id().equals(active.id()) ? onTop(node, currentSnapshot) : node);
      TreeNode here =
          nodes.stream().filter(n -> n.id().equals(active.id())).findFirst().orElseThrow();
      nodes.remove(here);
      nodes.add(here);
    }
  }

  private static boolean isLast(List<TreeNode> nodes, LayerRow active) {
    return !nodes.isEmpty() && nodes.getLast().id().equals(active.id());
  }

  private static TreeNode computeNode(
      ResolvedDisk found,
      List<SnapshotRow> rows,
      SnapshotRow row,
      LayerRow active,
      Path file,
      SpaceView space) {
    UUID parent = idOf(rows, row.computeParent());
    long children =
        rows.stream().filter(r -> Objects.equals(r.computeParent(), row.internalId())).count();
    boolean current = Objects.equals(found.disk().computeParent(), row.internalId());
    return new TreeNode(
        row.id(),
        parent == null ? active.parent() : parent,
        row.parentKnown(),
        NodeRole.SNAPSHOT,
        SnapshotKind.COMPUTE,
        row.name(),
        found.address(),
        false,
        row.automatic(),
        (int) children + (current ? 1 : 0),
        Instant.ofEpochMilli(row.createdMillis()),
        file,
        space,
        null,
        row.id(),
        null);
  }

  private static @Nullable UUID idOf(List<SnapshotRow> rows, @Nullable String internalId) {
    return rows.stream()
        .filter(r -> internalId != null && internalId.equals(r.internalId()))
        .findFirst()
        .map(SnapshotRow::id)
        .orElse(null);
  }

  private static List<TreeNode> parentsFirst(List<TreeNode> nodes) {
    List<TreeNode> left = new ArrayList<>(nodes);
    List<TreeNode> ordered = new ArrayList<>();
    while (!left.isEmpty()) {
      List<TreeNode> ready =
          left.stream()
              .filter(n -> left.stream().noneMatch(other -> other.id().equals(n.parent())))
              .toList();
      if (ready.isEmpty() || !left.removeAll(ready)) {
        ordered.addAll(left);
        return ordered;
      }
      ordered.addAll(ready);
    }
    return ordered;
  }

  private static TreeNode onTop(TreeNode node, UUID parent) {
    return new TreeNode(
        node.id(),
        parent,
        true,
        node.role(),
        node.kind(),
        node.name(),
        node.disk(),
        node.youAreHere(),
        node.automatic(),
        node.children(),
        node.created(),
        node.file(),
        node.space(),
        node.written(),
        node.snapshotId(),
        node.recoverable());
  }
}
