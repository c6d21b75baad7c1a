// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmFactory;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.w3c.dom.Element;
import org.w3c.dom.Node;

/// The definition that a snapshot stores for later boots. It is the persistent one, because the
/// live one has this host's exact CPU and lacks pending edits.
final class BootDefinition {
  /// Follows the XML, which has no element for it.
  private static final String AUTOSTART = "<!-- varve: autostart -->";

  private BootDefinition() {}

  static String of(Domain domain) throws LibvirtException {
    if (!domain.calls().persistent()) {
      return DisplayPasswords.dump(domain, LibvirtDomain.XML_MIGRATABLE);
    }
    String xml = DisplayPasswords.dump(domain, LibvirtDomain.XML_INACTIVE);
    Definition stored = domain.parse(xml);
    Node unchanged = stored.root().cloneNode(true);
    complete(stored, domain.ofGuest());
    nameVariables(stored, domain);
    return (stored.root().isEqualNode(unchanged) ? xml : Xml.withSingleQuotes(stored.xml()) + "\n")
        + (domain.calls().autostart() || new WithheldRecord(stored.root()).defersAutostart()
            ? AUTOSTART + "\n"
            : "");
  }

  /// Like [#isSame] for a domain that is off, without another request.
  ///
  /// @param stored with its passwords; it takes this over
  static Predicate<String> matcher(Domain domain, Definition stored, boolean autostart)
      throws LibvirtException {
    nameVariables(stored, domain);
    return earlier -> {
      // A DOM is not thread-safe, even for readers.
      synchronized (stored) {
        try {
          return isSame(
              earlier,
              DisplayPasswords.forStorage(stored.xml(), stored) + (autostart ? AUTOSTART : ""));
        } catch (LibvirtException _) {
          // The caller asks the domain.
          return false;
        }
      }
    };
  }

  /// Gives everything that the snapshot saves a place in the definition. A disk that was
  /// hot-plugged, or that a pending edit removes or moves, keeps its live device.
  static void complete(Definition stored, Definition live) {
    for (DefinedDisk disk : live.disks()) {
      if (!disk.writable()) {
        continue;
      }
      stored.disks().stream()
          .filter(each ->
              each.device().equals(disk.device()) ? !each.writable() : hasSameSource(each, disk))
          .forEach(each -> each.element().getParentNode().removeChild(each.element()));
    }
    for (DefinedDisk disk : live.disks()) {
      if (disk.writable() && stored.disk(disk.device()).isEmpty()) {
        Element copy = (Element) disk.element().cloneNode(true);
        // Another device of the persistent definition may have its address or boot order.
        List.of("address", "alias", "backingStore", "mirror")
            .forEach(name -> Xml.remove(copy, name));
        Xml.children(copy, "boot").stream()
            .filter(boot -> !isFree(boot, stored))
            .forEach(copy::removeChild);
        Xml.addCopy(Xml.child(stored.root(), "devices").orElseThrow(), copy);
      }
    }
  }

  /// Older versions of libvirt select the file of the UEFI variables at each start. With its path,
  /// the definition shows that the snapshot has looked for them.
  static void nameVariables(Definition stored, Domain domain) throws LibvirtException {
    if (DefinedFiles.hasUnnamedVariables(stored.root())) {
      Element os = Xml.child(stored.root(), "os").orElseThrow();
      Xml.child(os, "nvram")
          .orElseGet(() -> Xml.add(os, "nvram"))
          .setTextContent(String.valueOf(domain.firmware(stored.root()).getFirst().path()));
    }
  }

  private static boolean isFree(Element boot, Definition stored) {
    return Xml.descendants(stored.root(), "os", "boot").isEmpty()
        && Xml.children(stored.root(), "devices").stream()
            .flatMap(devices -> Xml.children(devices).stream())
            .flatMap(device -> Xml.children(device, "boot").stream())
            .noneMatch(other -> other.getAttribute("order").equals(boot.getAttribute("order")));
  }

  private static boolean hasSameSource(DefinedDisk stored, DefinedDisk live) {
    return stored.isOneOf(live.file().stream().toList())
        || (live.served().isPresent()
            && live.served().map(ServedDisk::name).equals(stored.served().map(ServedDisk::name)));
  }

  /// Ignores the files of writable disks, which change with each snapshot. A display that has
  /// gained a password is a change, because `earlier` would restore it to the network without one.
  /// So is one that has lost its password, which a restore of `earlier` would report as missing.
  static boolean isSame(String earlier, String now) throws LibvirtException {
    String current = settings(now);
    try {
      return settings(earlier).equals(current)
          && DisplayPasswords.unprotected(now).containsAll(DisplayPasswords.unprotected(earlier))
          && DisplayPasswords.withPassword(now).containsAll(DisplayPasswords.withPassword(earlier));
    } catch (LibvirtException _) {
      // A malformed definition differs, so a new snapshot replaces it.
      return false;
    }
  }

  private static String settings(String xml) throws LibvirtException {
    Definition definition = Definition.parse(DisplayPasswords.strip(ImageComments.strip(xml)));
    // A revert changes it.
    definition.renewGenerationId();
    for (DefinedDisk disk : definition.disks()) {
      if (disk.writable() && disk.file().isPresent()) {
        disk.pointAt(Path.of("/"));
      }
    }
    return definition.xml().replaceAll(">\\s+<", "><");
  }

  static VmFactory.Summary summary(String xml) throws LibvirtException {
    Definition definition = Definition.parse(xml);
    List<DefinedDisk> disks =
        definition.disks().stream()
            .filter(
                disk -> disk.writable() && !disk.element().getAttribute("device").equals("floppy"))
            .toList();
    return new VmFactory.Summary(
        Xml.child(definition.root(), "name")
            .map(Element::getTextContent)
            .filter(BootDefinition::isUsableName)
            .orElse(null),
        xml.strip().endsWith(AUTOSTART),
        disks.stream().map(disk -> AllowList.printable(disk.device())).toList(),
        disks.stream()
            .filter(disk -> disk.served().isEmpty() && disk.file().map(Files::exists).orElse(true))
            .map(DefinedDisk::device)
            .toList(),
        DefinedFiles.kinds(definition.root()),
        DefinedFiles.hasUnnamedVariables(definition.root()));
  }

  /// See [VmFactory#drives].
  static Optional<List<VmDisk>> drives(String xml) throws LibvirtException {
    return xml.stripLeading().startsWith("<")
        ? Optional.of(DomainDevices.files(Definition.parse(xml)))
        : Optional.empty();
  }

  /// libvirt always writes the size in KiB.
  static long memoryBytes(String xml) throws LibvirtException {
    Definition definition = Definition.parse(xml);
    List<Element> sizes = Xml.children(definition.root(), "memory");
    if (sizes.size() != 1
        || !List.of("", "KiB").contains(sizes.getFirst().getAttribute("unit"))
        || !sizes.getFirst().getTextContent().strip().matches("[0-9]{1,12}")) {
      throw new LibvirtException(LibvirtException.XML_ERROR, "it has no memory size in KiB");
    }
    return definition.memoryBytes();
  }

  /// The name is untrusted, and becomes part of file names and of an address.
  private static boolean isUsableName(String name) {
    return name.matches("(?![. -])[^/\\p{Cc}\\p{Cf}]{1,200}")
        && !new DomainAddress("", name).isUuid();
  }
}
