// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A clone has the disks of its snapshot, whatever has happened to the original's since.
@Tag("libvirt")
class CloneDisksIT {
  private static final String CARD =
      "<interface type='user'><model type='virtio'/><rom enabled='no'/></interface>";

  private static LibvirtDaemon daemon;
  private MirrorBed bed;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHost() throws IOException {
    bed = new MirrorBed(daemon);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  /// The PCI bus and slot of each disk.
  private List<String> addresses(String vm) throws IOException {
    return Pattern.compile("(?s)<disk .*?<address type='pci'.*?(bus=\\S+ slot=\\S+)")
        .matcher(bed.host.libvirt.stored(vm))
        .results()
        .map(match -> match.group(1))
        .toList();
  }

  private void attach(String device) throws IOException {
    bed.edit("web", xml -> xml.replace("</devices>", device + "</devices>"));
  }

  private String newDisk(String device) throws IOException {
    return MirrorBed.disk(bed.image("new-" + device + ".raw", "-f raw %s 4M"), device);
  }

  @Test
  void anAdoptedVmOnQ35() throws IOException {
    bed.define(new VirtInstall(List.of("--machine", "q35")), "web", CARD + bed.disks("web"));
    bed.edit(
        "web", xml -> xml.replace("<target dev='vdb'", "<serial>db</serial><target dev='vdb'"));
    bed.ok("vm adopt %s --pool p --yes".formatted(bed.address("web")));
    List<byte[]> contents = bed.contents("web");
    List<String> before = addresses("web");
    bed.ok("vm snapshot web@v1");

    // A card takes the address of vdb, and the first card leaves a gap before vda.
    bed.virsh("detach-disk web vdb --config");
    attach(CARD);
    bed.edit("web", xml -> xml.replaceFirst("(?s)<interface.*?</interface>", ""));
    bed.edit("web", xml -> xml.replace("'vda'", "'vdc'"));
    bed.ok("disk rename p/web-vdb detached");
    bed.ok("vm clone web@v1 test --cloud-init /dev/null --start");
    bed.virsh("destroy test");

    MirrorBed.assertEqual(bed.contents("test").subList(0, 2), contents);
    assertThat(addresses("test")).hasSize(3).startsWith(before.toArray(String[]::new)).isSorted();
    assertThat(bed.host.libvirt.stored("test")).contains("<serial>db<", "'vda'", "<interface");

    bed.ok("disk delete p/detached --with-snapshots --yes");
    assertThat(bed.fails("vm clone web@v1 partial")).contains("Disk vdb");
    assertThat(bed.files("partial")).hasSize(1);
  }

  @Test
  void aMirroredVm() throws IOException {
    bed.define(VirtInstall.BIOS, "web", CARD + bed.disks("web"));
    bed.protect("web", "");
    List<byte[]> first = bed.contents("web");
    bed.ok("vm snapshot web@v1");

    bed.virsh("detach-disk web vdb --config");
    attach(newDisk("vdc"));
    bed.edit("web", xml -> xml.replaceFirst("(?s)<interface.*?</interface>", ""));
    bed.write("web");
    bed.ok("vm clone web now");
    MirrorBed.assertEqual(bed.contents("now"), bed.contents("web"));

    assertThat(bed.ok("vm clone web@v1 then --cloud-init /dev/null")).contains("vdc");
    MirrorBed.assertEqual(bed.contents("then").subList(0, 2), first);
    assertThat(addresses("then")).hasSize(3).isSorted();
  }
}
