// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneChange.Kind;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;
import org.w3c.dom.Node;
import org.w3c.dom.Text;

/// Lists the devices and settings in which two definitions of a domain differ. It ignores the name,
/// the UUID, the generation ID, display passwords and Varve's metadata.
///
/// @param showsValues false for a caller who may not read definitions
record DefinitionDiff(boolean showsValues) {
  private static final Set<String> NO_SETTINGS = Set.of("name", "uuid", "devices", "metadata");
  private static final Set<String> MEMORY = Set.of("memory", "currentMemory", "maxMemory");
  private static final int MAX_VALUES = 4;

  /// The changes that turn `present` into `next`.
  List<VmCloneChange> between(Definition present, Definition next) {
    List<Element> old = parts(present);
    List<Element> added = new ArrayList<>();
    for (Element part : parts(next)) {
      if (take(old, part, DefinitionDiff::isSame).isEmpty()) {
        added.add(part);
      }
    }

    List<VmCloneChange> changes = new ArrayList<>();
    String type = next.root().getAttribute("type");
    if (!type.equals(present.root().getAttribute("type"))) {
      changes.add(changed("domain type", instead(type, present.root().getAttribute("type"))));
    }
    for (Element part : added) {
      Optional<Element> before = take(old, part, (one, other) -> key(one).equals(key(other)));
      changes.add(
          changed(label(part), before.map(it -> describe(it, part)).orElse(addition(part))));
    }
    old.forEach(part -> changes.add(new VmCloneChange(Kind.DROPPED, label(part), removal(part))));
    return changes;
  }

  /// The settings and devices of a definition.
  static List<Element> parts(Definition definition) {
    List<Element> parts = new ArrayList<>(Xml.children(definition.root()));
    parts.removeIf(each -> NO_SETTINGS.contains(each.getTagName()));
    Stream.of("metadata", "devices")
        .flatMap(name -> Xml.children(definition.root(), name).stream())
        .flatMap(parent -> Xml.children(parent).stream())
        .filter(each -> !String.valueOf(each.getNamespaceURI()).startsWith("urn:varve"))
        .forEach(parts::add);
    return parts;
  }

  private static Optional<Element> take(
      List<Element> from, Element wanted, BiPredicate<Element, Element> matches) {
    Optional<Element> found = from.stream().filter(each -> matches.test(each, wanted)).findFirst();
    found.ifPresent(from::remove);
    return found;
  }

  /// A disk that was hot-plugged has no address in its snapshot, and libvirt assigns one.
  private static boolean isSame(Element present, Element next) {
    if (!present.getTagName().equals(next.getTagName())) {
      return false;
    }
    Set<String> ignored = Xml.child(next, "address").isEmpty() ? Set.of("address") : Set.of();
    return values(present, ignored).equals(values(next, ignored));
  }

  /// Everything in an element, by paths such as `driver/@cache`. Its own text has the empty path.
  ///
  /// @param ignored the names of children to omit
  static Map<String, String> values(Element element, Set<String> ignored) {
    Map<String, String> values = new LinkedHashMap<>();
    collect(element, "", ignored, values);
    switch (element.getTagName()) {
      case "genid" -> values.remove("");
      case "graphics" -> DisplayPasswords.CREDENTIALS.forEach(name -> values.remove("@" + name));
      default -> {}
    }
    return values;
  }

  private static void collect(
      Element element, String path, Set<String> ignored, Map<String, String> values) {
    StringBuilder text = new StringBuilder();
    for (Node node = element.getFirstChild(); node != null; node = node.getNextSibling()) {
      if (node instanceof Text part) {
        text.append(part.getData());
      }
    }
    values.put(path, text.toString().strip());
    String prefix = path.isEmpty() ? "" : path + "/";
    if (element.getNamespaceURI() != null) {
      values.put(prefix + "@xmlns", element.getNamespaceURI());
    }
    AllowList.values(element)
        .forEach((name, value) -> {
          if (element.hasAttribute(name)) {
            values.put(prefix + "@" + name, value);
          }
        });
    Map<String, Integer> counts = new HashMap<>();
    for (Element child : Xml.children(element)) {
      String name = child.getTagName();
      int count = counts.merge(name, 1, Integer::sum);
      if (!ignored.contains(name)) {
        collect(child, prefix + name + (count == 1 ? "" : "[" + count + "]"), Set.of(), values);
      }
    }
  }

