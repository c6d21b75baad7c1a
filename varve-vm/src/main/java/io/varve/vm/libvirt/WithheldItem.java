// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneChange.Effect;
import java.io.File;
import java.nio.file.Files;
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

  private static final List<String> DISPLAY_PASSWORD = List.of("@passwd");

  private static final Set<String> PROTECTIONS =
      Set.of("launchSecurity", "keywrap", "lease", "tpm", "redirfilter", UNREADABLE);
  private static final Set<String> PROTECTING_PARTS = Set.of("encryption", "filterref", "vlan");

  /// It ends at any separator, so that it hides no further option.
  private static final Pattern PASSWORD =
      Pattern.compile(
          "(?i)((?:passw(?:or)?d|passphrase)(?:=\"?|>)|secret,[^\"]{0,200}?data=)[^\\s\",;<&]+");

  private static final Pattern INVISIBLE = Pattern.compile("[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]");

  /// The password that a display had. The item has only the rest of the display.
  static WithheldItem passwordOf(Element display) {
    Element copy = (Element) display.cloneNode(true);
    copy.removeAttribute("passwd");
    return new WithheldItem(DEVICES, copy, DISPLAY_PASSWORD, true);
  }

  boolean isPassword() {
    return name().equals("graphics") && parts.equals(DISPLAY_PASSWORD);
  }

  String name() {
    return element.getTagName();
  }

  boolean isWhole() {
    return parts.isEmpty();
  }

  /// False if trust cannot supply it.
  boolean isApplicable() {
    return !name().equals(UNREADABLE) && !isDiskEncryption() && !isPassword() && !lacksFile();
  }

  private boolean isDiskEncryption() {
    return name().equals("disk") && steps().anyMatch("encryption"::equals);
  }

  /// True for an emulator, a medium or a read-only disk whose file this host lacks at present.
  private boolean lacksFile() {
    if (name().equals("emulator")) {
      return !new File(element.getTextContent().strip()).canExecute();
    }
    DefinedDisk disk = new DefinedDisk(element);
    return name().equals("disk")
        && (isWhole() || parts.contains("source"))
        && (disk.isRemovable() || !disk.writable())
        && disk.file().filter(Files::notExists).isPresent();
  }

  /// True if even an isolated test must not boot without it: the guest's memory would be readable,
  /// or its TPM's state would not. A test has no use for filters, VLANs and leases, and the user
  /// has chosen to keep a plain copy of an encrypted disk.
  boolean preventsTest() {
    return switch (name()) {
      case "launchSecurity", UNREADABLE -> true;
      case "tpm" -> !at(element, "backend/encryption").isEmpty();
      default -> false;
    };
  }

  Effect effect() {
    if (parent.equals(METADATA) || isLogFile()) {
      return Effect.MINOR;
    }
    if (isWhole() ? PROTECTIONS.contains(name()) : steps().anyMatch(PROTECTING_PARTS::contains)) {
      return Effect.PROTECTION;
    }
    return lacksFile() ? Effect.MINOR : Effect.FUNCTION;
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
    if (isPassword()) {
      return AllowList.printable("graphics %s: password".formatted(element.getAttribute("type")));
    }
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

  static String masked(String text) {
    return PASSWORD.matcher(text).replaceAll("$1***");
  }

  VmCloneChange change(String reason) {
    return change(reason, "");
  }

  /// The item as its domain reports it.
  VmCloneChange pending(DomainAddress address) {
    if (!isPassword()) {
      return change(reason());
    }
    String cure = DisplayPasswords.cure(address);
    return change(reason() + "; to set one, " + cure, "To set a password, " + cure);
  }

  private VmCloneChange change(String reason, String cure) {
    return new VmCloneChange(
        VmCloneChange.Kind.DROPPED,
        label(),
        reason,
        new VmCloneChange.Withheld(shown(), effect(), isApplicable(), cure));
  }

  /// Why it is left out, unless the caller knows better.
  String reason() {
    if (isApplicable()) {
      return AllowList.REASON;
    }
    if (name().equals(UNREADABLE)) {
      return "this release cannot read what was withheld";
    }
    if (isPassword()) {
      return "snapshots do not store it";
    }
    return isDiskEncryption() ? "the restored image is not encrypted" : "its file is missing";
  }
}
