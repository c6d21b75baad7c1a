// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.BlockNodes.Device;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;

/// Checks that run before a VM is changed. Each stands for a case in which QEMU would crash or
/// exit, or would carry out the change and still keep the old layer open for writing.
final class Preconditions {
  static final String REVERT_OFFLINE = "Shut the VM down, then revert it without --restart.";

  /// Filters that work as before when the image below them gets an overlay.
  private static final Set<String> TRANSPARENT =
      Set.of("throttle", "copy-on-read", "raw", "luks", "compress", "blkdebug", "blklogwrites");

  private Preconditions() {}

  /// True while the VM migrates, and afterwards, when QEMU has released its images.
  static boolean isMigrating(Monitor monitor) throws VmException {
    String state = monitor.ask("query-status").part("return").textOrNone("status");
    return state.endsWith("migrate")
        || Migration.isUnderWay(monitor.ask("query-migrate").part("return"));
  }

  static void requireNoMigration(Monitor monitor) throws VmException {
    if (isMigrating(monitor)) {
      throw new VmException(
          "the VM is being migrated, or has been migrated away",
          "Wait until the migration has finished, or cancel it and resume the VM.");
    }
  }

  static void requireQcow2(Device device) throws VmException {
    if (!device.top().driver().equals("qcow2")) {
      throw new VmException(
          "the VM has opened disk %s as '%s', not as a qcow2 image"
              .formatted(device.disk().device(), device.top().driver()),
          "Start the VM with format=qcow2 for that disk.");
    }
  }

  /// Requires that QEMU releases the current layer when the disk gets an overlay.
  static void requireSwitchable(Monitor monitor, BlockNodes nodes, Device device)
      throws VmException {
    String name = device.disk().device();
    for (BlockNode filter : device.filters()) {
      if (!TRANSPARENT.contains(filter.driver())) {
        throw new VmException(
            "disk %s is below a '%s' node, which does not allow a new layer"
                .formatted(name, filter.driver()),
            "Wait until the VM's block jobs have finished, or shut the VM down first.");
      }
    }
    requireOneDevice(nodes, device);
    requireNoExport(monitor, device, List.of(device.fileNode()));
    // QEMU opens the file again by its name in order to make it read-only.
    String file = device.fileNode().file();
    if (!Path.of(file).isAbsolute()
        && !monitor.process().orElseThrow().reaches(file, device.disk().file())) {
      throw new VmException(
          "disk %s has the relative path '%s', which QEMU cannot open again after -daemonize"
              .formatted(name, file),
          "Shut the VM down first, or start it with an absolute path.");
    }
  }

  /// Requires that these devices can get other images, and that the guest can be reset.
  static void requireReplaceable(Monitor monitor, BlockNodes nodes, List<Device> devices)
      throws VmException {
    requireNoMigration(monitor);
    if (!devices.isEmpty()) {
      GuestReset.requirePossible(monitor);
    }
    requireNoBlockJob(monitor);
    ChainNames names = ChainNames.of(monitor);
    for (Device device : devices) {
      String name = device.disk().device();
      requireQcow2(device);
      if (device.isOnFlashDevice()) {
        throw new VmException(
            "disk %s is flash memory, which QEMU reads only when it starts".formatted(name),
            REVERT_OFFLINE);
      }
      requireOneDevice(nodes, device);
      requireNoExport(monitor, device, device.stack());
      List<String> users = names.otherUsers(device);
      if (!users.isEmpty()) {
        throw new VmException(
            "disk %s is also used by '%s' in QEMU".formatted(name, users.getFirst()),
            REVERT_OFFLINE);
      }
    }
  }

  static void requireNoBlockJob(Monitor monitor) throws VmException {
    for (Answer job : monitor.ask("query-block-jobs").parts("return")) {
      if (!job.text("status").equals("concluded")) {
        throw new VmException(
            "the VM has an active block job, '%s' (%s)"
                .formatted(job.text("device"), job.text("type")),
            "Wait until it has finished, or cancel it.");
      }
    }
  }

  private static void requireOneDevice(BlockNodes nodes, Device device) throws VmException {
    for (Device other : nodes.devices()) {
      if (!other.equals(device) && BlockNodes.isSame(other.disk().file(), device.disk().file())) {
        throw new VmException(
            "disks %s and %s of the VM are the same image"
                .formatted(device.disk().device(), other.disk().device()),
            "Shut the VM down first.");
      }
    }
  }

  private static void requireNoExport(Monitor monitor, Device device, List<BlockNode> nodes)
      throws VmException {
    for (Answer export : monitor.ask("query-block-exports").parts("return")) {
      String node = export.text("node-name");
      if (nodes.stream().anyMatch(each -> each.name().equals(node))) {
        throw new VmException(
            "QEMU exports disk %s as '%s'".formatted(device.disk().device(), export.text("id")),
            "Remove the export first, with the QMP command block-export-del.");
      }
    }
  }
}
