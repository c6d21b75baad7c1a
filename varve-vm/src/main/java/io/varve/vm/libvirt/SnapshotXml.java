// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.NewLayer;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// Builds `domainsnapshot` requests.
///
/// An external snapshot names every disk of the domain, because libvirt creates its own overlays
/// for disks that are missing.
final class SnapshotXml {
  private SnapshotXml() {}

  static String of(Definition domain, List<NewLayer> layers, @Nullable Path memory) {
    return of(domain, layers, memory, false);
  }

  /// @param domain the live definition
  /// @param memory where its memory goes, null for none
  /// @param stayPaused marks the served disks as `manual`, so that libvirt leaves the guest paused
  static String of(
      Definition domain, List<NewLayer> layers, @Nullable Path memory, boolean stayPaused) {
    Document document = Xml.empty();
    Element root = document.createElementNS(null, "domainsnapshot");
    document.appendChild(root);
    Element keeps = Xml.add(root, "memory");
    keeps.setAttribute("snapshot", memory == null ? "no" : "external");
    if (memory != null) {
      keeps.setAttribute("file", memory.toString());
    }
    Element disks = Xml.add(root, "disks");
    for (DefinedDisk disk : domain.disks()) {
      Element order = Xml.add(disks, "disk");
      order.setAttribute("name", disk.device());
      Optional<NewLayer> layer =
          layers.stream().filter(each -> each.disk().device().equals(disk.device())).findFirst();
      String other = stayPaused && disk.served().isPresent() ? "manual" : "no";
      order.setAttribute("snapshot", layer.isPresent() ? "external" : other);
      layer.ifPresent(to -> switchTo(order, disk, to.file()));
    }
    return Xml.text(document);
  }

  /// An internal snapshot of all writable disks, with memory.
  static String inside(String name) {
    Document document = Xml.empty();
    Element root = document.createElementNS(null, "domainsnapshot");
    document.appendChild(root);
    Xml.add(root, "name").setTextContent(name);
    Xml.add(root, "memory").setAttribute("snapshot", "internal");
    return Xml.text(document);
  }

  /// Describes `layer` as the next file of a disk, for a snapshot or a block copy.
  static void switchTo(Element order, DefinedDisk disk, Path layer) {
    order.setAttribute("type", "file");
    Element driver = Xml.add(order, "driver");
    driver.setAttribute("type", "qcow2");
    Element source = Xml.add(order, "source");
    source.setAttribute("file", layer.toString());
    // libvirt stores these two settings per file and does not pass them on to the overlay.
    Xml.descendants(disk.element(), "driver", "metadata_cache")
        .forEach(cache -> Xml.addCopy(driver, cache));
    Xml.descendants(disk.element(), "source", "seclabel").stream()
        // Not a setting: libvirt adds it when a file system does not support labels.
        .filter(label -> !label.hasAttribute("labelskip"))
        .forEach(label -> Xml.addCopy(source, label));
  }
}
