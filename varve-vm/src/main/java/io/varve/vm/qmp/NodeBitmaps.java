// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// The dirty bitmaps that backup tools keep on the block nodes of a running QEMU.
final class NodeBitmaps {
  private final Monitor monitor;
  private final Map<String, List<Answer>> byNode = new HashMap<>();

  NodeBitmaps(Monitor monitor) throws VmException {
    this.monitor = monitor;
    for (Answer node : monitor.ask("query-named-block-nodes", "flat", true).parts("return")) {
      if (node.has("dirty-bitmaps")) {
        byNode.put(node.text("node-name"), node.parts("dirty-bitmaps"));
      }
    }
  }

  /// Returns the transaction actions that copy a node's bitmaps to its new overlay. They must
  /// follow the snapshot action, which stops writes to the node until the transaction ends.
  ///
  /// The copy includes the bits, because some tools read only the top node. An inconsistent bitmap
  /// is not copied, which keeps it invalid. A bitmap that records while a backup uses it makes QEMU
  /// refuse the transaction.
  List<Map<String, ?>> copy(String node, String overlay) throws VmException {
    List<Map<String, ?>> actions = new ArrayList<>();
    for (Answer bitmap : named(node)) {
      boolean exported = bitmap.flag("busy") && !bitmap.flag("recording");
      if (exported || (bitmap.has("inconsistent") && bitmap.flag("inconsistent"))) {
        continue;
      }
      String name = bitmap.text("name");
      Map<String, ?> add =
          Json.object(
              "node", overlay,
              "name", name,
              "granularity", bitmap.number("granularity"),
              "persistent", bitmap.flag("persistent"),
              "disabled", !bitmap.flag("recording"));
      List<Map<String, ?>> source = List.of(Json.object("node", node, "name", name));
      Map<String, ?> merge = Json.object("node", overlay, "target", name, "bitmaps", source);
      actions.add(Json.object("type", "block-dirty-bitmap-add", "data", add));
      actions.add(Json.object("type", "block-dirty-bitmap-merge", "data", merge));
    }
    return actions;
  }

  /// Removes the bitmaps of these nodes, all or none. QEMU refuses one that a backup is using.
  void remove(List<String> nodes) throws VmException {
    List<Map<String, ?>> actions = new ArrayList<>();
    for (String node : nodes) {
      for (Answer bitmap : named(node)) {
        Map<String, ?> which = Json.object("node", node, "name", bitmap.text("name"));
        actions.add(Json.object("type", "block-dirty-bitmap-remove", "data", which));
      }
    }
    if (!actions.isEmpty()) {
      monitor.ask("transaction", Json.object("actions", actions));
    }
  }

  /// Bitmaps without a name belong to QEMU's block jobs.
  private List<Answer> named(String node) {
    return byNode.getOrDefault(node, List.of()).stream().filter(each -> each.has("name")).toList();
  }
}
