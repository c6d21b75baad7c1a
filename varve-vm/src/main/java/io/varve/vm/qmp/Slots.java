// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Where a VM that runs may take a further disk. QEMU tells of no bus whether a device fits there,
/// so it is asked to plug the device into one after the other.
record Slots(Monitor monitor) {
  private static final String VHOST = "vhost-user-blk-pci";
  private static final List<String> DEVICES =
      List.of("/machine/peripheral", "/machine/peripheral-anon");

  /// Gives a node to the guest, as a device of the same name.
  ///
  /// @throws VmException if no bus takes it
  void add(String node) throws VmException {
    Map<String, Object> device = Map.of("driver", "virtio-blk-pci", "id", node, "drive", node);
    try {
      // i440fx has room on its first bus. That of q35 is fixed.
      monitor.ask("device_add", device);
    } catch (RefusalException e) {
      if (!isTaken(device, "virtio-blk-pci", ports())
          && !isTaken(device, "scsi-hd", controllers())) {
        throw new VmException(
            "the VM has no free slot for a disk: " + e.getMessage(),
            "Start it with a controller that supports hot-plugging: -device virtio-scsi-pci.",
            e);
      }
    }
  }

  /// Gives the guest a vhost-user-blk device.
  ///
  /// @throws VmException if no bus takes it
  void addVhost(String id, String chardev) throws VmException {
    Map<String, Object> device = Map.of("driver", VHOST, "id", id, "chardev", chardev);
    try {
      monitor.ask("device_add", device);
    } catch (RefusalException e) {
      if (!isTaken(device, VHOST, ports())) {
        throw new VmException(
            "QEMU cannot add the disk: " + e.getMessage(),
            "Check that its user may open the socket. A q35 machine needs a free pcie-root-port.",
            e);
      }
    }
  }

  private boolean isTaken(Map<String, Object> device, String driver, List<String> buses)
      throws VmException {
    for (String bus : buses) {
      Map<String, Object> there = new HashMap<>(device);
      there.put("driver", driver);
      there.put("bus", bus);
      try {
        monitor.ask("device_add", there);
        return true;
      } catch (RefusalException _) {
        // Another device is there, or the bus is fixed.
      }
    }
    return false;
  }

  /// The buses behind PCI bridges and root ports.
  private List<String> ports() throws VmException {
    List<String> buses = new ArrayList<>();
    for (String folder : DEVICES) {
      for (Answer device : children(folder, "")) {
        for (Answer bus : children(folder + "/" + device.text("name"), "PCI")) {
          buses.add(bus.text("name"));
        }
      }
    }
    return buses;
  }

  private List<String> controllers() throws VmException {
    List<String> buses = new ArrayList<>();
    for (String folder : DEVICES) {
      for (Answer device : children(folder, "virtio-scsi")) {
        String controller = folder + "/" + device.text("name") + "/virtio-backend";
        for (Answer bus : children(controller, "SCSI")) {
          buses.add(bus.text("name"));
        }
      }
    }
    return buses;
  }

  /// What QEMU's tree of objects has beneath one.
  private List<Answer> children(String path, String type) throws VmException {
    List<Answer> children = new ArrayList<>();
    for (Answer child : monitor.ask("qom-list", "path", path).parts("return")) {
      if (child.text("type").startsWith("child<" + type)) {
        children.add(child);
      }
    }
    return children;
  }
}
