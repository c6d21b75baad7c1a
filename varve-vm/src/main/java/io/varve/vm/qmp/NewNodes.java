// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Opens new layers in QEMU, and closes them again if the operation fails.
final class NewNodes {
  private static final String FILTERS = "-top";

  private final Monitor monitor;
  private final List<String> added = new ArrayList<>();

  NewNodes(Monitor monitor) {
    this.monitor = monitor;
  }

  /// Opens a layer without a backing file, for `blockdev-snapshot`. Returns its node.
  String overlay(DiskSettings settings, NewLayer layer) throws VmException {
    String name = BlockNode.nameOf(layer.id());
    Map<String, @Nullable Object> options = settings.layer(name, layer.file());
    options.put("backing", null);
    settings.store(monitor);
    add(layer, name, options);
    return name;
  }

  /// Opens a layer with its backing chain and the disk's filters. Returns the node for the device.
  String stack(DiskSettings settings, NewLayer layer) throws VmException {
    String name = BlockNode.nameOf(layer.id());
    Map<String, ?> filters = settings.filters(name + FILTERS, name).orElse(null);
    settings.store(monitor);
    add(layer, name, settings.layer(name, layer.file()));
    if (filters == null) {
      return name;
    }
    add(layer, name + FILTERS, filters);
    return name + FILTERS;
  }

  private void add(NewLayer layer, String name, Map<String, ?> options) throws VmException {
    try {
      monitor.ask("blockdev-add", options);
    } catch (RefusalException e) {
      close(e);
      throw new DeniedFile(monitor, layer.file()).explain(e);
    }
    added.add(name);
  }

  /// Closes the nodes after a failure that left them unused.
  void close(VmException why) {
    for (String name : added.reversed()) {
      try {
        monitor.ask("blockdev-del", "node-name", name);
      } catch (VmException e) {
        why.addSuppressed(e);
      }
    }
    added.clear();
  }

  /// Closes the nodes of a layer that an interrupted operation opened.
  ///
  /// @throws RefusalException if the layer is in use
  static void closeUnused(Monitor monitor, BlockNodes nodes, NewLayer layer) throws VmException {
    String name = BlockNode.nameOf(layer.id());
    for (String node : List.of(name + FILTERS, name)) {
      if (nodes.find(node).isPresent()) {
        monitor.ask("blockdev-del", "node-name", node);
      }
    }
  }
}
