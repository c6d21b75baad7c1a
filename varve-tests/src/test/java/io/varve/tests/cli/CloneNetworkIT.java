// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Tools;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// Clones on a network of libvirt. Their network boot firmware gets a real lease.
@Tag("libvirt")
class CloneNetworkIT {
  private static LibvirtDaemon daemon;
  private MirrorBed vms;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startAsRoot();
    createNetworks(daemon);
  }

  /// Starts `lan` and `lab`, which have DHCP.
  static void createNetworks(LibvirtDaemon daemon) throws IOException {
    Files.createSymbolicLink(
        daemon.images().resolveSibling("bin/dnsmasq"), Tools.require("dnsmasq"));
    Files.setPosixFilePermissions(
        daemon.images().getParent(), PosixFilePermissions.fromString("rwxr-xr-x"));
    for (String name : List.of("lan", "lab")) {
      String xml =
          """
          <network><name>%s</name><forward mode='open'/><bridge stp='off'/>
            <ip address='%s.1' netmask='255.255.255.0'>
              <dhcp><range start='%<s.2' end='%<s.254'/></dhcp>
            </ip>
          </network>
          """
              .formatted(name, name.equals("lan") ? "192.0.2" : "198.51.100");
      daemon
          .virsh(
              "net-create", Files.writeString(daemon.images().resolve("net.xml"), xml).toString())
          .ok();
    }
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.virsh("net-destroy lan; net-destroy lab");
      daemon.close();
    }
  }

  @BeforeEach
  void createTemplate() throws IOException {
    vms = new MirrorBed(daemon);
    vms.define(
        VirtInstall.BIOS,
        "gold",
        vms.disks("gold")
            + "<interface type='network'><source network='lan'/><model type='virtio'/><driver"
            + " name='qemu'/></interface>");
    vms.edit("gold", xml -> xml.replace("<boot dev='hd'/>", "<boot dev='network'/>"));
    vms.ok("vm snapshot %s@v1 --adopt".formatted(vms.address("gold")));
  }

  @AfterEach
  void removeDomains() throws IOException {
    vms.close();
  }

  private boolean isDown(String vm) throws IOException {
    return vms.virsh("dumpxml " + vm).contains("<link state='down'/>");
  }

  @Test
  void anExactCopyStaysOffTheNetworkOfItsRunningOriginal() throws IOException {
    vms.ok("vm clone gold@v1 alone --start");
    vms.virsh("start gold --paused");
    String advice = vms.host.cli.ok("vm", "clone", "gold@v1", "twin", "--start").err();
    vms.ok("vm clone gold@v1 full --full --start");
    vms.ok("vm clone gold@v1 middle");
    vms.ok("vm clone middle last --start");
    vms.ok("vm clone gold@v1 seeded --cloud-init /dev/null --start");
    vms.ok("vm clone gold@v1 apart --network lab --start");
    vms.ok("vm clone gold@v1 bare --network none --start");

    assertThat(List.of(isDown("twin"), isDown("full"), isDown("last"))).containsOnly(true);
    assertThat(List.of(isDown("alone"), isDown("seeded"), isDown("apart"))).containsOnly(false);
    assertThat(vms.virsh("domiflist apart")).contains("lab");
    assertThat(vms.virsh("dumpxml bare")).doesNotContain("<interface");
    assertThat(vms.fails("vm clone gold@v1 typo --network lap")).contains("no network 'lap'");

    FindingBed.shell(
        advice
            .lines()
            .filter(line -> line.contains("To connect it"))
            .findFirst()
            .orElseThrow()
            .replaceFirst(".*To connect it: ", ""));
    assertThat(isDown("twin")).isFalse();
    vms.write("twin");
    vms.ok("vm stop twin --force");
    vms.ok("vm start twin");
    assertThat(isDown("twin")).isFalse();
    vms.ok("vm reset twin --yes");
    assertThat(isDown("twin")).isTrue();
    vms.virsh("destroy gold");
    assertThat(vms.host.cli.ok("vm", "reset", "twin", "--yes").err()).contains("To connect it");
  }

  @Test
  void waitsForTheLeaseOfAClone() throws IOException {
    JsonNode clone =
        vms.host
            .cli
            .ok("vm", "clone", "gold@v1", "ci", "--network", "lab", "--start", "--wait", "--json")
            .json()
            .get("clones")
            .get(0);

    String address = clone.get("guestAddresses").get(0).asString();
    assertThat(address).startsWith("198.51.100.");
    assertThat(vms.virsh("domifaddr ci")).contains(address + "/");
    assertThat(vms.fails("vm clone gold@v1 mute --network none --start --wait"))
        .contains("no channel");
    assertThat(vms.fails("vm clone gold@v1 off --wait")).contains("--start");
  }
}
