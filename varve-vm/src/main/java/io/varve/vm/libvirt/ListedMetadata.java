// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// The entries of an untrusted definition's `metadata` that only describe the guest. A program may
/// act on any other entry, for example by installing the guest again.
final class ListedMetadata {
  /// virt-manager and Cockpit choose the defaults of new devices by the operating system's ID.
  private static final String LIBOSINFO = "http://libosinfo.org/xmlns/libvirt/domain/1.0";

  private static final Pattern OS_ID = Pattern.compile("https?://[\\w./+-]{1,200}");
  private static final String LINE = "[^\\p{Cc}\\p{Cf}]{0,500}";

  /// By namespace, the allowed text of each child.
  private static final Map<String, Map<String, String>> FIELDS =
      Map.of(
          "https://github.com/cockpit-project/cockpit-machines",
          Map.of(
              "has_install_phase", "false",
              "install_source_type", LINE,
              "install_source", LINE,
              "os_variant", LINE),
          "https://wiki.gnome.org/Apps/Boxes",
          Map.of(
              "os-state", "installed",
              "os-id", LINE,
              "media-id", LINE,
              "media", LINE,
              "edited", LINE));

  private ListedMetadata() {}

  /// A new element of `document`; empty unless the entry is listed.
  static Optional<Element> copy(Element entry, Document document) {
    String namespace = entry.getNamespaceURI();
    List<Element> parts = Xml.children(entry);
    if (LIBOSINFO.equals(namespace)) {
      String id = parts.size() == 1 ? parts.getFirst().getAttribute("id") : "";
      Element info = document.createElementNS(LIBOSINFO, "libosinfo:libosinfo");
      Element os = document.createElementNS(LIBOSINFO, "libosinfo:os");
      os.setAttribute("id", id);
      info.appendChild(os);
      return Optional.of(info).filter(_ -> OS_ID.matcher(id).matches());
    }
    Map<String, String> fields = namespace == null ? null : FIELDS.get(namespace);
    if (fields == null) {
      return Optional.empty();
    }
    Element copy = document.createElementNS(namespace, entry.getTagName());
    for (Element part : parts) {
      String allowed = fields.get(part.getLocalName());
      String text = part.getTextContent().strip();
      if (allowed == null || !Xml.children(part).isEmpty() || !text.matches(allowed)) {
        return Optional.empty();
      }
      copy.appendChild(document.createElementNS(part.getNamespaceURI(), part.getTagName()))
          .setTextContent(text);
    }
    return Optional.of(copy);
  }
}
