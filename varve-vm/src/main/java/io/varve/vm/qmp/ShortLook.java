// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.BlockNodes.Device;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Lists a VM's disks without `query-named-block-nodes`. For that command QEMU builds the name of
/// each layer from the names of all layers below it, and the guest's I/O waits meanwhile: one
/// second for a disk of 66 layers.
///
/// This works if each disk has a layer that Varve opened, whose file is among the process's open
/// files, or is raw flash on the command line.
final class ShortLook {
  private final QemuProcess process;
  private final List<BlockNode> nodes = new ArrayList<>();
  private final List<Device> devices = new ArrayList<>();

  private ShortLook(QemuProcess process) {
    this.process = process;
  }

  /// The disks, with at least the nodes of their stacks.
  static BlockNodes orFull(Monitor monitor) throws VmException {
    BlockNodes found = of(monitor);
    return found == null ? BlockNodes.of(monitor) : found;
  }

  /// The disks with only the nodes of their stacks, or null if the full query is needed.
  static @Nullable BlockNodes of(Monitor monitor) throws VmException {
    QemuProcess process = monitor.process().orElse(null);
    if (process == null) {
      return null;
    }
    ShortLook found = new ShortLook(process);
    for (Answer device : monitor.ask("query-blockstats").parts("return")) {
      if (BlockNodes.isGuestDisk(device) && !found.addLayer(device) && !found.addFlash(device)) {
        return null;
      }
    }
    return new BlockNodes(found.nodes, found.devices, List.of(), List.of());
  }

  private boolean addLayer(Answer device) throws VmException {
    List<String> stack = BlockNodes.stackOf(device);
    String name = stack.getFirst();
    if (!name.startsWith(BlockNode.OURS) || !stack.equals(List.of(name, name + BlockNode.FILE))) {
      return false;
    }
    Path file = process.openLayer(name.substring(BlockNode.OURS.length()));
    if (file != null) {
      add(device, file, true, List.of(node(name, "qcow2", file), node(stack.get(1), "file", file)));
    }
    return file != null;
  }

  private boolean addFlash(Answer device) throws VmException {
    QemuProcess.Flash flash = process.flash(device.text("qdev"));
    if (flash != null) {
      BlockNode raw = node(device.text("node-name"), "raw", flash.file());
      add(device, flash.file(), flash.writable(), List.of(raw));
    }
    return flash != null;
  }

  private void add(Answer device, Path file, boolean writable, List<BlockNode> stack)
      throws VmException {
    nodes.addAll(stack);
    VmDisk disk = new VmDisk(BlockNodes.nameOf(device), file, writable);
    devices.add(new Device(disk, BlockNodes.pathOf(device), stack));
  }

  private static BlockNode node(String name, String driver, Path file) {
    return new BlockNode(name, driver, file.toString(), "", 0, Map.of());
  }
}
