// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.VmException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Attr;
import org.w3c.dom.Element;
import org.w3c.dom.Node;

/// Collects what is left out of a stored definition, as one [WithheldItem] for each device or
/// setting.
final class Withholding {
  /// Together they keep the record far below the size limit of a stored definition.
  static final int MAX_ITEMS = 1000;

  private static final int MAX_CHARACTERS = 1 << 20;

  /// The path of a whole device or setting.
  private static final String WHOLE = "";

  private final Element original;
  private final Predicate<String> hadPassword;

  /// By the device or setting in `original`.
  private final Map<Element, Set<String>> parts = new LinkedHashMap<>();

  private final Map<Element, String> reasons = new LinkedHashMap<>();

  /// Passwords, and the items of an earlier restore that stay as they are.
  private final List<WithheldItem> carried = new ArrayList<>();

  /// @param original this changes the elements that it withholds
  /// @param hadPassword by the type of a display
  Withholding(Element original, Predicate<String> hadPassword) {
    this.original = original;
    this.hadPassword = hadPassword;
  }

  void carry(WithheldItem item) {
    carried.add(item);
  }

  /// Withholds the password of each display of these types. An earlier item stays, because it has
  /// the address that the display had before it was bound to localhost.
  void addPasswords(List<String> types) {
    for (Element display : Xml.descendants(original, WithheldItem.DEVICES, "graphics")) {
      String type = display.getAttribute("type");
      if (types.contains(type)
          && carried.stream()
              .noneMatch(it -> it.isPassword() && it.element().getAttribute("type").equals(type))) {
        carried.add(WithheldItem.passwordOf(display));
      }
    }
  }

  /// Withholds what the allow-list has rejected.
  ///
  /// @return the changes for the parts that a trusted definition would not have either
  List<VmCloneChange> addAll(List<AllowList.Rejected> rejected) throws VmException {
    if (rejected.size() > MAX_ITEMS) {
      throw tooMuch();
    }
    List<VmCloneChange> dropped = new ArrayList<>();
    for (AllowList.Rejected each : rejected) {
      if (isUseless(elementOf(each.node()))) {
        dropped.add(each.change());
      } else {
        add(each.node(), null);
      }
    }
    return dropped;
  }

  private boolean isUseless(Element element) {
    Node parent = element.getParentNode();
    return switch (element.getTagName()) {
      case "devices" -> true;
      // These two belong to the original's files.
      case "auth" -> parent.getNodeName().equals("disk");
      case "source" -> DefinedFiles.emulatedTpms(original).contains(parent);
      default -> String.valueOf(element.getNamespaceURI()).startsWith("urn:varve");
    };
  }

  private static Element elementOf(Node node) {
    return node instanceof Attr attribute ? attribute.getOwnerElement() : (Element) node;
  }

  /// @param node an element or attribute of the stored definition
  /// @param reason null for [WithheldItem#reason]
  void add(Node node, @Nullable String reason) {
    Element unit = elementOf(node);
    String path = node instanceof Attr ? "@" + node.getNodeName() : WHOLE;
    while (!isUnit(unit)) {
      Element parent = (Element) unit.getParentNode();
      boolean single = WithheldItem.named(parent, unit.getTagName()).size() == 1;
      path = unit.getTagName() + (single && !path.isEmpty() ? "/" + path : "");
      unit = parent;
    }
    parts.computeIfAbsent(unit, _ -> new LinkedHashSet<>()).add(path);
    if (reason != null) {
      reasons.put(unit, reason);
    }
  }

  private boolean isUnit(Element element) {
    Node parent = element.getParentNode();
    return parent.isSameNode(original)
        || (parent.getParentNode().isSameNode(original)
            && List.of(WithheldItem.DEVICES, WithheldItem.METADATA).contains(parent.getNodeName()));
  }

  /// Removes the items that a predicate accepts. It sees each item once.
  void release(Predicate<WithheldItem> released) {
    parts.keySet().removeIf(unit -> released.test(item(unit)));
    carried.removeIf(released);
  }

  /// The withheld interfaces, and those with withheld parts.
  List<Element> interfaces() {
    List<Element> all = new ArrayList<>(parts.keySet());
    carried.forEach(item -> all.add(item.element()));
    all.removeIf(each -> !each.getTagName().equals("interface"));
    return all;
  }

  List<WithheldItem> items() {
    List<WithheldItem> items = new ArrayList<>();
    parts.keySet().forEach(unit -> items.add(item(unit)));
    items.addAll(carried);
    return items;
  }

  List<VmCloneChange> changes() {
    List<VmCloneChange> changes = new ArrayList<>();
    for (Element unit : parts.keySet()) {
      WithheldItem item = item(unit);
      changes.add(item.change(Objects.requireNonNullElse(reasons.get(unit), item.reason())));
    }
    carried.forEach(item -> changes.add(item.change(item.reason())));
    return changes;
  }

  void requireBounded() throws VmException {
    if (parts.size() + carried.size() > MAX_ITEMS
        || items().stream().mapToLong(item -> item.xml().length()).sum() > MAX_CHARACTERS) {
      throw tooMuch();
    }
  }

  private static VmException tooMuch() {
    return new VmException(
        "the stored definition has too much that is not known to be safe",
        "Restore with --disks-only, and create the VM yourself.");
  }

  /// Even a user with read-only access to libvirt can read the metadata, so it gets no password.
  private WithheldItem item(Element unit) {
    Set<String> paths = Objects.requireNonNull(parts.get(unit));
    Node parent = unit.getParentNode();
    Element copy = (Element) unit.cloneNode(true);
    boolean display = unit.getTagName().equals("graphics");
    if (display) {
      copy.removeAttribute("passwd");
    }
    if (unit.getTagName().equals("disk") && !paths.contains(WHOLE) && !paths.contains("source")) {
      // They name the files of another host.
      Xml.remove(copy, "backingStore");
    }
    return new WithheldItem(
        parent.isSameNode(original) ? "" : parent.getNodeName(),
        copy,
        paths.contains(WHOLE) ? List.of() : List.copyOf(paths),
        display && hadPassword.test(unit.getAttribute("type")));
  }
}
