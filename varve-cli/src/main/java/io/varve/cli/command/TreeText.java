// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.Account;
import io.varve.api.disk.LayerSpace;
import io.varve.api.snapshot.DiskTree;
import io.varve.api.snapshot.SnapshotNode;
import io.varve.api.snapshot.TreeRole;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.cli.text.TreeLines;
import io.varve.ops.Enums;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// A disk's snapshots as a tree that ends in "you are here".
final class TreeText {
  private static final int CLONES_NAMED = 4;

  /// What one line shows: a node, or many clones in one.
  private record Item(SnapshotNode first, List<SnapshotNode> all) {
    static Item of(SnapshotNode node) {
      return new Item(node, List.of(node));
    }

    boolean many() {
      return all.size() > 1;
    }
  }

  private final Session session;
  private final boolean allClones;
  private final boolean withAccounts;

  /// @param allClones names each clone, however many there are
  /// @param withAccounts adds the columns EXCLUSIVE and IF DELETED
  TreeText(Session session, boolean allClones, boolean withAccounts) {
    this.session = session;
    this.allClones = allClones;
    this.withAccounts = withAccounts;
  }

  List<String> forPeople(DiskTree tree) {
    Map<UUID, List<SnapshotNode>> children = new HashMap<>();
    List<SnapshotNode> roots = new ArrayList<>();
    Map<UUID, SnapshotNode> byId = new HashMap<>();
    tree.nodes().forEach(node -> byId.put(node.id(), node));
    for (SnapshotNode node : tree.nodes()) {
      if (node.parent() == null || !byId.containsKey(node.parent())) {
        roots.add(node);
      } else {
        children.computeIfAbsent(node.parent(), _ -> new ArrayList<>()).add(node);
      }
    }
    List<Column> columns =
        new ArrayList<>(
            List.of(
                Column.left(tree.disk()),
                Column.left("KIND"),
                Column.left("TAKEN"),
                Column.right("DATA"),
                Column.right("INDEX"),
                Column.right("ON HOST")));
    if (withAccounts) {
      columns.add(Column.right("EXCLUSIVE"));
      columns.add(Column.right("IF DELETED"));
    }
    Table table = new Table(columns.toArray(Column[]::new)).spare("KIND", "INDEX", "ON HOST");
    List<TreeLines.Line<Item>> lines =
        new TreeLines(session.unicode())
            .of(
                roots.stream().map(Item::of).toList(),
                item -> item.many() ? List.of() : below(children.get(item.first().id())));
    Function<Instant, String> time = times(tree);
    for (TreeLines.Line<Item> line : lines) {
      row(table, tree, line, time);
    }
    return session.table(table, "");
  }

  /// Snapshots by time, then the disk itself, then clones by name; many become one line.
  private List<Item> below(@Nullable List<SnapshotNode> nodes) {
    if (nodes == null) {
      return List.of();
    }
    List<Item> items = new ArrayList<>();
    nodes.stream().filter(n -> n.role() != TreeRole.ACTIVE).map(Item::of).forEach(items::add);
    nodes.stream().filter(SnapshotNode::youAreHere).map(Item::of).forEach(items::add);
    List<SnapshotNode> clones =
        nodes.stream()
            .filter(n -> n.role() == TreeRole.ACTIVE && !n.youAreHere())
            .sorted(Comparator.comparing(SnapshotNode::disk))
            .toList();
    if (clones.size() > CLONES_NAMED && !allClones) {
      items.add(new Item(clones.getFirst(), clones));
    } else {
      clones.stream().map(Item::of).forEach(items::add);
    }
    return items;
  }

  private Function<Instant, String> times(DiskTree tree) {
    return Times.ofStates(
        session,
        tree.nodes().stream()
            .filter(node -> node.role() == TreeRole.SNAPSHOT)
            .map(SnapshotNode::created)
            .toList());
  }

  private void row(
      Table table, DiskTree tree, TreeLines.Line<Item> line, Function<Instant, String> time) {
    SnapshotNode node = line.node().first();
    LayerSpace space =
        line.node().all().stream()
            .map(SnapshotNode::space)
            .reduce(LayerSpace.NONE, LayerSpace::plus);
    boolean snapshot = node.role() == TreeRole.SNAPSHOT;
    List<Object> cells =
        new ArrayList<>(
            List.of(
                line.marks() + label(tree, line.node()),
                kind(tree, node),
                snapshot ? time.apply(node.created()) : "",
                session.size(space.dataBytes()),
                session.size(space.indexBytes()),
                session.size(space.allocatedBytes())));
    if (withAccounts) {
      cells.add(onlyHere(line.node()));
      cells.add(ifDeleted(line.node()));
    }
    table.row(cells.toArray());
  }

