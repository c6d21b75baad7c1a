// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// The passwords of VNC, SPICE and RDP displays, which snapshots do not store.
///
/// A comment after the stored XML records whether a display had one. Earlier releases wrote no such
/// comment, so a display without it may have had one. libvirt's QEMU driver allows one display of
/// each type.
final class DisplayPasswords {
  private static final List<String> TYPES = List.of("vnc", "spice", "rdp");
  static final List<String> CREDENTIALS =
      List.of("username", "passwd", "passwdValidTo", "connected");

  private DisplayPasswords() {}

  /// The XML of a domain as a snapshot stores it.
  static String dump(Domain domain, int flags) throws LibvirtException {
    String xml = domain.calls().xml(flags);
    return xml.contains("<graphics")
        ? forStorage(xml, Definition.parse(domain.calls().xml(flags | LibvirtDomain.XML_SECURE)))
        : xml;
  }

  /// Removes the passwords and [closes][DisplayListeners#close] the displays, and adds the
  /// comments.
  ///
  /// @param whole the same definition with its passwords
  static String forStorage(String xml, Definition whole) throws LibvirtException {
    String comments = comments(whole);
    return close(xml, withPassword(comments)::contains) + comments;
  }

  /// The same for a definition whose passwords are unknown, so that each display may have had one.
  static String forStorage(String xml) throws LibvirtException {
    return close(xml, _ -> true);
  }

  private static String close(String xml, Predicate<String> hadPassword) throws LibvirtException {
    if (!xml.contains("<graphics")) {
      return xml;
    }
    Definition definition = Definition.parse(xml);
    StringBuilder listeners = new StringBuilder();
    for (Element display : displays(definition)) {
      // The migratable XML has the passwords even without XML_SECURE.
      display.removeAttribute("passwd");
      listeners.append(
          DisplayListeners.close(display, hadPassword.test(display.getAttribute("type"))));
    }
    return listeners.isEmpty() && !xml.contains(" passwd=")
        ? xml
        : Xml.withSingleQuotes(definition.xml()) + "\n" + listeners;
  }

  /// @param whole a definition with its passwords
  static String comments(Definition whole) {
    return displays(whole).stream()
        .map(
            display -> comment(display.getAttribute("type"), display.hasAttribute("passwd")) + "\n")
        .collect(Collectors.joining());
  }

  private static String comment(String type, boolean password) {
    return "<!-- varve: %spassword for %s -->".formatted(password ? "" : "no ", type);
  }

  static String strip(String xml) {
    for (String type : TYPES) {
      xml = xml.replace(comment(type, false), "").replace(comment(type, true), "");
    }
    return xml;
  }

  /// A stored definition in which the displays of these items count as having had a password, if
  /// they had one before they were withheld.
  static String withPasswordsOf(List<WithheldItem> items, String xml) {
    for (WithheldItem item : items) {
      if (item.hadPassword()) {
        xml = xml.replace(comment(item.element().getAttribute("type"), false), "");
      }
    }
    return xml;
  }

  /// The types of the displays that a stored definition records as having no password.
  static List<String> unprotected(String xml) {
    return recorded(xml, false);
  }

  /// The types of the displays that a stored definition records as having a password.
  static List<String> withPassword(String xml) {
    return recorded(xml, true);
  }

  /// How the user sets a password.
  static String cure(DomainAddress address) {
    return "add passwd='...' to <graphics>, which applies from the VM's next start, with: "
        + address.virsh("edit");
  }

  private static List<String> recorded(String xml, boolean password) {
    String tail = xml.substring(Math.max(0, xml.lastIndexOf("</domain>")));
    return TYPES.stream().filter(type -> tail.contains(comment(type, password))).toList();
  }

  /// Gives each display of `next` the password that it has in the existing domain. If there is none
  /// and it may have had one, it is bound to localhost and reported.
  ///
  /// @param stored the text that `next` was built from
  /// @param existing with its passwords; null for a new domain
  static List<VmCloneChange> restore(
      Definition next, String stored, @Nullable Definition existing, DomainAddress address) {
    List<VmCloneChange> changes = new ArrayList<>();
    for (Element display : displays(next)) {
      String type = display.getAttribute("type");
      Optional.ofNullable(existing).stream()
          .flatMap(domain -> displays(domain).stream())
          .filter(own -> own.getAttribute("type").equals(type) && own.hasAttribute("passwd"))
          .forEach(own -> copyCredentials(own, display));
      if (display.hasAttribute("passwd") || unprotected(stored).contains(type)) {
        continue;
      }
      String detail = "snapshots store no password";
      String fix = "; to set one, ";
      Optional<String> exposure = DisplayListeners.exposure(display);
      if (exposure.isPresent()) {
        DisplayListeners.bindToLocalhost(display);
        detail =
            "listens on %s instead of %s, because %s"
                .formatted(DisplayListeners.LOCALHOST, AllowList.printable(exposure.get()), detail);
        fix = "; to listen there again, change the address and ";
      }
      changes.add(
          new VmCloneChange(
              VmCloneChange.Kind.CHANGED, "graphics " + type, detail + fix + cure(address)));
    }
    return changes;
  }

  private static List<Element> displays(Definition definition) {
    return Xml.descendants(definition.root(), "devices", "graphics").stream()
        .filter(display -> TYPES.contains(display.getAttribute("type")))
        .toList();
  }

  /// The expiry goes with the password, or an expired one would become valid again.
  private static void copyCredentials(Element from, Element to) {
    CREDENTIALS.forEach(to::removeAttribute);
    CREDENTIALS.stream()
        .filter(from::hasAttribute)
        .forEach(name -> to.setAttribute(name, from.getAttribute(name)));
  }
}
