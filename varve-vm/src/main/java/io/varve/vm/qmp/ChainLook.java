// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.BlockNodes.Device;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Reloads the backing chain of a disk after a merge. The active layer gets a new backing node,
/// below which QEMU opens the files that the headers name now. The old nodes are deleted, which
/// releases the merged files.
final class ChainLook {
  private static final String BASE = "-b";

  private final Monitor monitor;

  ChainLook(Monitor monitor) {
    this.monitor = monitor;
  }

  /// Returns false, with nothing changed, during a migration or if Varve did not open the layer.
  boolean at(VmDisk disk, @Nullable String base) throws VmException {
    if (Preconditions.isMigrating(monitor)) {
      return false;
    }
    ChainNames names = ChainNames.of(monitor);
    if (names.haveOthers()) {
      letGo(monitor, BlockNodes.of(monitor));
      names = ChainNames.of(monitor);
    }
    Device device = ShortLook.orFull(monitor).require(disk);
    BlockNode top = device.top();
    if (!top.isOurs()) {
      return false;
    }
    DiskSettings settings = DiskSettings.of(monitor, device);
    String node = null;
    if (base != null) {
      Path file = disk.file().resolveSibling(base);
      node = freeName(names, top.name() + BASE);
      monitor.ask("blockdev-add", settings.base(node, file));
    }
    try {
      Map<String, @Nullable Object> options = settings.format(top.name());
      options.putAll(Json.object("file", device.fileNode().name(), "backing", node));
      monitor.ask("blockdev-reopen", "options", List.of(options));
    } catch (RefusalException e) {
      if (node != null) {
        monitor.ask("blockdev-del", "node-name", node);
      }
      throw e;
    }
    letGo(monitor, names.beneath(device));
    return true;
  }

  /// At most two exist, because the old one is deleted once the new one is attached.
  private static String freeName(ChainNames names, String first) {
    return names.contain(first) ? first + "2" : first;
  }

  /// Removes nodes of old layers that nothing uses any more.
  ///
  /// @param before the nodes as they were when something used them
  static void letGo(Monitor monitor, BlockNodes before) throws VmException {
    letGo(monitor, oldNodes(before));
  }

  /// Deletes those of these nodes that nothing uses. QEMU removes nameless nodes by itself.
  static void letGo(Monitor monitor, Collection<String> old) throws VmException {
    List<String> left = new ArrayList<>(old);
    left.removeIf(name -> name.startsWith("#"));
    boolean found = true;
    // A node that QEMU refused may have been in use by one that was deleted later.
    while (found) {
      found = false;
      for (String name : List.copyOf(left)) {
        try {
          monitor.ask("blockdev-del", "node-name", name);
          left.remove(name);
          found = true;
        } catch (RefusalException _) {
          // Something uses it.
        }
      }
    }
  }

  /// What Varve has added and put on a base, the bases that it has opened, and what the VM was
  /// started with beneath those. A layer that an operation is about to use has no base yet.
  private static Set<String> oldNodes(BlockNodes nodes) {
    Set<String> names = new LinkedHashSet<>();
    Set<String> beneath = new HashSet<>();
    // The newest come first, and so does a layer before its base.
    for (BlockNode node : nodes.nodes()) {
      boolean ours =
          node.isOurs() && (!node.base().isEmpty() || node.name().matches(".*" + BASE + "2?"));
      if (ours || (beneath.contains(node.file()) && !node.isNameless())) {
        names.add(node.name());
        beneath.add(node.base());
      }
    }
    return names;
  }
}