  private String onlyHere(Item item) {
    long bytes = 0;
    for (SnapshotNode node : item.all()) {
      Account account = node.account();
      if (account == null) {
        return "-";
      }
      bytes += account.exclusiveBytes();
    }
    return session.size(bytes);
  }

  /// Of many clones each gives back its own.
  private String ifDeleted(Item item) {
    long bytes = 0;
    for (SnapshotNode node : item.all()) {
      Account account = node.account();
      Long freed = account == null ? null : account.freedIfDeletedBytes();
      if (freed == null) {
        return "-";
      }
      bytes += freed;
    }
    return session.size(bytes);
  }

  private String label(DiskTree tree, Item item) {
    SnapshotNode node = item.first();
    if (item.many()) {
      return "%d clones: %s to %s"
          .formatted(
              item.all().size(), shortName(node.disk()), shortName(item.all().getLast().disk()));
    }
    return switch (node.role()) {
      case SNAPSHOT ->
          (node.disk().equals(tree.disk()) ? "" : shortName(node.disk())) + "@" + node.name();
      case RETIRED -> "(deleted, still read by %d)".formatted(node.children());
      case DELETED -> "(deleted, recoverable)";
      case ACTIVE ->
          node.youAreHere()
              ? (session.unicode() ? "● " : "* ")
                  + "you are here"
                  + (tree.changedSinceParent() ? "" : " (unchanged)")
              : "clone " + shortName(node.disk());
    };
  }

  /// What is wrong with a node stands there, and the table puts it below the row.
  private String kind(DiskTree tree, SnapshotNode node) {
    if (node.written() != null) {
      return "! " + ChangedSnapshot.words(session, node.written());
    }
    return node.role() == TreeRole.SNAPSHOT && node.kind() != null
        ? Enums.word(node.kind())
        : role(tree, node);
  }

  private static String role(DiskTree tree, SnapshotNode node) {
    String problem = node.youAreHere() ? tree.problem() : null;
    if (problem != null) {
      return "! " + problem;
    }
    return switch (node.role()) {
      case SNAPSHOT -> "";
      case RETIRED -> "retired";
      case DELETED -> "deleted";
      case ACTIVE -> node.youAreHere() ? "active" : "clone";
    };
  }

  /// Clones lie in the pool of what they were cloned from.
  private static String shortName(String address) {
    return address.substring(address.indexOf('/') + 1);
  }

  List<String> forScripts(DiskTree tree) {
    Map<UUID, SnapshotNode> byId = new HashMap<>();
    tree.nodes().forEach(node -> byId.put(node.id(), node));
    Table table =
        new Table(
            Column.left("DISK"),
            Column.left("NAME"),
            Column.left("PARENT"),
            Column.left("KIND"),
            Column.left("ROLE"),
            Column.left("TIME"),
            Column.right("DATA"),
            Column.right("INDEX"),
            Column.right("ON HOST"),
            Column.right("REFERENCED"),
            Column.right("EXCLUSIVE"),
            Column.right("FREED IF DELETED"));
    Function<Instant, String> time = times(tree);
    for (SnapshotNode node : tree.nodes()) {
      SnapshotNode parent = node.parent() == null ? null : byId.get(node.parent());
      // Scripts expect numbers. A deleted snapshot references nothing, and cannot be deleted again.
      Account account =
          node.role() == TreeRole.DELETED
              ? new Account(0, 0, 0, 0, null, 0, 0, 0L)
              : node.account();
      table.row(
          node.disk(),
          node.name() == null ? "-" : node.name(),
          parent == null || parent.name() == null ? "-" : parent.name(),
          node.kind() == null ? "-" : Enums.word(node.kind()),
          node.youAreHere() ? "here" : Enums.word(node.role()),
          time.apply(node.created()),
          session.size(node.space().dataBytes()),
          session.size(node.space().indexBytes()),
          session.size(node.space().allocatedBytes()),
          account == null ? "-" : session.size(account.referencedBytes()),
          account == null ? "-" : session.size(account.exclusiveBytes()),
          SpaceText.orDash(session, account == null ? null : account.freedIfDeletedBytes()));
    }
    return table.forScripts();
  }
}
