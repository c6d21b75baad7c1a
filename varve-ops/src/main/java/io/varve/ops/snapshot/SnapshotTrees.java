// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.snapshot.DiskTree;
import io.varve.api.snapshot.DiskTreeList;
import io.varve.api.snapshot.Hold;
import io.varve.api.snapshot.KindOfSnapshot;
import io.varve.api.snapshot.ListSnapshotTrees;
import io.varve.api.snapshot.ListSnapshots;
import io.varve.api.snapshot.Recoverable;
import io.varve.api.snapshot.Remark;
import io.varve.api.snapshot.SnapshotNode;
import io.varve.api.snapshot.TreeRole;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotTree;
import io.varve.engine.model.TreeNode;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.Glob;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.Page;
import io.varve.ops.disk.Accounts;
import io.varve.ops.disk.DiskQueries;
import io.varve.ops.disk.DiskResults;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Builds the snapshot trees of one request.
final class SnapshotTrees {
  private final Varve varve;
  private final boolean withAccounts;
  private final Accounts accounts;
  private final Map<String, SnapshotLabels> labels = new HashMap<>();

  private SnapshotTrees(OperationContext context, boolean withAccounts) {
    this.varve = context.varve();
    this.withAccounts = withAccounts;
    this.accounts = new Accounts(context);
  }

  static DiskTreeList ofDisk(ListSnapshots request, OperationContext context) {
    SnapshotTree tree =
        context.varve().snapshots().tree(Addresses.disk(request.pool(), request.disk()), true);
    NameFilter filter = new NameFilter(request.name());
    List<TreeNode> nodes =
        tree.nodes().stream()
            .filter(node ->
                request.name() == null || (!node.name().isEmpty() && filter.matches(node.name())))
            .toList();
    Page<TreeNode> page = Page.of(nodes, request.limit(), request.offset());
    return new DiskTreeList(
        List.of(new SnapshotTrees(context, !request.noSpace()).tree(tree, page.items())),
        page.total());
  }

  static DiskTreeList ofDisks(ListSnapshotTrees request, OperationContext context) {
    Page<DiskAddress> page =
        Page.of(disks(context.varve(), request.match()), request.limit(), request.offset());
    SnapshotTrees trees = new SnapshotTrees(context, !request.noSpace());
    return new DiskTreeList(
        page.items().stream()
            .map(disk -> context.varve().snapshots().tree(disk, true))
            .map(tree -> trees.tree(tree, tree.nodes()))
            .toList(),
        page.total());
  }

  /// A plain name is that of a disk, or else that of a pool.
  private static List<DiskAddress> disks(Varve varve, @Nullable String match) {
    if (match != null && !Glob.isOne(match)) {
      try {
        return List.of(Internals.of(varve).diskHost().find(DiskAddress.parseDisk(match)).address());
      } catch (VarveException e) {
        if (!DiskQueries.isPool(varve, match)) {
          throw e;
        }
      }
    }
    return DiskQueries.matching(varve, null, match).stream()
        .filter(disk -> disk.snapshots() > 0)
        .map(DiskResults::address)
        .toList();
  }

  private DiskTree tree(SnapshotTree tree, List<TreeNode> nodes) {
    DiskView disk = tree.disk();
    if (withAccounts) {
      accounts.addFamily(DiskResults.address(disk));
    }
    return new DiskTree(
        disk.address(),
        tree.changedSince(),
        disk.problem(),
        nodes.stream().map(this::node).toList());
  }

  private SnapshotNode node(TreeNode node) {
    String address = node.name().isEmpty() ? node.disk() : node.disk() + "@" + node.name();
    UUID id = node.snapshotId();
    Remark remark = null;
    Hold hold = null;
    if (node.role() == NodeRole.SNAPSHOT && id != null && !node.disk().isEmpty()) {
      SnapshotLabels ofDisk =
          labels.computeIfAbsent(node.disk(), disk -> new SnapshotLabels(varve, disk));
      remark = ofDisk.remark(id);
      hold = ofDisk.hold(address);
    }
    SnapshotKind kind = node.kind();
    TreeNode.Recoverable recoverable = node.recoverable();
    boolean deleted = node.role() == NodeRole.RETIRED || node.role() == NodeRole.DELETED;
    return new SnapshotNode(
        node.id(),
        id,
        node.parent(),
        node.parentKnown(),
        Enums.convert(node.role(), TreeRole.class),
        kind == null ? null : Enums.convert(kind, KindOfSnapshot.class),
        node.name().isEmpty() ? null : node.name(),
        node.disk(),
        node.youAreHere(),
        node.automatic(),
        node.children(),
        node.created(),
        node.file().toString(),
        node.written(),
        DiskResults.space(node.space()),
        deleted ? null : accounts.get(address),
        remark,
        hold,
        recoverable == null ? null : new Recoverable(recoverable.name(), recoverable.until()));
  }
}
