// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// The devices and settings that a domain has now. Its host trusts them already, so an untrusted
/// definition may have them too.
///
/// @param domain null if there is none
record PresentParts(@Nullable Definition domain) {
  static final PresentParts NONE = new PresentParts(null);

  /// Children of a device that only the guest sees.
  private static final Set<String> GUEST_SIDE = Set.of("address", "alias", "boot", "mac");

  /// Children of an interface that do not decide what it can reach.
  private static final Set<String> CARD =
      Set.of("address", "alias", "boot", "mac", "model", "driver", "rom", "mtu", "acpi", "target");

  private static final Set<String> CONFINEMENT =
      Set.of("seclabel", "launchSecurity", "keywrap", "idmap", "lease", "redirfilter");

  /// True for a device, a setting or a child of `os` that the domain has with the same host side.
  /// The firmware counts only as a whole; see [#hasFirmwareOf].
  boolean has(Element part) {
    if (domain == null || !(part.getParentNode() instanceof Element parent)) {
      return false;
    }
    Element root = part.getOwnerDocument().getDocumentElement();
    String name = part.getTagName();
    if (parent.isSameNode(root)) {
      return !List.of("name", "uuid", "os", "devices", "metadata").contains(name)
          && isAmong(part, List.of(domain.root()), Set.of());
    }
    if (!parent.getParentNode().isSameNode(root)) {
      return false;
    }
    List<Element> own = WithheldItem.named(domain.root(), parent.getTagName());
    return switch (parent.getTagName()) {
      case "devices" -> isAmong(part, own, GUEST_SIDE);
      case "os" -> !Firmware.ELEMENTS.contains(name) && isAmong(part, own, Set.of());
      default -> false;
    };
  }

  private static boolean isAmong(Element part, List<Element> parents, Set<String> ignored) {
    return parents.stream()
        .flatMap(parent -> WithheldItem.named(parent, part.getTagName()).stream())
        .anyMatch(own ->
            DefinitionDiff.values(own, ignored).equals(DefinitionDiff.values(part, ignored)));
  }

  boolean hasFirmwareOf(Element other) {
    return domain != null && firmware(domain.root()).equals(firmware(other));
  }

  private static List<Object> firmware(Element root) {
    return Xml.children(root, "os").stream()
        .<Object>flatMap(os ->
            Stream.concat(
                Stream.of(os.getAttribute("firmware")),
                Firmware.ELEMENTS.stream()
                    .map(name ->
                        Xml.children(os, name).stream()
                            .map(each -> DefinitionDiff.values(each, Set.of()))
                            .toList())))
        .toList();
  }

  /// The allow-list accepts any network of the host, and the absence of any setting. Only an
  /// administrator may undo what an administrator has changed about either.
  ///
  /// @param otherwise a sentence with what the caller can do instead
  void requireNoMoreAccess(Definition next, String otherwise) throws VmException {
    if (domain == null) {
      return;
    }
    List<Map<String, String>> connections =
        cards(domain).stream().map(card -> DefinitionDiff.values(card, CARD)).toList();
    for (Element card : cards(next)) {
      if (!connections.contains(DefinitionDiff.values(card, CARD))) {
        throw needsAdministrator(
            "%s has a connection that the VM no longer has".formatted(DefinitionDiff.label(card)),
            otherwise);
      }
    }
    for (Element part : DefinitionDiff.parts(domain)) {
      if (CONFINEMENT.contains(part.getTagName()) && !new PresentParts(next).has(part)) {
        throw needsAdministrator("the VM's %s is missing".formatted(part.getTagName()), otherwise);
      }
    }
  }

  private static List<Element> cards(Definition definition) {
    return Xml.descendants(definition.root(), "devices", "interface");
  }

  private static VmException needsAdministrator(String reason, String otherwise) {
    return new VmException(
        "in the snapshot, " + reason + ", so its definition requires the role admin",
        "Use a token with that role. " + otherwise);
  }
}
