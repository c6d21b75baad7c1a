// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneChange.Effect;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.w3c.dom.Element;
import org.w3c.dom.Node;

/// A device or setting that a restore has left out of a definition, wholly or in parts. All of it
/// is untrusted, so its effect is derived from its content.
///
/// @param parent `devices`, `metadata`, or empty for a child of `domain`
/// @param element as in the full definition
/// @param parts the paths below `element` that were left out, such as `@type` or
///   `backend/encryption`; empty for the whole element. A path stands for all siblings of its name
/// @param hadPassword it is a display that may have had a password
record WithheldItem(String parent, Element element, List<String> parts, boolean hadPassword) {
  static final String DEVICES = "devices";
  static final String METADATA = "metadata";

  /// The element that stands for a record which cannot be read.
  static final String UNREADABLE = "unreadable";

  private static final Set<String> PROTECTIONS =
      Set.of("launchSecurity", "keywrap", "lease", "tpm", "redirfilter", UNREADABLE);
  private static final Set<String> PROTECTING_PARTS = Set.of("encryption", "filterref", "vlan");

  /// It ends at any separator, so that it hides no further option.
  private static final Pattern PASSWORD =
      Pattern.compile(
          "(?i)((?:passw(?:or)?d|passphrase)(?:=\"?|>)|secret,[^\"]{0,200}?data=)[^\\s\",;<&]+");

  private static final Pattern INVISIBLE = Pattern.compile("[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]");

  String name() {
    return element.getTagName();
  }

  boolean isWhole() {
    return parts.isEmpty();
  }

  /// False for the encryption of a disk, whose restored image is not encrypted.
  boolean isApplicable() {
    return !name().equals(UNREADABLE)
        && !(name().equals("disk") && steps().anyMatch("encryption"::equals));
  }

  Effect effect() {
    if (parent.equals(METADATA) || isLogFile()) {
      return Effect.MINOR;
    }
    return (isWhole() ? PROTECTIONS.contains(name()) : steps().anyMatch(PROTECTING_PARTS::contains))
        ? Effect.PROTECTION
        : Effect.FUNCTION;
  }

  /// The guest has the same port without it.
  private boolean isLogFile() {
    return List.of("serial", "console").contains(name())
        && List.of("file", "pty").contains(element.getAttribute("type"));
  }

  private Stream<String> steps() {
    return parts.stream().flatMap(part -> Stream.of(part.split("/")));
  }

  /// The attribute, or the elements, at a path below `root`.
  static List<Node> at(Element root, String path) {
    String last = path.substring(path.lastIndexOf('/') + 1);
    return owner(root, path).stream()
        .<Node>flatMap(owner ->
            last.startsWith("@")
                ? Stream.ofNullable(owner.getAttributeNode(last.substring(1)))
                : named(owner, last).stream())
        .toList();
  }

  private static Optional<Element> owner(Element root, String path) {
    List<String> steps = List.of(path.split("/", -1));
    Optional<Element> owner = Optional.of(root);
    for (String step : steps.subList(0, steps.size() - 1)) {
      owner = owner.flatMap(each -> named(each, step).stream().findFirst());
    }
    return owner;
  }

  /// Unlike [Xml#children], it compares the prefix too.
  static List<Element> named(Element parent, String tag) {
    return Xml.children(parent).stream().filter(each -> each.getTagName().equals(tag)).toList();
  }

  /// Such as `hostdev usb 0x1234 0x5678`, or `serial: type=file`.
  String label() {
    String text =
        parts.stream()
            .flatMap(part -> at(element, part).stream())
            .map(node ->
                node instanceof Element part
                    ? describe(part)
                    : node.getNodeName() + "=" + node.getNodeValue())
            .collect(Collectors.joining(", "));
    if (parent.equals(METADATA)) {
      return AllowList.printable("metadata " + name());
    }
    return AllowList.printable(
        masked(isWhole() ? describe(element) : AllowList.label(element) + ": " + text));
  }

  private static String describe(Element element) {
    List<String> words = new ArrayList<>(List.of(AllowList.label(element)));
    if (element.hasAttribute("type") && !element.getLocalName().equals("source")) {
      words.add(element.getAttribute("type"));
      Stream.of("address", "network").map(element::getAttribute).forEach(words::add);
    } else {
      words.addAll(AllowList.values(element).values());
    }
    for (Element source : Xml.children(element, "source")) {
      Stream.concat(Stream.of(source), Xml.children(source).stream())
          .forEach(each -> words.addAll(AllowList.values(each).values()));
    }
    words.removeIf(String::isEmpty);
    return String.join(" ", words);
  }

  /// Without indentation.
  String xml() {
    return Xml.text(element).replaceAll(">\\s+<", "><");
  }

  /// The whole element in one line that is safe for a terminal, without its passwords.
  String shown() {
    String line = masked(xml());
    return INVISIBLE
        .matcher(line)
        .replaceAll(
            each -> Matcher.quoteReplacement("&#x%X;".formatted(each.group().codePointAt(0))));
  }

  private static String masked(String text) {
    return PASSWORD.matcher(text).replaceAll("$1***");
  }

  VmCloneChange change(String reason) {
    return new VmCloneChange(
        VmCloneChange.Kind.DROPPED,
        label(),
        reason,
        new VmCloneChange.Withheld(shown(), effect(), isApplicable()));
  }

  /// Why it is left out, unless the caller knows better.
  String reason() {
    if (isApplicable()) {
      return AllowList.REASON;
    }
    return name().equals(UNREADABLE)
        ? "this release cannot read what was withheld"
        : "the restored image is not encrypted";
  }
}
