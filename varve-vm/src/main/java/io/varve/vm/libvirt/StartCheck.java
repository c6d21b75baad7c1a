// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmNetwork;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.w3c.dom.Element;
import org.w3c.dom.Node;

/// Checks that the host has what a definition needs to start. A running QEMU keeps a deleted medium
/// open, and survives the loss of a network or a device, so only its next start would fail.
///
/// @param next the definition of that start, with its volumes resolved
record StartCheck(Domain domain, Definition next) {
  /// The other host files that a definition names, by their paths in it.
  private static final List<String> FILES =
      List.of(
          "os/kernel",
          "os/initrd",
          "os/dtb",
          "os/loader",
          "devices/emulator",
          "devices/filesystem[mount]/source/@dir",
          "devices/serial[dev]/source/@path",
          "devices/parallel[dev]/source/@path",
          "devices/input[evdev]/source/@dev",
          "devices/input[passthrough]/source/@evdev",
          "devices/tpm/backend[passthrough]/device/@path");

  /// @param otherwise a sentence with another way out, or nothing
  void require(String otherwise) throws IOException {
    Optional<Fault> fault = media().or(this::files);
    if (fault.isEmpty()) {
      fault = storagePools();
    }
    if (fault.isEmpty()) {
      fault = hostDevices();
    }
    if (fault.isEmpty()) {
      fault =
          new HostNetworks(domain.uri(), domain.connection())
              .faults(next).stream().findFirst().map(Fault::of);
    }
    if (fault.isPresent()) {
      throw new VmException(
          "'%s' could not be started after the revert: %s"
              .formatted(domain.name(), fault.get().problem),
          (otherwise + " " + fault.get().cure).strip());
    }
  }

  private record Fault(String problem, String cure) {
    static Fault of(VmNetwork.Fault network) {
      return new Fault(network.problem(), network.cure());
    }
  }

  private Optional<Fault> media() {
    for (DefinedDisk disk : next.disks()) {
      Optional<Path> file = disk.file().filter(Files::notExists);
      if (file.isPresent() && !isOptional(disk.element())) {
        DomainAddress address = new DomainAddress(domain.uri(), domain.name());
        return Optional.of(
            new Fault(
                "the file of %s is missing: %s"
                    .formatted(disk.device(), AllowList.printable(file.get().toString())),
                disk.isRemovable()
                    ? "Put it back, or eject it (%s %s --eject --config)."
                        .formatted(address.virsh("change-media"), disk.device())
                    : "Put it back, or detach it (%s %s --config)."
                        .formatted(address.virsh("detach-disk"), disk.device())));
      }
    }
    return Optional.empty();
  }

  private Optional<Fault> storagePools() throws LibvirtException {
    for (DefinedDisk disk : next.disks()) {
      String pool =
          Xml.child(disk.element(), "source").map(it -> it.getAttribute("pool")).orElse("");
      if (!pool.isEmpty() && !isOptional(disk.element()) && !isActive(pool)) {
        String name = AllowList.printable(pool);
        return Optional.of(
            new Fault(
                "libvirt's storage pool '%s' of %s is not active".formatted(name, disk.device()),
                "Start it (virsh -c %s pool-start %s)."
                    .formatted(ShellWord.of(domain.uri()), ShellWord.of(name))));
      }
    }
    return Optional.empty();
  }

  private boolean isActive(String pool) throws LibvirtException {
    try {
      return domain.connection().storagePools().state(pool).active();
    } catch (LibvirtException e) {
      if (e.code() == LibvirtException.NO_STORAGE_POOL) {
        return false;
      }
      throw e;
    }
  }

  private static boolean isOptional(Element device) {
    return Xml.children(device, "source").stream()
        .anyMatch(source -> source.getAttribute("startupPolicy").equals("optional"));
  }

  private Optional<Fault> files() {
    return FILES.stream()
        .flatMap(path -> select(path).map(node -> node.getTextContent().strip()))
        .filter(file -> file.startsWith("/") && Files.notExists(Path.of(file)))
        .findFirst()
        .map(file -> new Fault(AllowList.printable(file) + " is missing", "Put it back."));
  }

