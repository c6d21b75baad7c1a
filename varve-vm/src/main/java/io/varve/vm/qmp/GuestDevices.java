// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.VmException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/// The devices that were added to a VM with `-device` or `device_add`.
final class GuestDevices {
  /// Storage that bypasses QEMU's block layer, so that no block query lists it.
  private static final Pattern STORAGE =
      Pattern.compile("(vhost-user-blk|vhost-user-scsi|vhost-scsi|virtio-pmem|nvdimm).*");

  /// @param path in QOM
  /// @param type such as `virtio-blk-pci`
  record Entry(String path, String type) {
    String name() {
      return BlockNodes.shortened(path);
    }

    Answer property(Monitor monitor, String name) throws VmException {
      return monitor.ask("qom-get", "path", path, "property", name);
    }
  }

  private GuestDevices() {}

  static List<Entry> of(Monitor monitor) throws VmException {
    List<Entry> devices = new ArrayList<>();
    for (String folder : List.of("/machine/peripheral", "/machine/peripheral-anon")) {
      for (Answer object : monitor.ask("qom-list", "path", folder).parts("return")) {
        String type = object.text("type");
        if (type.startsWith("child<")) {
          devices.add(
              new Entry(folder + "/" + object.text("name"), type.substring(6, type.length() - 1)));
        }
      }
    }
    return devices;
  }

  static List<NonFileDisk> storage(Monitor monitor) throws VmException {
    List<NonFileDisk> disks = new ArrayList<>();
    for (Entry device : of(monitor)) {
      if (STORAGE.matcher(device.type).matches() && VhostDisk.of(monitor, device).isEmpty()) {
        boolean drive = device.type.startsWith("vhost-user-blk");
        disks.add(new NonFileDisk(device.name(), device.type + " device", true, drive));
      }
    }
    return disks;
  }

  /// True if another process writes to the guest's memory.
  static boolean hasVhostUser(Monitor monitor) throws VmException {
    return of(monitor).stream().anyMatch(device -> device.type.startsWith("vhost-user-"));
  }

  /// The names of the devices that are not on the command line.
  static List<String> hotPlugged(Monitor monitor) throws VmException {
    List<String> names = new ArrayList<>();
    for (Entry device : of(monitor)) {
      if (device.property(monitor, "hotplugged").flag("return")) {
        names.add(device.name());
      }
    }
    return names;
  }
}
