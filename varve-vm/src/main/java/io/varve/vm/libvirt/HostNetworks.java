// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.VmNetwork;
import io.varve.engine.vm.VmNetwork.Kind;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtNetworks;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// The virtual networks and the bridges of a libvirt daemon's host.
record HostNetworks(String uri, LibvirtConnection connection) {
  /// The networks and bridges that a definition names.
  static List<VmNetwork> of(Definition definition) {
    return interfaces(definition).stream().flatMap(card -> of(card).stream()).distinct().toList();
  }

  private static List<Element> interfaces(Definition definition) {
    return Xml.descendants(definition.root(), "devices", "interface");
  }

  private static Optional<VmNetwork> of(Element card) {
    return Stream.of(Kind.values())
        .filter(kind -> type(kind).equals(card.getAttribute("type")))
        .flatMap(kind ->
            Xml.child(card, "source").stream()
                .map(source -> new VmNetwork(kind, source.getAttribute(attribute(kind)))))
        .filter(network -> !network.name().isEmpty())
        .findFirst();
  }

  private static String type(Kind kind) {
    return kind == Kind.DEVICE ? "direct" : attribute(kind);
  }

  /// The attribute of an interface's source.
  private static String attribute(Kind kind) {
    return switch (kind) {
      case NETWORK -> "network";
      case BRIDGE -> "bridge";
      case DEVICE -> "dev";
    };
  }

  /// Connects interfaces to other networks or bridges.
  ///
  /// @param names the new names, by the old ones
  /// @return one change for each old name that the definition has
  List<VmCloneChange> rename(List<Element> cards, Map<String, String> names)
      throws LibvirtException {
    List<VmCloneChange> changes = new ArrayList<>();
    for (Element card : cards) {
      VmNetwork old = of(card).orElse(null);
      String name = old == null ? null : names.get(old.name());
      if (old != null && name != null) {
        VmNetwork target = resolve(name, old.kind());
        connect(card, target);
        changes.add(
            new VmCloneChange(
                VmCloneChange.Kind.CHANGED, old.label(), target.label() + " instead"));
      }
    }
    return changes;
  }

  /// A network without forwarding, and without an address of the host or a DHCP server.
  static String isolated(String name) {
    Document document = Xml.empty();
    Element network = document.createElementNS(null, "network");
    document.appendChild(network);
    Xml.add(network, "name").setTextContent(name);
    return Xml.text(document);
  }

  /// Port groups and virtual ports belong to the former network.
  static void connect(Element card, VmNetwork network) {
    if (network.kind() == Kind.DEVICE) {
      // It keeps its mode.
      Xml.children(card, "source").forEach(source -> source.setAttribute("dev", network.name()));
      return;
    }
    Xml.remove(card, "source");
    Xml.remove(card, "virtualport");
    card.setAttribute("type", type(network.kind()));
    Xml.add(card, "source").setAttribute(attribute(network.kind()), network.name());
  }

  /// A name that this host lacks keeps the former kind.
  private VmNetwork resolve(String name, Kind former) throws LibvirtException {
    boolean network = connection.networks().find(name).isPresent();
    boolean device = hasDevice(name);
    if (former != Kind.DEVICE) {
      return new VmNetwork(network == device ? former : network ? Kind.NETWORK : Kind.BRIDGE, name);
    }
    boolean bridge = device && Files.isDirectory(Path.of("/sys/class/net", name, "bridge"));
    return new VmNetwork(bridge ? Kind.BRIDGE : network && !device ? Kind.NETWORK : former, name);
  }

  List<VmNetwork.Fault> faults(Definition definition) throws LibvirtException {
    List<VmNetwork.Fault> faults = new ArrayList<>();
    for (VmNetwork network : of(definition)) {
      fault(network).ifPresent(faults::add);
    }
    return faults;
  }

  Optional<VmNetwork.Fault> fault(VmNetwork network) throws LibvirtException {
    if (network.kind() == Kind.DEVICE) {
      return hasDevice(network.name())
          ? Optional.empty()
          : Optional.of(
              new VmNetwork.Fault(
                  network,
                  AllowList.printable("this host has no network " + network.label()),
                  "Create the device in the host's network settings.",
                  false));
    }
    if (network.kind() == Kind.BRIDGE) {
      return missingBridge(network, network.name(), "");
    }
    LibvirtNetworks.Network found = connection.networks().find(network.name()).orElse(null);
    String virsh = "virsh -c " + ShellWord.of(uri);
    if (found == null) {
      return Optional.of(
          new VmNetwork.Fault(
              network,
              "libvirt has no " + AllowList.printable(network.label()),
              "Create it with " + virsh + " net-define.",
              false));
    }
    if (!found.active()) {
      return Optional.of(
          new VmNetwork.Fault(
              network,
              "libvirt's " + AllowList.printable(network.label()) + " is not active",
              "Start it: %s net-start %s".formatted(virsh, ShellWord.of(network.name())),
              true));
    }
    // Such a network is active without its bridge, which libvirt does not create.
    Element root = Xml.parse(found.xml()).getDocumentElement();
    Optional<Element> bridge = Xml.child(root, "bridge");
    return bridge.isPresent()
            && Xml.children(root, "forward").stream()
                .anyMatch(each -> each.getAttribute("mode").equals("bridge"))
        ? missingBridge(network, bridge.get().getAttribute("name"), " for " + network.label())
        : Optional.empty();
  }

  private Optional<VmNetwork.Fault> missingBridge(VmNetwork network, String bridge, String purpose)
      throws LibvirtException {
    return hasDevice(bridge)
        ? Optional.empty()
        : Optional.of(
            new VmNetwork.Fault(
                network,
                AllowList.printable("this host has no bridge '%s'%s".formatted(bridge, purpose)),
                "Create the bridge in the host's network settings.",
                false));
  }

  /// The bridges of Open vSwitch look like any other device.
  private boolean hasDevice(String name) throws LibvirtException {
    try {
      return Files.readAllLines(
              DaemonProcess.folder(uri).resolve("net/dev"), StandardCharsets.ISO_8859_1)
          .stream()
          .anyMatch(line -> line.stripLeading().startsWith(name + ":"));
    } catch (IOException e) {
      throw new LibvirtException(
          LibvirtException.SYSTEM_ERROR, "cannot list the host's network devices: " + e);
    }
  }
}