  /// @param path a step may have the value of its `type` in brackets
  private Stream<Node> select(String path) {
    Stream<Node> nodes = Stream.of(next.root());
    for (String step : path.split("/", -1)) {
      String[] parts = step.split("[\\[\\]]", -1);
      nodes =
          nodes
              .flatMap(node -> WithheldItem.at((Element) node, parts[0]).stream())
              .filter(node ->
                  parts.length == 1 || ((Element) node).getAttribute("type").equals(parts[1]));
    }
    return nodes;
  }

  private Optional<Fault> hostDevices() throws IOException {
    List<Element> devices = passedThrough(next).filter(each -> !isOptional(each)).toList();
    for (Element device : devices) {
      if (!exists(device, Path.of("/sys"))) {
        return Optional.of(
            new Fault(
                "this host has no " + label(device), "Connect it, or remove it with virsh edit."));
      }
    }
    for (Definition other : devices.isEmpty() ? List.<Definition>of() : running()) {
      for (Element device : devices) {
        if (!source(device).isEmpty()
            && passedThrough(other).map(StartCheck::source).anyMatch(source(device)::equals)) {
          return Optional.of(
              new Fault(
                  "domain '%s' is using %s".formatted(other.name(), label(device)),
                  "Shut that domain down."));
        }
      }
    }
    return Optional.empty();
  }

  private List<Definition> running() throws LibvirtException {
    return domain.others().stream().filter(other -> other.root().hasAttribute("id")).toList();
  }

  private static Stream<Element> passedThrough(Definition definition) {
    return Stream.concat(
        Xml.descendants(definition.root(), "devices", "hostdev").stream(),
        Xml.descendants(definition.root(), "devices", "interface").stream()
            .filter(card -> card.getAttribute("type").equals("hostdev")));
  }

  private static String label(Element device) {
    String name = source(device);
    return name.isEmpty()
        ? DefinitionDiff.label(device)
        : "device " + AllowList.printable(name.substring(name.lastIndexOf('/') + 1));
  }

  /// The path in sysfs of a PCI or mediated device; empty for another kind.
  private static String source(Element device) {
    Element address =
        Xml.descendants(device, "source", "address").stream().findFirst().orElse(null);
    if (address != null && address.hasAttribute("uuid")) {
      return "bus/mdev/devices/" + address.getAttribute("uuid");
    }
    return address == null || !address.hasAttribute("slot")
        ? ""
        : "bus/pci/devices/%04x:%02x:%02x.%x"
            .formatted(
                number(address, "domain"),
                number(address, "bus"),
                number(address, "slot"),
                number(address, "function"));
  }

  /// True also for a kind of device that is not checked.
  static boolean exists(Element device, Path sysfs) throws IOException {
    if (!device.getAttribute("type").equals("usb")) {
      return !Files.notExists(sysfs.resolve(source(device)));
    }
    Element source = Xml.child(device, "source").orElse(device);
    Optional<Element> vendor = Xml.child(source, "vendor");
    Optional<Element> product = Xml.child(source, "product");
    Element address = Xml.child(source, "address").orElse(source);
    Map<String, String> wanted =
        vendor.isPresent() && product.isPresent()
            ? Map.of(
                "idVendor", "%04x".formatted(number(vendor.get(), "id")),
                "idProduct", "%04x".formatted(number(product.get(), "id")))
            : address.hasAttribute("device")
                ? Map.of(
                    "busnum", Long.toString(number(address, "bus")),
                    "devnum", Long.toString(number(address, "device")))
                : Map.of(
                    "busnum", Long.toString(number(address, "bus")),
                    "devpath", address.getAttribute("port"));
    Path usb = sysfs.resolve("bus/usb/devices");
    if (Files.notExists(usb)) {
      return false;
    }
    try (Stream<Path> all = Files.list(usb)) {
      for (Path each : all.toList()) {
        if (matches(each, wanted)) {
          return true;
        }
      }
    }
    return false;
  }

  private static boolean matches(Path device, Map<String, String> wanted) throws IOException {
    try {
      for (Map.Entry<String, String> value : wanted.entrySet()) {
        if (!Files.readString(device.resolve(value.getKey())).strip().equals(value.getValue())) {
          return false;
        }
      }
      return true;
    } catch (NoSuchFileException _) {
      // It is an interface of a device.
      return false;
    }
  }

  private static long number(Element element, String attribute) {
    String text = element.getAttribute(attribute);
    return text.matches("0x\\p{XDigit}{1,8}|[1-9]\\d{0,8}") ? Long.decode(text) : 0;
  }
}
