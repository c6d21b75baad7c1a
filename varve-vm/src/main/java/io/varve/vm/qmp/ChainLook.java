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

/// Puts a fresh node of the base under the layer that a VM writes. QEMU opens what lies beneath by
/// itself, as the files' headers name it now, and lets go of the files that it had open before.
final class ChainLook {
  private static final String BASE = "-b";

  private final Monitor monitor;

  ChainLook(Monitor monitor) {
    this.monitor = monitor;
  }

  /// False where the newest layer was opened by others: QEMU would forget their options.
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

  /// There are two at most: the former one goes when the new one is in its place.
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
    // One that was refused may have been used by one that went after it.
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
  /// started with beneath those. A layer that a verb is about to use has no base yet.
  private static Set<String> oldNodes(BlockNodes nodes) {
    Set<String> names = new LinkedHashSet<>();
    Set<String> beneath = new HashSet<>();
    // The newest come first, and so does a layer before its base.
    for (BlockNode node : nodes.nodes()) {
      boolean ours = node.isOurs() && (!node.base().isEmpty() || node.name().matches(".*" + BASE + "2?"));
      if (ours || (beneath.contains(node.file()) && !node.isNameless())) {
        names.add(node.name());
        beneath.add(node.base());
      }
    }
    return names;
  }
}
