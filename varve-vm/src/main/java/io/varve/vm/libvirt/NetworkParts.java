// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.Comparison.Difference;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.w3c.dom.Element;
import org.w3c.dom.NamedNodeMap;
import org.w3c.dom.Node;

/// Finds the elements and attributes of a stored network that a network of the same kind lacks. The
/// [FixedHost]s are not its subject.
final class NetworkParts {
  /// What libvirt generates, what only describes, and the fixed hosts.
  private static final Set<String> IGNORED =
      Set.of("name", "uuid", "mac", "title", "description", "metadata", "host");

  /// The attributes that libvirt generates, or that make up the kind of a network.
  private static final Map<String, Set<String>> IGNORED_ATTRIBUTES =
      Map.of(
          "bridge", Set.of("name"),
          "forward", Set.of("mode"),
          "ip", Set.of("family", "netmask", "prefix"),
          "network", Set.of("connections"));

  /// The elements of which a parent may have several that do not contradict each other.
  private static final Set<String> LISTS =
      Set.of("route", "option", "forwarder", "txt", "srv", "interface");

  private final boolean adds;
  private final String edit;
  private final List<Difference> differences = new ArrayList<>();

  private NetworkParts(boolean adds, String edit) {
    this.adds = adds;
    this.edit = edit;
  }

  /// @param adds add to `present` whatever replaces nothing there
  /// @param edit the command that edits the network
  static NetworkParts complete(Element wanted, Element present, boolean adds, String edit) {
    NetworkParts parts = new NetworkParts(adds, edit);
    parts.compare(wanted, present);
    return parts;
  }

  List<Difference> differences() {
    return differences;
  }

  boolean changed() {
    return differences.stream().anyMatch(each -> each.step() != null);
  }

  private void compare(Element wanted, Element present) {
    attributes(wanted)
        .forEach((key, value) -> {
          if (!present.hasAttribute(key)) {
            missing(tag(wanted, Map.of(key, value)), () -> present.setAttribute(key, value));
          }
        });
    for (Element child : Xml.children(wanted)) {
      if (!IGNORED.contains(child.getLocalName())) {
        compareChild(child, present);
      }
    }
  }

  private void compareChild(Element wanted, Element parent) {
    boolean inList = LISTS.contains(wanted.getLocalName());
    List<Element> namesakes = Xml.children(parent, wanted.getLocalName());
    for (Element each : namesakes) {
      if (inList ? attributes(each).equals(attributes(wanted)) : agrees(wanted, each)) {
        compare(wanted, each);
        return;
      }
    }
    if (!inList && !namesakes.isEmpty()) {
      differences.add(
          Difference.left(
              "it has %s in place of %s".formatted(text(namesakes.getFirst()), text(wanted)),
              "Change it, and restart the network: " + edit));
    } else if (!isEmpty(wanted)) {
      missing(text(wanted), () -> Xml.addCopy(parent, wanted));
    }
  }

  private void missing(String part, Runnable add) {
    if (adds) {
      add.run();
      differences.add(
          Difference.closedBy("add %s, from its next start".formatted(part), "it lacks " + part));
    } else {
      differences.add(Difference.untrusted("it lacks " + part));
    }
  }

  /// True if no attribute has another value.
  private static boolean agrees(Element wanted, Element present) {
    Map<String, String> values = attributes(present);
    return attributes(wanted).entrySet().stream()
        .allMatch(
            each -> each.getValue().equals(values.getOrDefault(each.getKey(), each.getValue())));
  }

  /// True if it has only ignored parts, or the ports that libvirt uses for NAT by default.
  private static boolean isEmpty(Element element) {
    Map<String, String> values = attributes(element);
    return IGNORED.contains(element.getLocalName())
        || ((values.isEmpty() || values.equals(Map.of("start", "1024", "end", "65535")))
            && Xml.children(element).stream().allMatch(NetworkParts::isEmpty));
  }

  private static Map<String, String> attributes(Element element) {
    Map<String, String> values = new TreeMap<>();
    NamedNodeMap all = element.getAttributes();
    for (int i = 0; i < all.getLength(); i++) {
      Node each = all.item(i);
      if (each.getNamespaceURI() == null) {
        values.put(each.getNodeName(), each.getNodeValue());
      }
    }
    values.keySet().removeAll(IGNORED_ATTRIBUTES.getOrDefault(element.getLocalName(), Set.of()));
    return values;
  }

  /// The element and its descendants, in full, because the user decides whether to trust them.
  private static String text(Element element) {
    return Xml.children(element).stream()
        .filter(each -> !isEmpty(each))
        .map(NetworkParts::text)
        .collect(Collectors.joining("", tag(element, attributes(element)), ""));
  }

  private static String tag(Element element, Map<String, String> attributes) {
    return attributes.entrySet().stream()
        .map(each -> " %s='%s'".formatted(each.getKey(), each.getValue()))
        .collect(Collectors.joining("", "<" + element.getTagName(), ">"))
        .replaceAll("[\\p{Cc}\\p{Cf}]", " ");
  }
}
