// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.model.VmCloneChange.Effect;
import io.varve.ffi.libvirt.LibvirtException;
import java.util.Base64;
import java.util.List;
import java.util.regex.Pattern;
import org.w3c.dom.Element;

/// The [WithheldItem]s of a domain. They are stored in its `metadata`, where they have no effect,
/// and are part of each later snapshot and backup (ADR 75):
///
/// ```xml
/// <withheld:items xmlns:withheld="urn:varve:withheld" autostart="yes">
///   <item parent="devices" parts="@type source" password="yes">BASE64</item>
/// </withheld:items>
/// ```
///
/// The encoding keeps programs that search the definition's text from finding a device there.
///
/// @param domain the root of a definition, which this changes in place
record WithheldRecord(Element domain) {
  private static final String NAMESPACE = "urn:varve:withheld";
  private static final String YES = "yes";
  private static final Pattern STEP = Pattern.compile("@?[A-Za-z_][\\w.:-]*");

  boolean exists() {
    return !records().isEmpty();
  }

  /// The items that the user has not added or replaced since.
  List<WithheldItem> missing() {
    List<Element> entries =
        records().stream().flatMap(record -> Xml.children(record).stream()).toList();
    List<WithheldItem> all =
        entries.size() > Withholding.MAX_ITEMS
            ? List.of(unreadable(records().getFirst()))
            : entries.stream().map(WithheldRecord::read).toList();
    return new ItemMerge(domain).missing(all);
  }

  List<WithheldItem> missingProtections() {
    return missing().stream().filter(item -> item.effect() == Effect.PROTECTION).toList();
  }

  /// True if autostart is to be enabled once no protection is missing.
  boolean defersAutostart() {
    return records().stream().anyMatch(record -> record.getAttribute("autostart").equals(YES));
  }

  /// Replaces the record. Without items, it is removed.
  void write(List<WithheldItem> items, boolean autostart) {
    for (Element record : records()) {
      Element metadata = (Element) record.getParentNode();
      metadata.removeChild(record);
      if (Xml.children(metadata).isEmpty()) {
        domain.removeChild(metadata);
      }
    }
    if (items.isEmpty()) {
      return;
    }
    Element record = domain.getOwnerDocument().createElementNS(NAMESPACE, "withheld:items");
    Xml.child(domain, "metadata").orElseGet(() -> Xml.add(domain, "metadata")).appendChild(record);
    if (autostart) {
      record.setAttribute("autostart", YES);
    }
    for (WithheldItem item : items) {
      Element entry = Xml.add(record, "item");
      entry.setAttribute("parent", item.parent());
      entry.setAttribute("parts", String.join(" ", item.parts()));
      if (item.hadPassword()) {
        entry.setAttribute("password", YES);
      }
      entry.setTextContent(
          Base64.getEncoder().encodeToString(Xml.text(item.element()).getBytes(UTF_8)));
    }
  }

  private List<Element> records() {
    return Xml.children(domain, "metadata").stream()
        .flatMap(metadata -> Xml.children(metadata).stream())
        .filter(each -> NAMESPACE.equals(each.getNamespaceURI()))
        .toList();
  }

  private static WithheldItem read(Element entry) {
    String parent = entry.getAttribute("parent");
    String paths = entry.getAttribute("parts");
    List<String> parts = paths.isEmpty() ? List.of() : List.of(paths.split(" ", -1));
    if (!List.of("", WithheldItem.DEVICES, WithheldItem.METADATA).contains(parent)
        || !parts.stream().allMatch(WithheldRecord::isPath)) {
      return unreadable(entry);
    }
    try {
      String xml = new String(Base64.getDecoder().decode(entry.getTextContent().strip()), UTF_8);
      Element element = Xml.parse(xml).getDocumentElement();
      return parts.isEmpty() || element.getNamespaceURI() == null
          ? new WithheldItem(parent, element, parts, entry.getAttribute("password").equals(YES))
          : unreadable(entry);
    } catch (LibvirtException | IllegalArgumentException _) {
      // It is reported as a missing protection, which it may be.
      return unreadable(entry);
    }
  }

  /// Only its last step may be an attribute or have a prefix.
  private static boolean isPath(String path) {
    List<String> steps = List.of(path.split("/", -1));
    return steps.stream().allMatch(step -> STEP.matcher(step).matches())
        && steps.subList(0, steps.size() - 1).stream()
            .noneMatch(step -> step.contains("@") || step.contains(":"));
  }

  private static WithheldItem unreadable(Element entry) {
    Element wrapper = entry.getOwnerDocument().createElementNS(null, WithheldItem.UNREADABLE);
    Xml.addCopy(wrapper, entry);
    return new WithheldItem("", wrapper, List.of(), false);
  }
}
