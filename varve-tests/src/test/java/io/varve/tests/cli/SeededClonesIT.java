// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `vm clone` with seeds, without a guest. `dev/full-guest/clone-template` boots such clones.
@Tag("libvirt")
class SeededClonesIT {
  private static final String PASSWORD = "hunter2";
  private static LibvirtDaemon daemon;
  private MirrorBed bed;
  private Path userData;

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
    userData =
        Files.writeString(
            bed.host.folder.resolve("user-data"),
            "password: " + PASSWORD + "\r\n",
            StandardCharsets.UTF_16);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private void template(String devices) throws IOException {
    bed.host.libvirt.define(
        "debian", "<devices>" + bed.host.libvirt.diskXml("debian", "vdb") + devices + "</devices>");
    bed.ok("vm snapshot debian@v1");
  }

  private String content(String disk) {
    return new String(
        bed.host.cli.ok("disk", "read", disk, "0", "64K").bytes(), StandardCharsets.ISO_8859_1);
  }

  private String cdrom(String label, String device) throws IOException {
    Path file = bed.host.folder.resolve(label + ".iso");
    ToolRun.of(List.of("xorrisofs", "-V", label, "-o", file.toString(), userData.toString())).ok();
    return "<disk type='file' device='cdrom'><source file='%s'/><target dev='%s'/></disk>"
        .formatted(file, device);
  }

  @Test
  void theSeedReplacesTheOriginalsAndFollowsItsClone() throws IOException {
    template(cdrom("cidata", "hda") + cdrom("tools", "hdb"));
    assertThat(bed.ok("vm clone debian@v1 web -n 2 --start --cloud-init " + userData))
        .contains("the original's cloud-init seed")
        .doesNotContain("machine ID");
    assertThat(bed.virsh("list --name")).contains("web-001", "web-002");
    assertThat(bed.virsh("domblklist web-002"))
        .contains("tools.iso")
        .containsPattern("vdc +" + bed.host.libvirt.file("p/web-002-seed"))
        .doesNotContain("cidata.iso");

    bed.ok("vm clone web-001 next --cloud-init /dev/null");
    assertThat(bed.files("next")).hasSize(3);
    assertThat(content("p/next-seed")).contains("'next'").doesNotContain(PASSWORD);
    assertThat(bed.ok("vm clone web-001 twin -n 2")).containsOnlyOnce("machine ID").contains("MAC");
    assertThat(content("p/twin-002-seed")).contains("'web-001'");

    bed.ok("vm protect web-002 --keep 7d --to other");
    bed.virsh("destroy web-002");
    bed.ok("vm delete web-002 --undefine --yes");
    assertThat(bed.ok("disk list")).doesNotContain("p/web-002");
    bed.ok("vm restore other/web-002 --pool p --libvirt " + daemon.uri());
    assertThat(content("p/web-002-seed")).contains("#cloud-config\npassword: " + PASSWORD + "\n");
    assertThat(bed.files("web-002")).contains(bed.host.libvirt.file("p/web-002-seed"));
  }

  /// Reading a disk requires the role of an operator, which `RolesTest` checks.
  @Test
  void onlyTheSeedHasTheUserData() throws IOException {
    template("");
    Path network =
        Files.writeString(bed.host.folder.resolve("network"), "version: 2\n# " + PASSWORD);
    String options = " --json --cloud-init " + userData + " --network-config " + network;
    assertThat(
            bed.ok("vm clone debian@v1 web" + options)
                + bed.fails("vm clone debian@v1 web" + options)
                + bed.virsh("dumpxml web"))
        .doesNotContain(PASSWORD);
    Files.delete(network);
    Path seed = bed.host.libvirt.file("p/web-seed");
    assertThat(
            ToolRun.of(List.of("grep", "-rl", PASSWORD, bed.host.folder.toString())).out().lines())
        .containsExactly(seed.toString());
    assertThat(Files.getPosixFilePermissions(seed)).doesNotContain(PosixFilePermission.OTHERS_READ);
  }

  @Test
  void aFailureRemovesAllClonesButAFailedStartKeepsThem() throws IOException {
    template(
        "<serial type='file'><source path='%s/missing/log'/></serial>".formatted(bed.host.folder));
    bed.define("web-002");
    assertThat(bed.fails("vm clone debian@v1 web -n 2 --cloud-init " + userData))
        .contains("web-002");
    assertThat(bed.ok("disk list") + bed.virsh("list --all")).doesNotContain("web-001", "seed");

    assertThat(bed.fails("vm clone debian@v1 app --start --cloud-init " + userData))
        .contains("app did not start");
    assertThat(bed.files("app")).hasSize(2);
  }

  @Test
  void refusesBeforeAnythingIsCreated() throws IOException {
    template("");
    assertThat(bed.fails("vm clone debian web --ssh-key " + bed.host.secret("BEGIN PRIVATE KEY")))
        .contains(".pub");
    assertThat(bed.fails("vm clone debian web.example -n 2 --cloud-init " + userData))
        .contains("host name");
    Cli withoutTools =
        new Cli(bed.host.home, Map.of("PATH", bed.host.folder.toString()), InstantSource.system());
    assertThat(withoutTools.run("vm", "clone", "debian", "web", "--sysprep").err())
        .contains("guestfs-tools");
    assertThat(bed.ok("disk list") + bed.ok("snapshot list p/debian")).doesNotContain("web");
  }

  @Test
  void theOutputClaimsNoIdentityThatTheClonesMayLack() throws IOException {
    template("");
    Files.writeString(userData, "#cloud-config\nhostname: fixed\nssh_deletekeys: false\n");
    assertThat(bed.ok("vm clone debian@v1 web --cloud-init " + userData))
        .contains(
            "SSH host keys, static IP addresses", "does not run cloud-init", "/var/lib/cloud/seed")
        .doesNotContain("host name web", "for a new identity");
  }

  /// `apt remove cloud-init` leaves `/etc/cloud`. A script answers for such a guest, because the
  /// appliance takes too long to boot.
  @Test
  void sysprepRefusesUserDataIfCloudInitWasRemoved() throws IOException {
    template("");
    for (String tool : List.of("guestfish", "virt-sysprep")) {
      Path script =
          Files.writeString(
              bed.host.folder.resolve(tool),
              """
              #!/bin/sh
              while read -r command word; do
                case $command$word in echo*) echo "$word" ;; */usr/*) echo false ;; -is-*) echo true ;; esac
              done
              """);
      Files.setAttribute(script, "unix:mode", 0700);
    }
    Cli varve =
        new Cli(bed.host.home, Map.of("PATH", bed.host.folder.toString()), InstantSource.system());
    assertThat(
            varve
                .run("vm", "clone", "debian", "web", "--sysprep", "--cloud-init=" + userData)
                .err())
        .contains("no cloud-init");
    assertThat(bed.ok("disk list") + bed.ok("snapshot list p/debian"))
        .doesNotContain("web", "sysprep");
  }

  @Test
  void aCloneOfPlainQemuNamesTheDiskThatItsSeedReplaces() throws IOException {
    template("");
    cdrom("cidata", "hda");
    bed.ok("disk import p/old " + bed.host.folder + "/cidata.iso --format=raw");
    bed.ok("clone fast p/debian@v1 plain");
    TestVm vm =
        new TestVm(
            "seeded-plain", bed.host.libvirt.file("p/plain"), bed.host.libvirt.file("p/old"));
    bed.ok("vm add plain " + vm.address());
    vm.end();
    assertThat(bed.ok("vm clone plain web --cloud-init " + userData))
        .contains("dropped disk p/old: the original's cloud-init seed");
  }
}
