// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneSpec;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.InterfaceAddress;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtState;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// The network interfaces of a domain.
record DomainInterfaces(Domain domain) {
  /// The children of an `interface` that describe the guest's device, and not its connection.
  private static final Set<String> GUEST_SIDE =
      Set.of("mac", "model", "address", "boot", "rom", "alias", "acpi", "filterref", "bandwidth");

  static List<Element> of(Definition definition) {
    return Xml.descendants(definition.root(), "devices", "interface");
  }

  /// Connects all interfaces of a definition to a network, or removes them.
  static void select(Definition definition, String network, LibvirtConnection connection)
      throws VmException, LibvirtException {
    List<Element> all = of(definition);
    if (network.equals(VmCloneSpec.NO_NETWORK)) {
      all.forEach(each -> each.getParentNode().removeChild(each));
      return;
    }
    if (all.isEmpty()) {
      throw new VmException(
          "the original has no network interface that a clone gets",
          "Omit --network, or add an interface to the original.");
    }
    if (connection.networks().find(network).isEmpty()) {
      throw new VmException(
          "libvirt has no network '%s'".formatted(network),
          "Name one that 'virsh net-list --all' shows, or none.");
    }
    for (Element each : all) {
      each.setAttribute("type", "network");
      each.removeAttribute("trustGuestRxFilters");
      Xml.children(each).stream()
          .filter(child -> !GUEST_SIDE.contains(child.getLocalName()))
          .forEach(each::removeChild);
      Xml.add(each, "source").setAttribute("network", network);
    }
  }

  /// Sets all links down in the stored definition.
  void disconnect() throws LibvirtException {
    StoredDefinition stored = new StoredDefinition(domain);
    Definition definition = stored.read();
    if (of(definition).stream().anyMatch(DomainInterfaces::isUp)) {
      of(definition).forEach(card -> setLink(card, false));
      stored.write(definition);
    }
  }

  /// See [VmFactory#disconnectFrom].
  @Nullable String disconnectFrom(List<String> uuids) throws LibvirtException {
    Set<String> taken = new HashSet<>();
    for (String uuid : uuids) {
      taken.addAll(networksOf(uuid));
    }
    StoredDefinition stored = new StoredDefinition(domain);
    Definition definition = stored.read();
    List<String> commands = new ArrayList<>();
    for (Element each : of(definition)) {
      if (networks(each).anyMatch(taken::contains)) {
        setLink(each, false);
      }
      if (!isUp(each)) {
        String command =
            new DomainAddress(domain.uri(), domain.name()).virsh("domif-setlink")
                + " "
                + mac(each)
                + " up";
        commands.addAll(List.of(command + " --config", command));
      }
    }
    if (commands.isEmpty()) {
      return null;
    }
    stored.write(definition);
    return String.join(" && ", commands);
  }

  /// Those that another domain is connected to now.
  private Set<String> networksOf(String uuid) throws LibvirtException {
    try (LibvirtDomain other = domain.connection().domainByUuid(uuid)) {
      return other.state() == LibvirtState.SHUTOFF
          ? Set.of()
          : of(Definition.parse(other.xml(0))).stream()
              .filter(DomainInterfaces::isUp)
              .flatMap(DomainInterfaces::networks)
              .collect(Collectors.toSet());
    } catch (LibvirtException e) {
      if (e.code() == LibvirtException.NO_DOMAIN) {
        return Set.of();
      }
      throw e;
    }
  }

  /// Empty for a private network, such as QEMU's user mode.
  private static Stream<String> networks(Element card) {
    if (card.getAttribute("type").equals("user")) {
      return Stream.empty();
    }
    return Xml.child(card, "source").stream()
        .flatMap(source ->
            Stream.of("network", "bridge", "dev", "address", "name")
                .filter(source::hasAttribute)
                .map(name -> name + " " + source.getAttribute(name)));
  }

  static void setLink(Element card, boolean up) {
    Xml.remove(card, "link");
    if (!up) {
      Xml.add(card, "link").setAttribute("state", "down");
    }
  }

  static boolean isUp(Element card) {
    return Xml.child(card, "link")
        .filter(link -> link.getAttribute("state").equals("down"))
        .isEmpty();
  }

  static String mac(Element card) {
    return Xml.child(card, "mac").map(mac -> mac.getAttribute("address")).orElse("");
  }

  /// See [VmFactory#presence].
  VmFactory.Presence presence() throws VmException, LibvirtException {
    if (domain.state() == VmState.OFF) {
      throw new VmException(
          "'%s' has stopped".formatted(domain.name()), "See its log in /var/log/libvirt/qemu.");
    }
    Definition live = domain.now();
    List<Element> cards = of(live).stream().filter(DomainInterfaces::isUp).toList();
    if (cards.stream().noneMatch(card -> card.getAttribute("type").equals("network"))
        && !live.hasAgentChannel()) {
      throw new VmException(
          "'%s' has no channel for a guest agent, and is not connected to a network of libvirt"
              .formatted(domain.name()),
          "Omit --wait, or clone a VM that has one of them.");
    }
    List<InterfaceAddress> reported = live.hasConnectedAgent() ? askAgent() : null;
    // The agent knows better, because a guest that gets a new machine ID drops its first lease.
    List<String> addresses = usable(reported == null ? List.of() : reported, cards);
    return new VmFactory.Presence(
        addresses.isEmpty() && reported == null
            ? usable(domain.calls().addresses(false), cards)
            : addresses,
        reported != null,
        !cards.isEmpty());
  }

  /// Null if it does not answer yet.
  private @Nullable List<InterfaceAddress> askAgent() throws LibvirtException {
    try {
      return domain.calls().addresses(true);
    } catch (LibvirtException e) {
      if (e.code() == LibvirtException.AGENT_UNRESPONSIVE) {
        return null;
      }
      // It has answered, and is not allowed to report its interfaces.
      if (e.code() == LibvirtException.INTERNAL_ERROR
          || String.valueOf(e.getMessage()).contains("guest agent command")) {
        return domain.calls().addresses(false);
      }
      throw e;
    }
  }

  /// The guest chooses these texts, so only literal addresses pass. IPv4 comes first.
  private static List<String> usable(List<InterfaceAddress> all, List<Element> cards) {
    return all.stream()
        .filter(each -> cards.stream().anyMatch(card -> mac(card).equalsIgnoreCase(each.mac())))
        .map(InterfaceAddress::address)
        .filter(address -> address.matches("(?i)(?!fe80:|169\\.254\\.)[0-9a-f.:]{2,45}"))
        .distinct()
        .sorted(Comparator.comparing(address -> address.contains(":")))
        .toList();
  }
}