  /// A disk is identified by its data, wherever it is attached.
  private static Object key(Element part) {
    return isFixedDisk(part)
        ? Xml.children(part, "source").stream().map(each -> values(each, Set.of())).toList()
        : label(part);
  }

  /// Such as `memory`, `disk vdb` or `interface 52:54:00:12:34:56`.
  static String label(Element part) {
    String parent = part.getParentNode().getNodeName();
    String name = part.getTagName();
    if (!parent.equals("devices")) {
      return AllowList.printable(parent.equals("metadata") ? "metadata " + name : name);
    }
    List<String> paths =
        switch (name) {
          case "disk" -> List.of("target/@dev");
          case "interface" -> List.of("mac/@address");
          case "controller" -> List.of("@type", "@index");
          case "channel" -> List.of("target/@name");
          case "filesystem" -> List.of("target/@dir");
          case "memory" -> List.of("@model");
          default -> List.of("@type");
        };
    if (name.equals("hostdev")) {
      return new WithheldItem(parent, part, List.of(), false).label();
    }
    return AllowList.printable(
        Stream.concat(
                Stream.of(name),
                paths.stream()
                    .flatMap(path -> WithheldItem.at(part, path).stream())
                    .map(Node::getNodeValue))
            .collect(Collectors.joining(" ")));
  }

  private String describe(Element before, Element after) {
    Map<String, String> old = values(before, Set.of());
    Map<String, String> next = values(after, Set.of());
    Set<String> paths = new LinkedHashSet<>(next.keySet());
    paths.addAll(old.keySet());
    paths.removeIf(path -> Objects.equals(old.get(path), next.get(path)));
    String name = after.getTagName();
    if (paths.equals(Set.of("")) && (MEMORY.contains(name) || name.equals("vcpu"))) {
      return instead(amount(after), amount(before));
    }
    if (!showsValues) {
      return "as in the snapshot";
    }

    // An element that only one side has stands for its contents.
    List<String> whole =
        paths.stream().filter(path -> old.containsKey(path) != next.containsKey(path)).toList();
    paths.removeIf(path -> whole.stream().anyMatch(parent -> path.startsWith(parent + "/")));
    return paths.stream()
            .limit(MAX_VALUES)
            .map(path -> describe(path, old.get(path), next.get(path)))
            .collect(Collectors.joining(", "))
        + (paths.size() > MAX_VALUES ? ", and %d more".formatted(paths.size() - MAX_VALUES) : "");
  }

  private static String describe(String path, @Nullable String old, @Nullable String next) {
    String name = path.replace("/@", " ").replace("@", "");
    if (next == null) {
      return "no " + AllowList.printable(name);
    }
    if (old == null && next.isEmpty()) {
      return "with " + AllowList.printable(name);
    }
    String value = shown(name.isEmpty() ? next : name + "=" + next);
    return old == null ? value : value + " instead of " + shown(old);
  }

  private static String shown(String value) {
    return AllowList.printable(WithheldItem.masked(value));
  }

  private static String amount(Element setting) {
    String text = setting.getTextContent().strip();
    String unit = setting.getAttribute("unit");
    return unit.equals("KiB") && text.matches("\\d{1,15}") && Long.parseLong(text) % 1024 == 0
        ? Long.parseLong(text) / 1024 + " MiB"
        : text + " " + unit;
  }

  private static String instead(String next, String old) {
    return shown(next) + " instead of " + shown(old);
  }

  private static String addition(Element part) {
    return isFixedDisk(part) ? "attached again" : "added";
  }

  private static boolean isFixedDisk(Element part) {
    return part.getTagName().equals("disk") && !new DefinedDisk(part).isRemovable();
  }

  private static String removal(Element part) {
    DefinedDisk disk = new DefinedDisk(part);
    return isFixedDisk(part)
        ? "detached, and kept"
            + disk.file().map(file -> " in " + AllowList.printable(file.toString())).orElse("")
        : "not in the snapshot";
  }

  private static VmCloneChange changed(String item, String detail) {
    return new VmCloneChange(Kind.CHANGED, item, detail);
  }
}
