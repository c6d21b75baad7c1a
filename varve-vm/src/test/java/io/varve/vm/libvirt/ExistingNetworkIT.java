// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.vm.Comparison;
import io.varve.engine.vm.Comparison.Difference;
import io.varve.engine.vm.VmLink;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Tools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// What a restore adds to a network that the host already has.
@Tag("libvirt")
class ExistingNetworkIT {
  private static final String OWN = "<host mac='52:54:00:00:00:01' name='own' ip='192.0.2.11'/>";
  private static final String WEB = "<host mac='52:54:00:00:00:10' name='web' ip='192.0.2.10'/>";

  private static LibvirtDaemon daemon;
  private final LibvirtLink link = new LibvirtLink();

  @BeforeAll
  static void start() throws IOException {
    daemon = LibvirtDaemon.startAsRoot();
    Files.createSymbolicLink(
        daemon.images().resolveSibling("bin/dnsmasq"), Tools.require("dnsmasq"));
    // libvirt runs it without capabilities.
    Files.setPosixFilePermissions(
        daemon.images().getParent(), PosixFilePermissions.fromString("rwxr-xr-x"));
  }

  @AfterAll
  static void stop() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @AfterEach
  void remove() throws IOException {
    daemon.virsh("net-destroy lan; net-undefine lan");
  }

  private static String network(String leases, String more) {
    return """
    <network xmlns:d='http://libvirt.org/schemas/network/dnsmasq/1.0'>
      <name>lan</name><forward mode='open'/>
      <ip address='192.0.2.1' netmask='255.255.255.0'>
        <dhcp><range start='192.0.2.2' end='192.0.2.254'/>%s</dhcp>
      </ip>%s
    </network>
    """
        .formatted(leases, more);
  }

  private static String dns(String address, String name) {
    return "<dns><host ip='%s'><hostname>%s</hostname></host></dns>".formatted(address, name);
  }

  private static void define(String xml) throws IOException {
    daemon
        .virsh("net-define", Files.writeString(daemon.images().resolve("lan.xml"), xml).toString())
        .ok();
  }

  private static String stored() throws IOException {
    return daemon.virsh("net-dumpxml lan --inactive").ok().out();
  }

  private Comparison restore(String xml, boolean trusted, boolean dryRun) throws IOException {
    return link.restoreNetwork(
        daemon.uri() + "#*", new VmLink.Network("lan", xml, false, false), trusted, dryRun);
  }

  private List<Difference> left(String xml) throws IOException {
    return restore(xml, false, true).differences();
  }

  @Test
  void leasesAndNamesReachTheRunningAndTheStoredNetwork() throws IOException {
    String six =
        "<ip family='ipv6' address='2001:db8::1' prefix='64'><dhcp><range start='2001:db8::10'"
            + " end='2001:db8::ff'/>%s</dhcp></ip>";
    String wanted =
        network(
            WEB,
            dns("192.0.2.10", "shop.lan") + six.formatted("<host name='web' ip='2001:db8::5'/>"));
    define(network(OWN, six.formatted("")));
    assertThat(left(wanted)).hasSize(3).allMatch(each -> each.step() != null);
    assertThat(stored()).doesNotContain("web", "shop.lan");
    restore(wanted, false, false);
    assertThat(stored()).contains(OWN, WEB, "shop.lan", "2001:db8::5");
    assertThat(left(wanted)).isEmpty();

    daemon.virsh("net-undefine lan").ok();
    define(network(OWN, ""));
    daemon.virsh("net-start lan").ok();
    wanted = network(WEB, dns("192.0.2.10", "shop.lan"));
    restore(wanted, false, false);
    assertThat(List.of(stored(), daemon.virsh("net-dumpxml lan").ok().out()))
        .allSatisfy(xml -> assertThat(xml).contains(OWN, WEB, "shop.lan"));
    assertThat(left(wanted)).isEmpty();

    daemon.virsh("net-update", "lan", "delete", "ip-dhcp-host", WEB, "--live").ok();
    assertThat(left(wanted)).hasSize(1);
    restore(wanted, false, false);
    assertThat(left(wanted)).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<host mac='52:54:00:00:00:01' name='other' ip='192.0.2.20'/>",
        "<host mac='52:54:00:00:00:20' name='own' ip='192.0.2.20'/>",
        "<host mac='52:54:00:00:00:20' name='other' ip='192.0.2.11'/>",
        "<host mac='52:54:00:00:00:20' name='other' ip='192.0.3.20'/>",
        "<host mac='52:54:00:00:00:20' name='other' ip='192.0.2.1'/>",
        "<host mac='52:54:00:00:00:20' name='other,set:x' ip='192.0.2.20'/>",
        "<host mac='52:54:00:00:00:20' name='other' ip='lease.invalid'/>"
      })
  void aLeaseThatConflictsIsLeftOutAndStopsNoOther(String lease) throws IOException {
    define(network(OWN, ""));
    String wanted = network(lease + WEB, "");
    assertThat(left(wanted)).filteredOn(each -> each.step() == null).hasSize(1);

    restore(wanted, true, false);

    assertThat(stored()).contains(OWN, WEB).doesNotContain("other", "192.0.2.20");
    assertThat(left(wanted))
        .singleElement()
        .matches(each -> each.step() == null && !each.withheld());
  }

  @Test
  void aNameThatHasAnotherAddressKeepsIt() throws IOException {
    define(network("", dns("192.0.2.11", "shop.lan")));
    String wanted = network("", dns("192.0.2.10", "shop.lan"));
    restore(wanted, true, false);
    assertThat(stored()).doesNotContain("192.0.2.10");
    assertThat(left(wanted)).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void whatReachesBeyondTheNetworkRemainsUntilItIsTrusted(boolean exists) throws IOException {
    String wanted =
        network(
            WEB,
            "<route address='198.51.100.0' prefix='24' gateway='192.0.2.10'/><bridge name='lan0'"
                + " zone='home'/><d:options><d:option value='cache-size=7'/></d:options>"
                + (exists ? dns("203.0.113.9", "deb.example.org") : ""));
    if (exists) {
      define(network("", ""));
    }
    restore(wanted, false, false);
    assertThat(stored()).contains(WEB).doesNotContain("198.51", "zone", "cache-size", "example");
    assertThat(left(wanted)).hasSize(exists ? 4 : 3).allMatch(Difference::withheld);

    restore(wanted, true, false);

    assertThat(stored()).contains(WEB, "198.51", "zone='home'", "cache-size=7");
    assertThat(left(wanted)).isEmpty();
  }

  @Test
  void aNetworkWithOtherAddressesIsNotChanged() throws IOException {
    define(network("", "").replace("192.0.2", "192.0.5"));
    String before = stored();
    assertThat(restore(network(WEB, "<mtu size='9000'/>"), true, false).differences())
        .hasSize(2)
        .allMatch(each -> each.step() == null);
    assertThat(stored()).isEqualTo(before);
  }
}
