// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.BlockNodes.Device;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/// Makes a VM close images so that Varve can change them. Meanwhile the guest is paused, and its
/// devices have empty placeholders of the same size.
final class LentDisks {
  private static final String EMPTY = "varve-empty";
  private static final int RAN = 512;

  private final Monitor monitor;
  private final DriveSwap drives;

  LentDisks(Monitor monitor) {
    this.monitor = monitor;
    drives = new DriveSwap(monitor);
  }

  void take(List<VmDisk> disks) throws VmException {
    BlockNodes nodes = drives.recover();
    List<Device> devices = new ArrayList<>();
    for (VmDisk disk : disks) {
      devices.add(nodes.require(disk));
    }
    Preconditions.requireReplaceable(monitor, nodes, devices);
    for (Device device : devices) {
      DiskSettings settings = DiskSettings.of(monitor, device);
      // Fails now for a filter that could not be put back.
      settings.filters("", "");
      settings.store(monitor);
    }
    if (Mark.LENT.in(nodes).isEmpty()) {
      Mark.LENT.set(monitor, monitor.isRunning() ? RAN : 0);
    }
    monitor.ask("stop");
    for (int i = 0; i < devices.size(); i++) {
      Device device = devices.get(i);
      BlockNode old = device.stack().getFirst();
      monitor.ask(
          "blockdev-add",
          Json.object(
              "driver",
              "null-co",
              "node-name",
              EMPTY + i,
              "size",
              old.size(),
              "read-zeroes",
              true));
      drives.swap(device.path(), old.name(), EMPTY + i);
    }
    drives.close(nodes, disks.stream().map(VmDisk::file).toList());
  }

  void giveBack(List<NewLayer> disks) throws VmException {
    BlockNodes nodes = drives.recover();
    Optional<BlockNode> mark = Mark.LENT.in(nodes);
    if (mark.isEmpty()) {
      return;
    }
    Map<String, Answer> lent = lent();
    for (NewLayer disk : disks) {
      Answer device = lent.remove(disk.disk().device());
      if (device != null) {
        reopen(nodes, device, disk);
      }
    }
    if (lent.isEmpty()) {
      deleteEmpty();
      GuestReset.run(monitor);
      if (mark.get().size() > 0) {
        monitor.ask("cont");
      }
      Mark.LENT.clear(monitor);
    }
  }

  private void reopen(BlockNodes nodes, Answer device, NewLayer disk) throws VmException {
    // An interrupted attempt may have left the image open.
    drives.close(nodes, List.of(disk.file()));
    String name = disk.disk().device();
    String path = BlockNodes.pathOf(device);
    BlockNode empty = nodes.find(device.text("node-name")).orElseThrow();
    DiskSettings settings =
        DiskSettings.stored(monitor, name, path)
            .orElseGet(() -> DiskSettings.ofPlaceholder(name, path, empty));
    drives.swap(path, empty.name(), new NewNodes(monitor).stack(settings, disk));
  }

  private void deleteEmpty() throws VmException {
    for (BlockNode node : BlockNodes.of(monitor).nodes()) {
      if (node.name().startsWith(EMPTY)) {
        monitor.ask("blockdev-del", "node-name", node.name());
      }
    }
  }

  /// The devices that have a placeholder, by name.
  private Map<String, Answer> lent() throws VmException {
    Map<String, Answer> lent = new HashMap<>();
    for (Answer device : monitor.ask("query-blockstats").parts("return")) {
      if (BlockNodes.isGuestDisk(device) && device.text("node-name").startsWith(EMPTY)) {
        lent.put(BlockNodes.nameOf(device), device);
      }
    }
    return lent;
  }
}
