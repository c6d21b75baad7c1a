// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.w3c.dom.Element;
import org.w3c.dom.Node;

/// Finds [WithheldItem]s in a definition that may have been edited since, and adds them to it.
///
/// An edit wins. An item is no longer missing once the definition has another element in its place,
/// or has lost the device that it was a part of.
///
/// @param domain the root of a definition, which [#add] changes in place
record ItemMerge(Element domain) {
  /// What distinguishes the elements of a name. Those with no key occur once.
  private static final Map<String, List<String>> KEYS =
      Map.ofEntries(
          Map.entry("disk", List.of("target/@dev")),
          Map.entry("interface", List.of("mac/@address")),
          Map.entry("controller", List.of("@type", "@index")),
          Map.entry("graphics", List.of("@type")),
          Map.entry("serial", List.of("target/@port")),
          Map.entry("console", List.of("target/@type", "target/@port")),
          Map.entry("channel", List.of("target/@name")),
          Map.entry("filesystem", List.of("target/@dir")),
          Map.entry("audio", List.of("@id")),
          Map.entry("seclabel", List.of("@model")),
          Map.entry("sysinfo", List.of("@type")),
          Map.entry("emulator", List.of()),
          Map.entry("tpm", List.of()),
          Map.entry("vsock", List.of()));

  /// libvirt adds a default in place of a missing one.
  private static final Set<String> DEFAULTED = Set.of("emulator", "audio");

  /// Children whose values may differ in a device that the user has added.
  private static final Set<String> ASSIGNED = Set.of("address", "alias", "boot", "mac");

  /// Parts whose values depend on the host, so that any one will do.
  private static final Set<String> HOST_SPECIFIC = Set.of("encryption", "hugepages");

  /// libvirt requires these to agree.
  private static final List<String> LISTENER = List.of("@autoport", "@listen", "@socket", "listen");

  /// The items that the definition lacks.
  List<WithheldItem> missing(List<WithheldItem> items) {
    // Two equal items need two devices.
    Set<Element> matched = new HashSet<>();
    List<WithheldItem> missing = new ArrayList<>();
    for (WithheldItem item : items) {
      if (item.isPassword()
          ? lacksPassword(item, missing)
          : item.isWhole() ? !hasWhole(item, matched) : lacksParts(item)) {
        missing.add(item);
      }
    }
    return missing;
  }

  /// @param missing the earlier items, which may include the whole display
  private boolean lacksPassword(WithheldItem item, List<WithheldItem> missing) {
    return inPlaceOf(item)
        .map(display -> !display.hasAttribute("passwd"))
        .orElseGet(() ->
            missing.stream()
                .anyMatch(other ->
                    other.isWhole()
                        && other.name().equals(item.name())
                        && hasSameType(other.element(), item.element())));
  }

  /// True if the definition has the item's element without any difference but a password.
  boolean hasExactly(WithheldItem item) {
    String wanted = item.xml();
    return siblings(item).stream()
        .map(each -> (Element) each.cloneNode(true))
        .anyMatch(own -> {
          own.removeAttribute("passwd");
          return new WithheldItem(item.parent(), own, List.of(), false).xml().equals(wanted);
        });
  }

  private boolean hasWhole(WithheldItem item, Set<Element> matched) {
    boolean replaced =
        !DEFAULTED.contains(item.name()) && !item.name().equals("disk") && !isExtension(item);
    return (replaced && inPlaceOf(item).isPresent())
        || siblings(item).stream()
            .filter(each -> isEquivalent(each, item.element()))
            .anyMatch(matched::add);
  }

  private boolean lacksParts(WithheldItem item) {
    Element own = counterpart(item).orElse(null);
    if (own == null) {
      // libvirt omits an empty setting.
      return item.parent().isEmpty();
    }
    for (String part : item.parts()) {
      List<Node> present = WithheldItem.at(own, part);
      for (Node wanted : WithheldItem.at(item.element(), part)) {
        if (present.stream()
            .noneMatch(
                each -> HOST_SPECIFIC.contains(each.getNodeName()) || includes(each, wanted))) {
          return true;
        }
      }
    }
    return false;
  }

  /// Adds an item that is [#missing].
  ///
  /// @return false if it is not applicable, or another disk has its device
  boolean add(WithheldItem item) {
    if (!item.isApplicable()) {
      return false;
    }
    if (!item.isWhole()) {
      Element own = counterpart(item).orElseGet(() -> Xml.add(parent(item), item.name()));
      boolean listens =
          item.name().equals("graphics")
              && item.parts().stream().anyMatch(part -> part.matches("(?i).*(port|listen|socket)"));
      Stream.concat(item.parts().stream(), listens ? LISTENER.stream() : Stream.of())
          .forEach(part -> copyPart(item.element(), own, part));
      return true;
    }
    Element own = inPlaceOf(item).orElse(null);
    if (own != null && item.name().equals("disk")) {
      return false;
    }
    if (own != null && isExtension(item)) {
      Xml.children(item.element()).forEach(child -> Xml.addCopy(own, child));
      return true;
    }
    if (own != null) {
      own.getParentNode().removeChild(own);
    }
    Element copy = (Element) domain.getOwnerDocument().importNode(item.element(), true);
    if (item.parent().equals(WithheldItem.DEVICES)) {
      Stream.of("address", "boot", "alias")
          .flatMap(name -> Xml.children(copy, name).stream())
          .filter(this::isTaken)
          .forEach(copy::removeChild);
    }
    parent(item).appendChild(copy);
    return true;
  }

