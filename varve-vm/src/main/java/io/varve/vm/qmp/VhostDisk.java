// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.GuestDevices.Entry;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/// A vhost-user-blk device on a socket of Varve's server. No block query lists it, so it is found
/// by its character device.
record VhostDisk(ServedDisk disk, Entry device, String chardev) {
  private static final Pattern PCI_DISK = Pattern.compile("(virtio|vhost-user)-blk-pci.*");

  static List<VhostDisk> all(Monitor monitor) throws VmException {
    List<VhostDisk> disks = new ArrayList<>();
    for (Entry device : GuestDevices.of(monitor)) {
      of(monitor, device).ifPresent(disks::add);
    }
    return disks;
  }

  /// Empty for any other device.
  static Optional<VhostDisk> of(Monitor monitor, Entry device) throws VmException {
    if (!device.type().startsWith("vhost-user-blk")) {
      return Optional.empty();
    }
    String chardev = device.property(monitor, "chardev").textOrNone("return");
    // query-chardev reports no path for a client socket.
    String path =
        monitor
            .ask("qom-get", "path", "/chardevs/" + chardev, "property", "addr")
            .part("return")
            .textOrNone("path");
    return path.isEmpty()
        ? Optional.empty()
        : ServedDisk.ofVhost(device.name(), monitor.socketAt(path))
            .map(disk -> new VhostDisk(disk, device, chardev));
  }

  static Optional<VhostDisk> find(Monitor monitor, GivenDisk given) throws VmException {
    return all(monitor).stream()
        .filter(each -> each.disk.name().equals(given.name()))
        .filter(each -> BlockNodes.isSame(each.disk.nbdSocket(), given.nbdSocket()))
        .findFirst();
  }

  /// True if all memory back ends of the VM are shared.
  static boolean sharesMemory(Monitor monitor) throws VmException {
    List<Answer> backEnds = monitor.ask("query-memdev").parts("return");
    for (Answer backEnd : backEnds) {
      if (!backEnd.flag("share")) {
        return false;
      }
    }
    return !backEnds.isEmpty();
  }

  /// Hot-plugs a disk.
  static void add(Monitor monitor, String id, Path socket) throws VmException {
    if (!sharesMemory(monitor)) {
      throw new VmException(
          "the VM was started without shared memory, which a vhost-user disk needs",
          "Omit --vhost. Or shut the VM down, and start it with the options that 'varve attach"
              + " DISK --vhost' prints.");
    }
    String chardev = id + "-socket";
    removeUnused(monitor, chardev);
    Map<String, ?> address =
        Json.object("type", "unix", "data", Json.object("path", socket.toString()));
    Map<String, ?> options =
        monitor.isAtLeast(9, 2)
            ? Json.object("addr", address, "server", false, "reconnect-ms", 200)
            : Json.object("addr", address, "server", false, "reconnect", 1);
    monitor.ask(
        "chardev-add", "id", chardev, "backend", Json.object("type", "socket", "data", options));
    try {
      new Slots(monitor).addVhost(id, chardev);
    } catch (NoAnswerException e) {
      throw e;
    } catch (VmException e) {
      removeUnused(monitor, chardev);
      throw e;
    }
  }

  static boolean removeUnused(Monitor monitor, String chardev) throws VmException {
    try {
      monitor.ask("chardev-remove", "id", chardev);
      return true;
    } catch (RefusalException _) {
      // There is none, or a device uses it.
      return false;
    }
  }

  /// True if the guest booted with it, and no virtio disk has a lower PCI address.
  boolean isFirst(Monitor monitor) throws VmException {
    if (device.property(monitor, "hotplugged").flag("return")) {
      return false;
    }
    for (Entry other : GuestDevices.of(monitor)) {
      if (PCI_DISK.matcher(other.type()).matches()
          && PCI_DISK.matcher(device.type()).matches()
          && address(monitor, other) < address(monitor, device)) {
        return false;
      }
    }
    return true;
  }

  private static long address(Monitor monitor, Entry device) throws VmException {
    return device.property(monitor, "addr").number("return");
  }
}
