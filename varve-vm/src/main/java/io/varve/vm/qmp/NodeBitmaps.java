// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import io.varve.image.BackingReference;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// The dirty bitmaps that backup tools keep on the block nodes of a running QEMU.
final class NodeBitmaps {
  /// Up to this many backing files, the query delays the guest's I/O by milliseconds.
  private static final int SHORT_CHAIN = 16;

  private final Monitor monitor;
  private final Map<String, List<Answer>> byNode;

  private NodeBitmaps(Monitor monitor, Map<String, List<Answer>> byNode) {
    this.monitor = monitor;
    this.byNode = byNode;
  }

  static NodeBitmaps of(Monitor monitor) throws VmException {
    Map<String, List<Answer>> byNode = new HashMap<>();
    for (Answer node : monitor.ask("query-named-block-nodes", "flat", true).parts("return")) {
      if (node.has("dirty-bitmaps")) {
        byNode.put(node.text("node-name"), node.parts("dirty-bitmaps"));
      }
    }
    return new NodeBitmaps(monitor, byNode);
  }

  /// As [#of], for a snapshot. On a long chain the query stalls the guest for seconds
  /// ([ShortLook]), so it is made only if the image files show that the VM uses bitmaps. QEMU
  /// stores persistent bitmaps when it freezes a layer, so only a VM's first one can be missed.
  /// That one ends with the snapshot, and the next backup is a full one.
  static NodeBitmaps beforeSnapshot(Monitor monitor, List<Path> images) throws VmException {
    boolean query = true;
    for (Answer device : monitor.ask("query-blockstats").parts("return")) {
      query &= device.nodesIn("backing").size() <= SHORT_CHAIN;
    }
    for (Path image : images) {
      query = query || hasStoredBitmaps(image);
    }
    return query ? of(monitor) : new NodeBitmaps(monitor, Map.of());
  }

  /// True if the image or its backing file has bitmaps.
  private static boolean hasStoredBitmaps(Path image) {
    try (Qcow2Layer top = open(image)) {
      BackingReference backing = top.backing().orElse(null);
      if (backing == null || !top.bitmaps().list().isEmpty()) {
        return !top.bitmaps().list().isEmpty();
      }
      try (Qcow2Layer below = open(image.resolveSibling(backing.name()))) {
        return !below.bitmaps().list().isEmpty();
      }
    } catch (IOException _) {
      // In doubt, QEMU is asked.
      return true;
    }
  }

  private static Qcow2Layer open(Path image) throws IOException {
    return Qcow2Layer.open(
        FileStorage.open(image, FileAccess.READ_ONLY, LockMode.FORCE_SHARE),
        Qcow2Options.readOnly());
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
