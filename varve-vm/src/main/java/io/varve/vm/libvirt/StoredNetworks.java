// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmLink;
import io.varve.engine.vm.VmLink.Network;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtNetworks;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// Reads the networks that a domain uses, and creates them on another host.
record StoredNetworks(LibvirtConnection connection) {
  private static final Pattern NAME = Pattern.compile("\\w[\\w .+-]{0,63}");

  /// See [AllowList]. Not allowed are the host's routes, firewall zones, files and interfaces, and
  /// the options of dnsmasq.
  private static final String RULES =
      """
      name -
      uuid -
      title #=.*
      description #=.*
      forward mode=nat|route|open|bridge
      forward/nat ipv6
      forward/nat/port start end
      bridge name stp delay macTableManager
      mtu size
      mac address
      domain name=[\\w.-]+ localOnly
      dns enable forwardPlainNames
      dns/host ip
      dns/host/hostname #=[\\w.-]+
      ip family address netmask prefix localPtr
      ip/dhcp
      ip/dhcp/range start end
      ip/dhcp/host mac id name=[\\w.-]+ ip
      ip/dhcp/range/lease expiry unit
      ip/dhcp/host/lease expiry unit
      port isolated
      vlan trunk
      vlan/tag id nativeMode
      virtualport type!openvswitch
      bandwidth
      bandwidth/* average peak burst floor
      portgroup name default
      portgroup/vlan trunk
      portgroup/vlan/tag id nativeMode
      """;

  List<Network> read(List<String> names) throws LibvirtException {
    List<Network> networks = new ArrayList<>();
    for (String name : new TreeSet<>(names)) {
      connection
          .networks()
          .stored(name)
          .ifPresent(it -> networks.add(new Network(name, it.xml(), it.active(), it.autostart())));
    }
    return networks;
  }

  /// See [VmLink#restoreNetwork].
  String restore(Network wanted, boolean trusted, boolean dryRun)
      throws LibvirtException, VmException {
    String name = wanted.name();
    if (!NAME.matcher(name).matches()) {
      throw new VmException(
          "'%s' is not a safe name for a network".formatted(AllowList.printable(name)),
          "Use another network with --network OLD=NEW.");
    }
    LibvirtNetworks networks = connection.networks();
    LibvirtNetworks.Stored present = networks.stored(name).orElse(null);
    List<String> steps = new ArrayList<>();
    List<VmCloneChange> dropped = new ArrayList<>();
    if (present == null) {
      Element network = build(wanted, trusted, dropped);
      steps.add("define as " + describe(network));
      if (!dryRun) {
        networks.define(Xml.text(network));
      }
    } else {
      String own = describe(Xml.parse(present.xml()).getDocumentElement());
      String former = describe(Xml.parse(wanted.definition()).getDocumentElement());
      steps.add("exists as " + own + (own.equals(former) ? "" : ", but was " + former));
    }
    // An active network may be transient, and is the administrator's in any case.
    if (present == null || !present.active()) {
      if (wanted.autostart()) {
        steps.add("enable autostart");
        if (!dryRun) {
          networks.enableAutostart(name);
        }
      }
      if (wanted.active()) {
        steps.add("start");
        if (!dryRun) {
          networks.start(name);
        }
      }
    }
    dropped.forEach(each -> steps.add("leave out " + each.item()));
    return String.join("; ", steps);
  }

  static Element build(Network wanted, boolean trusted, List<VmCloneChange> dropped)
      throws LibvirtException, VmException {
    Element source = Xml.parse(wanted.definition()).getDocumentElement();
    Document document = Xml.empty();
    Element network = document.createElementNS(null, "network");
    document.appendChild(network);
    Xml.add(network, "name").setTextContent(wanted.name());
    if (source.getAttribute("ipv6").equals("yes")) {
      network.setAttribute("ipv6", "yes");
    }
    if (trusted) {
      Xml.children(source).stream()
          .filter(child -> !List.of("name", "uuid").contains(child.getTagName()))
          .forEach(child -> Xml.addCopy(network, child));
      return network;
    }
    // Without these parts, it would be another kind of network.
    for (Element forward : Xml.children(source, "forward")) {
      if (!forward.getAttribute("mode").matches("|nat|route|open|bridge")
          || forward.hasAttribute("dev")
          || Xml.children(forward).stream().anyMatch(each -> !each.getTagName().equals("nat"))) {
        throw new VmException(
            "network '%s' is bound to devices of its host".formatted(wanted.name()),
            "Create it yourself, use another one with --network %s=NEW, or add --trust-definition."
                .formatted(wanted.name()));
      }
    }
    dropped.addAll(AllowList.copyAllowed(RULES, source, network));
    return network;
  }

  /// How it is connected, and the addresses that the host takes.
  private static String describe(Element network) {
    String mode =
        Xml.child(network, "forward")
            .map(each -> each.hasAttribute("mode") ? each.getAttribute("mode") : "nat")
            .orElse("isolated");
    List<String> parts = new ArrayList<>(List.of(mode));
    if (mode.equals("bridge")) {
      Xml.child(network, "bridge").ifPresent(each -> parts.add(each.getAttribute("name")));
    }
    for (Element ip : Xml.children(network, "ip")) {
      String size = ip.getAttribute(ip.hasAttribute("prefix") ? "prefix" : "netmask");
      parts.add(ip.getAttribute("address") + (size.isEmpty() ? "" : "/" + size));
    }
    return parts.stream().map(AllowList::printable).collect(Collectors.joining(" "));
  }
}
