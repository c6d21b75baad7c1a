// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.NonFileDisk;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.w3c.dom.Element;

/// Describes the storage devices of a domain that have no path on this host.
final class DiskSources {
  private static final Set<String> PERSISTENT_MEMORY = Set.of("nvdimm", "virtio-pmem");

  private DiskSources() {}

  /// @param devices the `devices` element of a definition
  static List<NonFileDisk> nonFileDisks(Element devices) {
    List<NonFileDisk> found = new ArrayList<>();
    for (Element element : Xml.children(devices, "disk")) {
      DefinedDisk disk = new DefinedDisk(element);
      if (disk.file().isEmpty() && disk.served().isEmpty()) {
        Xml.child(element, "source")
            .flatMap(source -> describe(element.getAttribute("type"), source))
            .ifPresent(
                source -> found.add(new NonFileDisk(disk.device(), source, disk.writable())));
      }
    }
    List<Element> hostDevices = Xml.children(devices, "hostdev");
    for (int i = 0; i < hostDevices.size(); i++) {
      Element device = hostDevices.get(i);
      if (device.getAttribute("type").startsWith("scsi")) {
        found.add(
            new NonFileDisk(
                "hostdev" + i,
                "SCSI passthrough device",
                Xml.child(device, "readonly").isEmpty(),
                false));
      } else if (device.getAttribute("type").equals("pci")) {
        // It may be a storage controller.
        found.add(
            new NonFileDisk("hostdev" + i, "PCI passthrough device" + pci(device), true, false));
      } else if (device.getAttribute("type").equals("usb")) {
        // Most are no disks, so they must not prevent a restore or a snapshot with memory.
        found.add(new NonFileDisk("hostdev" + i, "USB passthrough device", false, false));
      }
    }
    List<Element> shares = Xml.children(devices, "filesystem");
    for (int i = 0; i < shares.size(); i++) {
      Element share = shares.get(i);
      if (!share.getAttribute("type").equals("ram")) {
        boolean writable = Xml.child(share, "readonly").isEmpty();
        found.add(
            new NonFileDisk("filesystem" + i, "shared folder" + path(share), writable, false));
      }
    }
    List<Element> modules = Xml.children(devices, "memory");
    for (int i = 0; i < modules.size(); i++) {
      String model = modules.get(i).getAttribute("model");
      if (PERSISTENT_MEMORY.contains(model)) {
        found.add(new NonFileDisk(model + i, "persistent memory", true, false));
      }
    }
    return found;
  }

  /// The host's address as `lspci` prints it, after a space.
  private static String pci(Element device) {
    return Xml.descendants(device, "source", "address").stream()
        .map(address ->
            " %s:%s:%s.%s"
                .formatted(
                    address.getAttribute("domain"),
                    address.getAttribute("bus"),
                    address.getAttribute("slot"),
                    address.getAttribute("function"))
                .replace("0x", ""))
        .findFirst()
        .orElse("");
  }

  /// The host's directory, or the socket of an external virtiofsd, after a space.
  private static String path(Element share) {
    return Xml.child(share, "source")
        .map(source -> source.getAttribute(source.hasAttribute("dir") ? "dir" : "socket"))
        .filter(path -> !path.isEmpty())
        .map(path -> " " + path)
        .orElse("");
  }

  /// Empty for a drive without a medium.
  private static Optional<String> describe(String type, Element source) {
    return Optional.ofNullable(
        switch (type) {
          case "file" ->
              source.hasAttribute("fdgroup")
                  ? "file descriptor group " + source.getAttribute("fdgroup")
                  : null;
          case "block" -> null;
          case "volume" ->
              source.hasAttribute("volume")
                  ? "libvirt volume "
                      + source.getAttribute("pool")
                      + "/"
                      + source.getAttribute("volume")
                  : null;
          case "network" ->
              source.hasAttribute("protocol") ? "network disk " + network(source) : null;
          case "dir" -> "directory " + source.getAttribute("dir");
          case "nvme" -> "NVMe namespace " + source.getAttribute("namespace");
          case "vhostuser" -> "vhost-user disk " + source.getAttribute("path");
          default -> "disk of type '" + type + "'";
        });
  }

  private static String network(Element source) {
    String host = Xml.child(source, "host").map(each -> each.getAttribute("name")).orElse("");
    return source.getAttribute("protocol")
        + ":"
        + (host.isEmpty() ? "" : "//" + host + "/")
        + source.getAttribute("name");
  }
}
