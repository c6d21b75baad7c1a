// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.NonFileDisk;
import io.varve.ffi.libvirt.LibvirtException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// The XML that describes a domain. What nobody here asks for stays as it is when it is changed.
final class Definition {
  private static final long KIB = 1024;
  private static final String LENT = "lent";

  private final Document document;

  private Definition(Document document) {
    this.document = document;
  }

  static Definition parse(String xml) throws LibvirtException {
    return new Definition(Xml.parse(xml));
  }

  String name() {
    return Xml.child(root(), "name").map(Element::getTextContent).orElse("");
  }

  /// Each disk, CD-ROM and floppy drive, in the domain's order.
  List<DefinedDisk> disks() {
    return Xml.child(root(), "devices").stream()
        .flatMap(devices -> Xml.children(devices, "disk").stream())
        .map(DefinedDisk::new)
        .toList();
  }

  List<NonFileDisk> nonFileDisks() {
    return Xml.child(root(), "devices").map(DiskSources::nonFileDisks).orElse(List.of());
  }

  Optional<DefinedDisk> disk(String device) {
    return disks().stream().filter(disk -> disk.device().equals(device)).findFirst();
  }

  /// The disk that is the same as the server's: from it already, or by a file.
  Optional<DefinedDisk> known(GivenDisk given) {
    return disks().stream()
        .filter(disk -> disk.comesFrom(given) || disk.isOneOf(given.files()))
        .findFirst();
  }

  /// The same, or a new one.
  ///
  /// @param running what the domain runs with. A new disk is on a place that is free there too
  DefinedDisk diskFor(GivenDisk given, Definition running) throws LibvirtException {
    Optional<DefinedDisk> known = known(given);
    return known.isPresent() ? known.get() : newDisk(running);
  }

  /// On the first free place of the virtio bus.
  private DefinedDisk newDisk(Definition running) throws LibvirtException {
    String device =
        IntStream.rangeClosed('a', 'z')
            .mapToObj(letter -> "vd" + (char) letter)
            .filter(name -> disk(name).isEmpty() && running.disk(name).isEmpty())
            .findFirst()
            .orElseThrow(() ->
                new LibvirtException(
                    LibvirtException.XML_ERROR, "the domain has no free device from vda to vdz"));
    Element devices = Xml.child(root(), "devices").orElseGet(() -> Xml.add(root(), "devices"));
    Element disk = Xml.add(devices, "disk");
    disk.setAttribute("device", "disk");
    Element driver = Xml.add(disk, "driver");
    driver.setAttribute("name", "qemu");
    driver.setAttribute("cache", "none");
    driver.setAttribute("discard", "unmap");
    Element target = Xml.add(disk, "target");
    target.setAttribute("dev", device);
    target.setAttribute("bus", "virtio");
    return new DefinedDisk(disk);
  }

  /// The label that a guard of the host, such as `apparmor`, gives to the process of the VM.
  Optional<String> label(String guard) {
    return Xml.children(root(), "seclabel").stream()
        .filter(label -> label.getAttribute("model").equals(guard))
        .flatMap(label -> Xml.child(label, "label").stream())
        .map(Element::getTextContent)
        .findFirst();
  }

  /// The domain's processor; none if the definition leaves it to libvirt.
  Optional<Element> processor() {
    return Xml.child(root(), "cpu");
  }

  /// Takes over the processor of another definition of the same domain.
  void takeProcessor(Definition other) {
    processor().ifPresent(root()::removeChild);
    other
        .processor()
        .ifPresent(processor -> root().appendChild(document.importNode(processor, true)));
  }

  boolean hasAgentChannel() {
    return Xml.descendants(root(), "devices", "channel", "target").stream()
        .anyMatch(target -> target.getAttribute("name").equals(GuestClock.CHANNEL));
  }

  /// Only the definition of a running domain has the state of its channels.
  boolean hasConnectedAgent() {
    return Xml.descendants(root(), "devices", "channel", "target").stream()
        .anyMatch(target ->
            target.getAttribute("name").equals(GuestClock.CHANNEL)
                && target.getAttribute("state").equals("connected"));
  }

  /// True if virt-install or virt-manager has recorded Windows as its operating system.
  boolean namesWindows() {
    return Xml.descendants(root(), "metadata", "libosinfo", "os").stream()
        .anyMatch(os -> os.getAttribute("id").startsWith("http://microsoft.com/win"));
  }

  boolean hasGenerationId() {
    return Xml.child(root(), "genid").isPresent();
  }

  /// libvirt generates an ID for an empty element.
  void renewGenerationId() {
    Xml.children(root(), "genid").forEach(id -> id.setTextContent(""));
  }

  /// How much memory its guest has.
  long memoryBytes() {
    return Xml.child(root(), "memory")
        .map(memory -> Long.parseLong(memory.getTextContent().strip()) * KIB)
        .orElse(0L);
  }

  /// The devices whose images Varve changes while the domain is off, to start it again afterwards.
  Set<String> lent() {
    return Xml.child(root(), "metadata").stream()
        .flatMap(metadata -> Xml.children(metadata, LENT).stream())
        .flatMap(lent -> Stream.of(lent.getTextContent().split(" ")))
        .collect(Collectors.toSet());
  }

  void lend(Set<String> devices) {
    Element metadata = Xml.child(root(), "metadata").orElseGet(() -> Xml.add(root(), "metadata"));
    Xml.children(metadata, LENT).forEach(metadata::removeChild);
    if (!devices.isEmpty()) {
      Element lent = document.createElementNS("urn:varve", "varve:" + LENT);
      lent.setTextContent(String.join(" ", devices));
      metadata.appendChild(lent);
    } else if (Xml.children(metadata).isEmpty()) {
      root().removeChild(metadata);
    }
  }

  Element root() {
    return document.getDocumentElement();
  }

  String xml() {
    return Xml.text(document);
  }
}
