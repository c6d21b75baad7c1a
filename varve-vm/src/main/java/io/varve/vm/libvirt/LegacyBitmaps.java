// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.ffi.libvirt.LibvirtBackup;
import io.varve.ffi.libvirt.LibvirtException;
import java.util.List;
import java.util.UUID;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// The bitmaps that releases up to 0.3.0 stored in qcow2 images, under two alternating names. They
/// can break the revert of an internal snapshot, so they are removed wherever they are found.
///
/// libvirt refuses to undefine a domain that has checkpoints, so their records exist only during a
/// request.
record LegacyBitmaps(Domain domain, UUID owner) {

  static boolean supports(DefinedDisk disk) {
    return disk.writable() && DomainStorage.format(disk).equals("qcow2");
  }

  List<String> names() {
    String prefix = BackupBitmaps.prefix(owner);
    return List.of(prefix + 0, prefix + 1);
  }

  private static String xml(String name, Definition live, String device) {
    Document document = Xml.empty();
    Element root = document.createElementNS(null, "domaincheckpoint");
    document.appendChild(root);
    Xml.add(root, "name").setTextContent(name);
    Xml.add(root, "creationTime").setTextContent("1");
    Element disks = Xml.add(root, "disks");
    for (DefinedDisk each : live.disks()) {
      Element disk = Xml.add(disks, "disk");
      disk.setAttribute("name", each.device());
      disk.setAttribute("checkpoint", device.equals(each.device()) ? "bitmap" : "no");
      if (device.equals(each.device())) {
        disk.setAttribute("bitmap", name);
      }
    }
    return Xml.text(document);
  }

  /// Deletes libvirt's records, and keeps the bitmaps.
  void forget() throws LibvirtException {
    for (String name : names()) {
      domain.calls().backup().deleteCheckpoint(name, false);
    }
  }

  /// Goes disk by disk, because libvirt removes nothing if one of them lacks the bitmap.
  void remove() throws LibvirtException {
    LibvirtBackup calls = domain.calls().backup();
    Definition live = domain.now();
    for (DefinedDisk disk : live.disks()) {
      for (String name : supports(disk) ? names() : List.<String>of()) {
        calls.redefine(xml(name, live, disk.device()));
        try {
          calls.deleteCheckpoint(name, true);
        } catch (LibvirtException e) {
          calls.deleteCheckpoint(name, false);
          // "bitmap 'NAME' not found in backing chain of 'vda'" has no code, and may be translated.
          String message = String.valueOf(e.getMessage());
          if (!message.contains(name) || !message.contains(disk.device())) {
            throw e;
          }
        }
      }
    }
  }
}
