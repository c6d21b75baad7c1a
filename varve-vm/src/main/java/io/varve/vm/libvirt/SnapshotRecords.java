// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtSnapshot;
import java.util.ArrayList;
import java.util.List;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// libvirt's records of snapshots inside images.
///
/// libvirt deletes and loads only what it has a record of, and a domain with records cannot be
/// undefined by `virsh undefine` alone. So Varve has it make one for an order, and deletes that
/// afterwards. The records of others stay as they are.
record SnapshotRecords(Domain domain) {
  private static final String OURS = "made by Varve for an order";
  private static final int WHOLE = LibvirtDomain.XML_MIGRATABLE | LibvirtDomain.XML_SECURE;
  private static final int NEXT = LibvirtDomain.XML_INACTIVE | LibvirtDomain.XML_SECURE;

  /// What is done with a record.
  interface Order {
    void give(LibvirtSnapshot record) throws LibvirtException;
  }

  /// Gives an order about the snapshot of that name, with a record of its own where there is none.
  ///
  /// @param state that the domain was in at the snapshot; with memory unless it was off
  void with(String name, VmState state, Order order) throws LibvirtException {
    if (!find(name, order)) {
      domain.calls().snapshot(text(name, state), LibvirtDomain.SNAPSHOT_REDEFINE);
      if (!find(name, order)) {
        throw new LibvirtException(
            LibvirtException.OPERATION_INVALID,
            "another program deleted libvirt's record of snapshot '%s'; try again".formatted(name));
      }
    }
  }

  /// Applies an action to the record of that name. Returns false if there is none.
  boolean find(String name, Order order) throws LibvirtException {
    boolean found = false;
    for (LibvirtSnapshot each : domain.calls().snapshots()) {
      try (each) {
        if (!found && each.name().equals(name)) {
          found = true;
          order.give(each);
        }
      }
    }
    return found;
  }

  private String text(String name, VmState state) throws LibvirtException {
    Document document = Xml.empty();
    Element root = document.createElementNS(null, "domainsnapshot");
    document.appendChild(root);
    Xml.add(root, "name").setTextContent(name);
    Xml.add(root, "description").setTextContent(OURS);
    Xml.add(root, "state").setTextContent(state == VmState.OFF ? "shutoff" : "running");
    Xml.add(root, "creationTime").setTextContent("1");
    Xml.add(root, "memory").setAttribute("snapshot", state == VmState.OFF ? "no" : "internal");
    Element disks = Xml.add(root, "disks");
    for (DefinedDisk disk : domain.now().disks()) {
      Element own = Xml.add(disks, "disk");
      own.setAttribute("name", disk.device());
      own.setAttribute("snapshot", disk.writable() ? "internal" : "no");
    }
    Definition live = Definition.parse(domain.calls().xml(WHOLE));
    // A revert starts QEMU from this definition, whose backing files may have been merged.
    live.disks().stream()
        .filter(disk -> disk.writable() && disk.driver().getAttribute("type").equals("qcow2"))
        .forEach(disk -> Xml.remove(disk.element(), "backingStore"));
    root.appendChild(document.importNode(live.root(), true));
    if (domain.calls().persistent()) {
      // What the domain is to be from its next start on stays as its user has it.
      Element next = Xml.add(root, "inactiveDomain");
      Element stored = Xml.parse(domain.calls().xml(NEXT)).getDocumentElement();
      next.setAttribute("type", stored.getAttribute("type"));
      Xml.children(stored).forEach(each -> next.appendChild(document.importNode(each, true)));
    }
    return Xml.text(document);
  }

  /// Those that Varve had made.
  private List<LibvirtSnapshot> ours() throws LibvirtException {
    List<LibvirtSnapshot> ours = new ArrayList<>();
    for (LibvirtSnapshot each : domain.calls().snapshots()) {
      Element root = Xml.parse(each.xml()).getDocumentElement();
      if (Xml.child(root, "description")
          .filter(is -> is.getTextContent().equals(OURS))
          .isPresent()) {
        ours.add(each);
      } else {
        each.close();
      }
    }
    return ours;
  }

  /// True if the domain was put back to a snapshot by a record that was made for that.
  boolean loaded() throws LibvirtException {
    boolean loaded = false;
    for (LibvirtSnapshot each : ours()) {
      try (each) {
        loaded |= each.current();
      }
    }
    return loaded;
  }

  /// Deletes those that Varve had made. The snapshots stay.
  void forget() throws LibvirtException {
    for (LibvirtSnapshot each : ours()) {
      try (each) {
        each.delete(LibvirtSnapshot.DELETE_RECORD);
      }
    }
  }
}
