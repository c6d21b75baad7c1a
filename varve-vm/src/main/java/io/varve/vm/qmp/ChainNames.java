// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.BlockNodes.Device;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/// The shape of the block graph, by node names only. Listing file names would delay the guest's I/O
/// ([ShortLook]).
final class ChainNames {
  /// A node or a block backend.
  ///
  /// @param stack the node and those that store its data, down to the file
  /// @param below for a backend, the nodes below its filters and of its backing chain
  private record Tree(List<String> stack, List<String> below) {
    static Tree of(Answer statistics) throws VmException {
      return new Tree(BlockNodes.stackOf(statistics), statistics.nodesIn("backing"));
    }

    boolean contains(String node) {
      return stack.contains(node) || below.contains(node);
    }
  }

  private final Map<String, Tree> nodes = new LinkedHashMap<>();

  /// By the path of the device, or by the id of a drive that has none.
  private final Map<String, Tree> backends = new HashMap<>();

  private ChainNames() {}

  static ChainNames of(Monitor monitor) throws VmException {
    ChainNames names = new ChainNames();
    for (Answer node : monitor.ask("query-blockstats", "query-nodes", true).parts("return")) {
      names.nodes.put(node.textOrNone("node-name"), Tree.of(node));
    }
    for (Answer backend : monitor.ask("query-blockstats").parts("return")) {
      String name = backend.has("qdev") ? BlockNodes.pathOf(backend) : backend.textOrNone("device");
      names.backends.put(name, Tree.of(backend));
    }
    return names;
  }

  /// True if one of Varve's nodes belongs to no disk: an interrupted operation left it, or another
  /// one is about to use it.
  boolean haveOthers() {
    Set<String> used = new HashSet<>();
    for (Tree backend : backends.values()) {
      used.addAll(backend.stack);
      used.addAll(backend.below);
    }
    return nodes.keySet().stream()
        .anyMatch(name -> name.startsWith(BlockNode.OURS) && !used.contains(name));
  }

  boolean contain(String name) {
    return nodes.containsKey(name);
  }

  /// The nodes of a disk's backing chain.
  List<String> beneath(Device device) {
    Tree backend = backends.get(device.path());
    List<String> names = new ArrayList<>(backend == null ? List.of() : backend.below);
    device.stack().forEach(node -> names.remove(node.name()));
    return names;
  }

  /// The nodes that store their data in these file nodes.
  Set<String> around(List<String> files) {
    Set<String> names = new LinkedHashSet<>();
    for (Tree node : nodes.values()) {
      if (files.contains(node.stack.getLast())) {
        names.addAll(node.stack);
      }
    }
    return names;
  }

  /// The nodes and drives that use a disk's image, apart from its own device and filters.
  List<String> otherUsers(Device device) {
    List<String> users = new ArrayList<>();
    for (Map<String, Tree> trees : List.of(nodes, backends)) {
      trees.forEach((name, tree) -> {
        if (tree.contains(device.fileNode().name())) {
          users.add(name);
        }
      });
    }
    users.remove(device.path());
    device.stack().forEach(node -> users.remove(node.name()));
    return users;
  }
}
