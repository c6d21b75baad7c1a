// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import org.w3c.dom.Element;

/// Stored definitions have no passwords, so a redefined domain keeps those that it has.
final class DisplayPasswords {
  private DisplayPasswords() {}

  static void keep(LibvirtConnection connection, DomainAddress address, Definition next)
      throws LibvirtException {
    try (LibvirtDomain domain = LibvirtLink.lookUp(connection, address)) {
      Definition now =
          Definition.parse(domain.xml(LibvirtDomain.XML_INACTIVE | LibvirtDomain.XML_SECURE));
      for (Element old : Xml.descendants(now.root(), "devices", "graphics")) {
        for (Element display : Xml.descendants(next.root(), "devices", "graphics")) {
          if (old.hasAttribute("passwd")
              && display.getAttribute("type").equals(old.getAttribute("type"))) {
            display.setAttribute("passwd", old.getAttribute("passwd"));
          }
        }
      }
    } catch (LibvirtException e) {
      if (e.code() != LibvirtException.NO_DOMAIN) {
        throw e;
      }
    }
  }
}
