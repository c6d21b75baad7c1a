// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import java.util.List;
import java.util.Optional;
import org.w3c.dom.Element;

/// The file-based configuration of served disks, saved in the `metadata` of the domain so that
/// `detach` can restore it. It is written atomically with the change that it undoes.
///
/// ```xml
/// <served:disks xmlns:served="urn:varve:served">
///   <disk export="main/web" type="file"><driver …/><source …/></disk>
/// </served:disks>
/// ```
///
/// @param disk a `disk` element of the domain
record SavedDiskSettings(Element disk) {
  /// libvirt keeps only one metadata element per namespace.
  private static final String NAMESPACE = "urn:varve:served";

  /// @param vhost also saves what only a vhost-user disk cannot have
  void save(String export, boolean vhost) {
    delete(export);
    Element saved = Xml.add(lists().stream().findFirst().orElseGet(this::addList), "disk");
    saved.setAttribute("export", export);
    saved.setAttribute("type", disk.getAttribute("type"));
    for (String name : List.of("driver", "source")) {
      Xml.children(disk, name).forEach(child -> Xml.addCopy(saved, child));
    }
    if (vhost) {
      VhostSettings.save(disk, saved);
    }
    // The file changes with each snapshot.
    for (Element source : Xml.children(saved, "source")) {
      List.of("file", "dev", "pool", "volume", "mode").forEach(source::removeAttribute);
    }
  }

  /// Empty if the disk was added by `attach`, or attached by an earlier version.
  Optional<Element> find(String export) {
    return lists().stream()
        .flatMap(list -> Xml.children(list).stream())
        .filter(saved -> saved.getAttribute("export").equals(export))
        .findFirst();
  }

  void delete(String export) {
    find(export).ifPresent(SavedDiskSettings::removeWithEmptyParents);
  }

  static void removeWithEmptyParents(Element element) {
    Element parent = (Element) element.getParentNode();
    parent.removeChild(element);
    if (Xml.children(parent).isEmpty()) {
      removeWithEmptyParents(parent);
    }
  }

  private List<Element> lists() {
    return Xml.descendants(domain(), "metadata", "disks").stream()
        .filter(list -> NAMESPACE.equals(list.getNamespaceURI()))
        .toList();
  }

  private Element addList() {
    Element list = disk.getOwnerDocument().createElementNS(NAMESPACE, "served:disks");
    Xml.child(domain(), "metadata")
        .orElseGet(() -> Xml.add(domain(), "metadata"))
        .appendChild(list);
    return list;
  }

  private Element domain() {
    return disk.getOwnerDocument().getDocumentElement();
  }
}
