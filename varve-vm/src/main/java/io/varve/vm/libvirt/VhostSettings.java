// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Turns a disk of a domain into a vhost-user disk and back. Such a disk bypasses QEMU's block
/// layer, so libvirt rejects all settings that this layer implements.
final class VhostSettings {
  private static final List<String> DRIVER_ATTRIBUTES =
      List.of(
          "cache",
          "error_policy",
          "rerror_policy",
          "io",
          "ioeventfd",
          "event_idx",
          "copy_on_read",
          "discard",
          "discard_no_unref",
          "detect_zeroes",
          "iothread");

  private static final List<String> DRIVER_ELEMENTS = List.of("iothreads", "statistics");

  /// The children of `disk` that are removed, with the consequence.
  private static final Map<String, String> ELEMENTS =
      new TreeMap<>(
          Map.of(
              "iotune", "<iotune> (set limits with varve disk set)",
              "throttlefilters", "<throttlefilters> (set limits with varve disk set)",
              "serial", "<serial>, so its name in the guest's /dev/disk/by-id changes",
              "geometry", "<geometry>",
              "blockio", "<blockio>"));

  /// Removing one of these would change what the guest may do, or what it reads.
  private static final List<String> OBSTACLES =
      List.of("readonly", "shareable", "transient", "encryption");

  private VhostSettings() {}

  /// @param disk null for a new one
  static List<String> losses(@Nullable DefinedDisk disk) {
    if (disk != null && disk.isVhost()) {
      return List.of();
    }
    List<String> losses = new ArrayList<>();
    losses.add("virsh domblkstat and blockresize (Varve has metrics, and resizes online)");
    losses.add("libvirt's snapshots, backups and block jobs");
    losses.add("pausing the guest on I/O errors");
    if (disk != null) {
      List<String> attributes =
          DRIVER_ATTRIBUTES.stream().filter(disk.driver()::hasAttribute).toList();
      if (!attributes.isEmpty()) {
        losses.add("the driver settings " + String.join(", ", attributes));
      }
      ELEMENTS.forEach(
          (name, loss) -> Xml.child(disk.element(), name).ifPresent(_ -> losses.add(loss)));
    }
    return losses;
  }

  /// Copies what [#apply] removes from the disk, apart from its driver and source.
  static void save(Element disk, Element saved) {
    for (String name : ELEMENTS.keySet()) {
      Xml.children(disk, name).forEach(child -> Xml.addCopy(saved, child));
    }
    if (disk.hasAttribute("snapshot")) {
      saved.setAttribute("snapshot", disk.getAttribute("snapshot"));
    }
  }

  /// Also gives the domain shared memory.
  static void apply(DefinedDisk disk, Path socket) throws VmException {
    requirePossible(disk);
    Element element = disk.element();
    new SharedMemory(element.getOwnerDocument().getDocumentElement()).enable();
    element.setAttribute("type", "vhostuser");
    element.setAttribute("snapshot", "no");
    Xml.remove(element, "source");
    Xml.remove(element, "backingStore");
    ELEMENTS.keySet().forEach(name -> Xml.remove(element, name));
    Element driver = disk.driver();
    driver.setAttribute("type", "raw");
    DRIVER_ATTRIBUTES.forEach(driver::removeAttribute);
    DRIVER_ELEMENTS.forEach(name -> Xml.remove(driver, name));
    Xml.remove(driver, "metadata_cache");
    Element source = Xml.add(element, "source");
    source.setAttribute("type", "unix");
    source.setAttribute("path", socket.toString());
    Element reconnect = Xml.add(source, "reconnect");
    reconnect.setAttribute("enabled", "yes");
    reconnect.setAttribute("timeout", "1");
  }

  private static void requirePossible(DefinedDisk disk) throws VmException {
    Element element = disk.element();
    String bus = Xml.child(element, "target").map(each -> each.getAttribute("bus")).orElse("");
    if (!bus.equals("virtio") || !element.getAttribute("device").equals("disk")) {
      throw new VmException(
          "%s is not a virtio disk, and the guest would not find it as a vhost-user disk"
              .formatted(disk.device()),
          "Omit --vhost, or change its bus to virtio with virsh edit.");
    }
    List<String> obstacles =
        new ArrayList<>(
            OBSTACLES.stream()
                .filter(name -> element.getElementsByTagName(name).getLength() > 0)
                .map(name -> "<" + name + ">")
                .toList());
    for (Element blockio : Xml.children(element, "blockio")) {
      if (!Set.of("", "512").contains(blockio.getAttribute("logical_block_size"))) {
        obstacles.add("a logical block size other than 512");
      }
    }
    if (!obstacles.isEmpty()) {
      throw new VmException(
          "%s has %s, which a vhost-user disk cannot have"
              .formatted(disk.device(), String.join(" and ", obstacles)),
          "Omit --vhost to serve it over NBD.");
    }
  }

  /// The inverse of [#apply], apart from the source.
  ///
  /// @param before the saved settings; null if the disk was added as a vhost-user disk
  static void restore(DefinedDisk disk, @Nullable DefinedDisk before) {
    Element element = disk.element();
    Element driver = disk.driver();
    element.removeAttribute("snapshot");
    if (before == null) {
      driver.setAttribute("cache", "none");
      driver.setAttribute("discard", "unmap");
      return;
    }
    if (before.element().hasAttribute("snapshot")) {
      element.setAttribute("snapshot", before.element().getAttribute("snapshot"));
    }
    DRIVER_ATTRIBUTES.stream()
        .filter(before.driver()::hasAttribute)
        .forEach(name -> driver.setAttribute(name, before.driver().getAttribute(name)));
    for (String name : DRIVER_ELEMENTS) {
      Xml.children(before.driver(), name).forEach(child -> Xml.addCopy(driver, child));
    }
    for (String name : ELEMENTS.keySet()) {
      Xml.children(before.element(), name).forEach(child -> Xml.addCopy(element, child));
    }
  }
}
