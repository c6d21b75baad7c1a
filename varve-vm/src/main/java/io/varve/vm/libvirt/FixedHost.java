// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.ffi.libvirt.LibvirtNetworks.Section;
import java.net.InetAddress;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.w3c.dom.Element;

/// A fixed DHCP lease or a DNS host of a network. Its element is untrusted.
record FixedHost(Section section, Element element) {
  private static final String NAME = "[\\w.-]{1,253}";
  private static final String HEX = "[\\p{XDigit}:]{0,400}";

  static List<FixedHost> in(Element network) {
    return Stream.concat(
            Xml.descendants(network, "ip", "dhcp", "host").stream()
                .map(each -> new FixedHost(Section.DHCP_HOST, each)),
            Xml.descendants(network, "dns", "host").stream()
                .map(each -> new FixedHost(Section.DNS_HOST, each)))
        .toList();
  }

  private Optional<InetAddress> address() {
    return Subnet.address(element.getAttribute("ip"));
  }

  /// The MAC address, or the client's id for DHCPv6; empty for neither.
  private String client() {
    return element
        .getAttribute(element.hasAttribute("mac") ? "mac" : "id")
        .toLowerCase(Locale.ROOT);
  }

  private List<String> names() {
    return section == Section.DNS_HOST
        ? Xml.children(element, "hostname").stream()
            .map(each -> each.getTextContent().strip())
            .toList()
        : Stream.of(element.getAttribute("name")).filter(each -> !each.isEmpty()).toList();
  }

  /// The entries of a network with the same section and address family.
  private Stream<FixedHost> peers(Element network) {
    return in(network).stream()
        .filter(each -> each.section == section)
        .filter(
            each -> each.address().map(Object::getClass).equals(address().map(Object::getClass)));
  }

  boolean isIn(Element network) {
    return peers(network)
        .anyMatch(each ->
            each.address().equals(address())
                && each.client().equals(client())
                && each.names().containsAll(names()));
  }

  /// The index of the network's `ip` element that contains its address; -1 for none.
  int subnet(Element network) {
    List<Element> all = Xml.children(network, "ip");
    return IntStream.range(0, all.size())
        .filter(
            i -> Subnet.of(all.get(i)).flatMap(it -> address().filter(it::contains)).isPresent())
        .findFirst()
        .orElse(-1);
  }

  /// Why it cannot be added to a network that lacks it, as a relative clause.
  ///
  /// @param origin the network that it is from, where one DNS name may have several addresses
  Optional<String> conflict(Element network, Element origin) {
    if (address().isEmpty()
        || !client().matches(HEX)
        || !names().stream().allMatch(each -> each.matches(NAME))) {
      return Optional.of("which is not valid");
    }
    Optional<FixedHost> other =
        peers(network)
            .filter(each ->
                each.address().equals(address())
                    || (!client().isEmpty() && each.client().equals(client()))
                    || (!Collections.disjoint(each.names(), names())
                        && !(section == Section.DNS_HOST && each.isIn(origin))))
            .findFirst();
    if (other.isPresent()) {
      return Optional.of("which conflicts with the " + other.get());
    }
    if (section == Section.DNS_HOST) {
      return Xml.child(network, "dns")
          .filter(dns -> dns.getAttribute("enable").equals("no"))
          .map(_ -> "which needs the DNS server that is disabled");
    }
    if (subnet(network) < 0) {
      return Optional.of("which is outside its subnet");
    }
    Element ip = Xml.children(network, "ip").get(subnet(network));
    if (Subnet.of(ip).map(Subnet::host).equals(address())) {
      return Optional.of("which has the address of the host");
    }
    // A lease would switch the DHCP server on.
    return Xml.child(ip, "dhcp").isEmpty()
        ? Optional.of("which needs a DHCP server")
        : Optional.empty();
  }

  /// Appends its validated values to a network in which it has no [#conflict].
  ///
  /// @return the new element
  Element addTo(Element network) {
    Element host;
    if (section == Section.DNS_HOST) {
      host = Xml.add(Xml.child(network, "dns").orElseGet(() -> Xml.add(network, "dns")), "host");
      names().forEach(name -> Xml.add(host, "hostname").setTextContent(name));
    } else {
      Element ip = Xml.children(network, "ip").get(subnet(network));
      host = Xml.add(Xml.child(ip, "dhcp").orElseThrow(), "host");
      if (!client().isEmpty()) {
        host.setAttribute(element.hasAttribute("mac") ? "mac" : "id", client());
      }
      names().forEach(name -> host.setAttribute("name", name));
      Xml.child(element, "lease")
          .ifPresent(old -> {
            // libvirt accepts only a number and the name of a unit.
            Element lease = Xml.add(host, "lease");
            Stream.of("expiry", "unit")
                .filter(old::hasAttribute)
                .forEach(key -> lease.setAttribute(key, old.getAttribute(key)));
          });
    }
    host.setAttribute("ip", element.getAttribute("ip"));
    return host;
  }

  @Override
  public String toString() {
    String owner =
        Stream.concat(names().stream(), Stream.of(client()))
            .filter(each -> !each.isEmpty())
            .collect(Collectors.joining(", "));
    return "%s %s (%s)"
        .formatted(
            section == Section.DNS_HOST ? "DNS host" : "lease",
            AllowList.printable(element.getAttribute("ip")),
            AllowList.printable(owner));
  }
}