  /// libvirt also refuses a device's boot order beside a list of boot devices, which it adds by
  /// default.
  private boolean isTaken(Element place) {
    boolean taken =
        Xml.children(domain, WithheldItem.DEVICES).stream()
            .flatMap(devices -> Xml.children(devices).stream())
            .flatMap(device -> Xml.children(device, place.getLocalName()).stream())
            .anyMatch(other -> includes(other, place) || includes(place, other));
    if (!taken && place.getLocalName().equals("boot")) {
      List<Element> list = Xml.descendants(domain, "os", "boot");
      if (list.size() != 1 || !list.getFirst().getAttribute("dev").equals("hd")) {
        return !list.isEmpty();
      }
      list.getFirst().getParentNode().removeChild(list.getFirst());
    }
    return taken;
  }

  private static void copyPart(Element from, Element to, String path) {
    List<String> steps = List.of(path.split("/", -1));
    List<Node> wanted = WithheldItem.at(from, path);
    Element owner = to;
    for (String step : steps.subList(0, steps.size() - 1)) {
      List<Element> next = WithheldItem.named(owner, step);
      owner = next.isEmpty() ? Xml.add(owner, step) : next.getFirst();
    }
    String last = steps.getLast();
    if (last.startsWith("@")) {
      owner.removeAttribute(last.substring(1));
    } else {
      WithheldItem.named(owner, last).forEach(owner::removeChild);
    }
    for (Node node : wanted) {
      if (node instanceof Element element) {
        Xml.addCopy(owner, element);
      } else {
        owner.setAttribute(node.getNodeName(), node.getNodeValue());
      }
    }
  }

  /// Such as `qemu:commandline`.
  private static boolean isExtension(WithheldItem item) {
    return item.parent().isEmpty() && item.element().getNamespaceURI() != null;
  }

  private Element parent(WithheldItem item) {
    return item.parent().isEmpty()
        ? domain
        : Xml.child(domain, item.parent()).orElseGet(() -> Xml.add(domain, item.parent()));
  }

  private List<Element> siblings(WithheldItem item) {
    return (item.parent().isEmpty() ? List.of(domain) : Xml.children(domain, item.parent()))
        .stream()
            .flatMap(parent -> Xml.children(parent).stream())
            .filter(each -> hasSameName(each, item.element()))
            .toList();
  }

  /// The element that cannot exist beside the item's.
  private Optional<Element> inPlaceOf(WithheldItem item) {
    List<String> paths = KEYS.getOrDefault(item.name(), List.of());
    List<String> key = key(item.element(), paths);
    if (item.parent().equals(WithheldItem.DEVICES)
        && (!KEYS.containsKey(item.name()) || key.contains(""))) {
      return Optional.empty();
    }
    return siblings(item).stream().filter(each -> key(each, paths).equals(key)).findFirst();
  }

  /// The element that the item's parts were left out of.
  private Optional<Element> counterpart(WithheldItem item) {
    Optional<Element> keyed = inPlaceOf(item);
    if (keyed.isPresent() || item.name().equals("disk") || item.name().equals("graphics")) {
      return keyed;
    }
    List<Element> all = siblings(item);
    Optional<Element> address = Xml.child(item.element(), "address");
    return all.stream()
        .filter(each ->
            address.isPresent()
                && Xml.children(each, "address").stream()
                    .anyMatch(own -> includes(own, address.get())))
        .findFirst()
        .or(() ->
            item.parent().equals(WithheldItem.DEVICES) && (all.size() == 1 || address.isEmpty())
                ? all.stream().filter(each -> hasSameType(each, item.element())).findFirst()
                : Optional.empty());
  }

  private static List<String> key(Element element, List<String> paths) {
    return paths.stream()
        .map(path ->
            WithheldItem.at(element, path).stream().map(Node::getNodeValue).findFirst().orElse(""))
        .toList();
  }

  /// A device is identified by its host side, if it has one.
  private static boolean isEquivalent(Element own, Element wanted) {
    if (!hasSameType(own, wanted)) {
      return false;
    }
    List<Element> sources = Xml.children(wanted, "source");
    if (!sources.isEmpty() || wanted.getLocalName().equals("interface")) {
      return includesAll(own, sources);
    }
    Element essence = (Element) wanted.cloneNode(true);
    ASSIGNED.forEach(name -> Xml.remove(essence, name));
    return includes(own, essence);
  }

  private static boolean hasSameType(Element one, Element other) {
    return one.getAttribute("type").equals(other.getAttribute("type"));
  }

  private static boolean hasSameName(Element one, Element other) {
    return one.getLocalName().equals(other.getLocalName())
        && String.valueOf(one.getNamespaceURI()).equals(String.valueOf(other.getNamespaceURI()));
  }

  /// True if `own` has all values and children of `wanted`.
  private static boolean includes(Node own, Node wanted) {
    if (own instanceof Element element && wanted instanceof Element other) {
      return hasSameName(element, other)
          && AllowList.values(element).entrySet().containsAll(AllowList.values(other).entrySet())
          && includesAll(element, Xml.children(other));
    }
    return own.getNodeValue().equals(wanted.getNodeValue());
  }

  private static boolean includesAll(Element own, List<Element> children) {
    List<Element> present = Xml.children(own);
    return children.stream()
        .allMatch(wanted -> present.stream().anyMatch(each -> includes(each, wanted)));
  }
}
