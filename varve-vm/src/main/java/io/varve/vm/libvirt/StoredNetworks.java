// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.Comparison;
import io.varve.engine.vm.Comparison.Difference;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmLink;
import io.varve.engine.vm.VmLink.Network;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtNetworks;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// Reads the networks that a domain uses, and creates or completes them on another host.
record StoredNetworks(String uri, LibvirtConnection connection) {
  static final Pattern NAME = Pattern.compile("\\w[\\w .+-]{0,63}");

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
  Comparison restore(Network wanted, boolean trusted, boolean dryRun)
      throws LibvirtException, VmException {
    String name = wanted.name();
    if (!NAME.matcher(name).matches()) {
      throw new VmException(
          "'%s' is not a safe name for a network".formatted(AllowList.printable(name)),
          "Use another network with --network OLD=NEW.");
    }
    LibvirtNetworks networks = connection.networks();
    LibvirtNetworks.Stored present = networks.stored(name).orElse(null);
    Element former = Xml.parse(wanted.definition()).getDocumentElement();
    List<Difference> differences = new ArrayList<>();
    String kind = null;
    if (present == null) {
      Element network = build(wanted, trusted, new ArrayList<>());
      differences.add(Difference.closedBy("define as " + describe(network), "it does not exist"));
      if (!dryRun) {
        networks.define(Xml.text(network));
      }
      differences.addAll(NetworkParts.complete(former, network, false, edit(name)).differences());
      FixedHost.in(former).stream()
          .filter(host -> !host.isIn(network))
          .forEach(host ->
              differences.add(Difference.left("it lacks the " + host, "Add it: " + edit(name))));
    } else {
      Element own = Xml.parse(present.xml()).getDocumentElement();
      kind = describe(own);
      differences.addAll(completeParts(name, former, own, present, trusted, dryRun));
      differences.addAll(addHosts(name, former, own, present, trusted, dryRun));
    }
    if (wanted.autostart() && (present == null || (present.persistent() && !present.autostart()))) {
      differences.add(Difference.closedBy("enable autostart", "it does not start with the host"));
      if (!dryRun) {
        networks.enableAutostart(name);
      }
    }
    if (wanted.active() && (present == null || !present.active())) {
      differences.add(Difference.closedBy("start", "it is not active"));
      if (!dryRun) {
        networks.start(name);
      }
    }
    return new Comparison(kind, differences);
  }

  /// Compares all but the fixed hosts. A network of another kind is the administrator's.
  private List<Difference> completeParts(
      String name,
      Element former,
      Element own,
      LibvirtNetworks.Stored present,
      boolean trusted,
      boolean dryRun)
      throws LibvirtException {
    String edit = edit(name);
    if (!describe(own).equals(describe(former))) {
      return List.of(
          Difference.left(
              "it is %s, but was %s".formatted(describe(own), describe(former)),
              "Change it, and restart it: " + edit));
    }
    NetworkParts parts = NetworkParts.complete(former, own, trusted && present.persistent(), edit);
    if (parts.changed() && !dryRun) {
      connection.networks().define(Xml.text(own));
    }
    return parts.differences();
  }

  /// Adds each fixed host to the stored and to the running network, unless it conflicts in either.
  private List<Difference> addHosts(
      String name,
      Element former,
      Element own,
      LibvirtNetworks.Stored present,
      boolean trusted,
      boolean dryRun)
      throws LibvirtException {
    record Copy(Element network, boolean live) {}
    List<Copy> copies = new ArrayList<>();
    if (present.persistent()) {
      copies.add(new Copy(own, false));
    }
    LibvirtNetworks.Network running =
        present.active() ? connection.networks().find(name).orElse(null) : null;
    if (running != null) {
      copies.add(new Copy(Xml.parse(running.xml()).getDocumentElement(), true));
    }
    String cure = "Correct the network, and repeat the restore: " + edit(name);
    List<Difference> differences = new ArrayList<>();
    for (FixedHost host : FixedHost.in(former)) {
      List<Copy> lacking = copies.stream().filter(copy -> !host.isIn(copy.network)).toList();
      String problem = "it lacks the " + host;
      Optional<String> conflict =
          lacking.stream()
              .flatMap(copy -> host.conflict(copy.network, former).stream())
              .findFirst();
      if (conflict.isPresent()) {
        differences.add(Difference.left(problem + ", " + conflict.get(), cure));
      } else if (!trusted && lacking.stream().anyMatch(copy -> host.subnet(copy.network) < 0)) {
        // It could redirect a public name for this host's other guests.
        differences.add(Difference.untrusted(problem + ", which is outside its subnet"));
      } else if (!lacking.isEmpty()) {
        try {
          for (Copy copy : lacking) {
            Element network = copy.network;
            int parent =
                host.section() == LibvirtNetworks.Section.DHCP_HOST ? host.subnet(network) : -1;
            String xml = Xml.text(host.addTo(network));
            if (!dryRun) {
              connection.networks().add(name, host.section(), parent, xml, copy.live);
            }
          }
          differences.add(Difference.closedBy("add the " + host, problem));
        } catch (LibvirtException e) {
          differences.add(
              Difference.left(problem + ", which libvirt refuses: " + e.getMessage(), cure));
        }
      }
    }
    return differences;
  }

  private String edit(String name) {
    return new DomainAddress(uri, name).virsh("net-edit");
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
      parts.add(Subnet.of(ip).map(Subnet::toString).orElse(ip.getAttribute("address")));
    }
    return parts.stream().map(AllowList::printable).collect(Collectors.joining(" "));
  }
}
