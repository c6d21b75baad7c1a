// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// `vm protect --leave-disks` and `--all`, and what follows from their snapshots.
@Tag("libvirt")
class LeaveDisksIT {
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

  @Test
  void protectsARunningVmAndChangesNothing() throws IOException {
    bed.define("web");
    bed.virsh("start web --paused");
    String definition = bed.host.libvirt.stored("web");
    assertThat(bed.protect("web", "-n")).contains("vdb as p/web-vdb", "needs about 3");
    assertThat(bed.ok("disk list")).doesNotContain("web");
    bed.host.repository();
    bed.protect("web", "--to other --to repo::store --test-boot 1w --pattern SeaBIOS");
    bed.write("web");
    List<byte[]> expected = bed.contents("web");
    bed.pull("web", "second");
    assertThat(Files.size(bed.host.snapshotFile("p/web@second"))).isLessThan(1 << 20);
    for (String command :
        List.of(
            "disk write p/web 0 --pattern 0x01 --length 4K",
            "disk resize p/web 1G",
            "disk path p/web",
            "snapshot create p/web@x",
            "snapshot revert p/web@second --yes",
            "disk delete p/web --with-snapshots --yes",
            "clone fast p/web x")) {
      assertThat(bed.fails(command)).contains("mirror");
    }
    for (String command :
        List.of(
            "vm snapshot web@x --memory",
            "vm define web",
            "vm delete web --undefine --yes",
            "vm release web --to " + bed.host.folder)) {
      assertThat(bed.fails(command)).contains("keeps its own disks");
    }
    assertThat(bed.ok("vm snapshot web@third")).doesNotContain(".qcow2");
    bed.ok("vm clone web@second twin");
    MirrorBed.assertEqual(bed.contents("twin"), expected);
    bed.host.passHours(24);
    assertThat(bed.ok("upkeep")).contains("took @auto");
    bed.ok("vm restore repo::store/web --pool p --as drill --libvirt " + daemon.uri());
    MirrorBed.assertEqual(bed.contents("drill"), bed.contents("web"));
    bed.ok("status");
    bed.ok("doctor");
    bed.ok("vm protect web --off");
    assertThat(bed.ok("vm delete web --yes")).doesNotContain("undefine");
    bed.write("web");
    assertThat(bed.host.libvirt.stored("web")).isEqualTo(definition);
  }

  @Test
  void aDomainIsFoundByItsNameAndToldThatItsDisksStay() throws IOException {
    Cli varve = bed.host.cli;
    String domain = "Windows 11";
    bed.define("web");
    bed.virsh("domrename web 'Windows 11'");
    try {
      varve.ok(
          "vm", "protect", bed.address(domain), "--leave-disks", "--pool", "p", "--keep", "7d");
      varve.ok("vm", "snapshot", domain + "@one");
      varve.ok("vm", "protect", domain, "--to", "other");
      varve.ok("vm", "snapshot", domain + "@two");
      varve.ok("vm", "replicate", domain, "other");
      varve.ok("replica", "send", domain, "other", "--no-snapshot");
      varve.ok("schedule", "set", "vm:" + domain, "--keep", "9d");
      assertThat(varve.ok("vm", "protect", domain, "--show", "-H").out()).contains("keep\t9d");
      assertThat(varve.ok("snapshot", "find", domain).out()).contains("two");
      varve.ok("vm", "delete", domain + "@one", "--yes");
      varve.ok("vm", "restore", "other/" + domain + "@one", "--to-original", "--dry-run");
      assertThat(varve.ok("vm", "delete", domain, "-n").out())
          .startsWith("vm Windows-11: would delete only its mirrors");
      assertThat(varve.ok("vm", "show", domain).out())
          .containsOnlyOnce("@two")
          .containsPattern("@one .*vm revert +other")
          .containsPattern("@two .*vm revert +the mirrors, other");
      assertThat(varve.refused(2, "vm", "delete", domain).err())
          .contains("deletes 2 mirrors", "the domain and its disks stay");
    } finally {
      bed.virsh("domrename 'Windows 11' web");
    }
    assertThat(varve.ok("vm", "snapshot", "web@renamed").err())
        .contains("VM 'Windows-11' is now 'web'");
    assertThat(bed.ok("vm delete web --yes")).contains("the domain and its disks stay");
  }

  @Test
  void readsAStoppedVmOnlyAfterAChangeAndAdoptsItWithItsHistory() throws IOException {
    bed.define("web");
    bed.protect("web", "--to other --at 02:00");
    bed.host.passHours(24);
    assertThat(bed.ok("upkeep")).doesNotContain("took");
    bed.write("web");
    // The clock is at 06:00.
    bed.host.passHours(18);
    assertThat(bed.ok("upkeep")).doesNotContain("took");
    bed.host.passHours(3);
    assertThat(bed.ok("upkeep")).contains("took");
    List<byte[]> early = bed.contents("web");
    bed.pull("web", "early");
    bed.virsh("start web --paused");
    bed.write("web");
    String adopt = "vm adopt " + bed.address("web") + " --pool p";
    assertThat(bed.fails(adopt)).contains("Shut it down");
    bed.virsh("destroy web");
    List<byte[]> last = bed.contents("web");
    bed.ok(adopt);
    bed.host.assertStarts("web");
    MirrorBed.assertEqual(bed.contents("web"), last);
    bed.host.passHours(24);
    bed.ok("upkeep");
    bed.assertStored("other/web", "adopted", last);
    bed.ok("status");
    bed.ok("vm revert web@early --restart --yes");
    MirrorBed.assertEqual(bed.contents("web"), early);
  }

  @ParameterizedTest
  @ValueSource(strings = {"vm define web", "vm restore other/web --replace --yes"})
  void bringsBackAnUndefinedDomainWithItsFirmware(String command) throws IOException {
    bed.define(VirtInstall.UEFI, "web");
    bed.virsh("start web --paused");
    bed.protect("web", "--to other");
    List<byte[]> expected = bed.contents("web");
    byte[] variables = Files.readAllBytes(daemon.variables("web"));
    bed.pull(
        "web",
        "last",
        "copy",
        () -> Files.write(daemon.variables("web"), new byte[variables.length]));
    bed.ok("upkeep");
    bed.write("web");
    bed.killPull("web", "verify", false);
    assertThat(bed.fails("disk read p/web 0 512")).contains("incomplete");
    bed.virsh("destroy web; undefine web --nvram");
    assertThat(bed.fails("status"))
        .containsSubsequence(
            "If its disks still exist", "discards the writes", "varve vm define web");
    bed.ok(command);
    assertThat(daemon.variables("web")).hasBinaryContent(variables);
    bed.host.assertStarts("web");
    MirrorBed.assertEqual(bed.contents("web"), expected);
    bed.host.passHours(24);
    bed.ok("upkeep");
    bed.ok("status");
  }

  @Test
  void theRuleCoversNewDomainsAndRespectsOwnSettings() throws IOException {
    for (String vm : List.of("web", "own", "test-1", "gone")) {
      bed.define(vm);
    }
    bed.virsh("start gone --paused; undefine gone");
    bed.host.vm("pooled");
    bed.define(VirtInstall.BIOS, "netboot", "");
    bed.protect("own", "--to other");
    bed.ok("vm restore other/own --pool p --as copy --libvirt " + daemon.uri());
    String all = "vm protect --all --libvirt " + daemon.uri();
    for (String wrong :
        List.of("", "--keep 24h --at 02:00", "--keep 7d --at 25:00", "--keep 7d --to nowhere")) {
      bed.fails(all + " --pool p " + wrong);
    }
    assertThat(bed.host.home.resolve("host-rules")).doesNotExist();
    assertThat(bed.ok(all + " --pool p --keep 3d --to other --except test-* --yes"))
        .contains(
            "vm web: protected",
            "vm pooled: protected",
            "gone: transient",
            "vm netboot: protected",
            "vm copy: protected",
            "vm own: protected",
            "test-1: excepted");
    bed.define("late");
    assertThat(bed.ok("upkeep")).contains("now protected", "p/late: sent");
    assertThat(bed.ok("upkeep")).doesNotContain("now protected");
    assertThat(bed.files("late")).contains(bed.host.folder.resolve("late.qcow2"));
    bed.ok("status");
    bed.ok("vm protect late --off");
    assertThat(bed.ok(all + " --keep 2d --yes")).contains("late: has its own", "keep 2 daily");
    String snapshots = bed.ok("snapshot list -H other/web");
    bed.replace("web");
    for (int day = 0; day < 3; day++) {
      bed.host.passHours(24);
      bed.host.upkeep();
    }
    assertThat(bed.ok("snapshot list -H other/web")).isEqualTo(snapshots);
    assertThat(bed.ok("snapshot list -H p/web")).containsOnlyOnce("storage");
    assertThat(bed.ok(all + " --off"))
        .contains("vm web-2: no longer protected", "own: has its own", "the rule is removed")
        .doesNotContain("vm own");
    bed.define("after");
    bed.host.upkeep();
    assertThat(bed.ok("vm list -H")).doesNotContain("after");
  }

  @Test
  void recommendsItForVagrantAndContinuesWithANewDomainOnRequest() throws IOException {
    bed.define("web");
    bed.virsh("desc web --config Source: /srv/lab/Vagrantfile");
    assertThat(bed.ok("vm protect %s --pool p --keep 7d -n".formatted(bed.address("web"))))
        .contains("Vagrant", "--leave-disks");
    bed.protect("web", "--exclude vdb --to other");
    bed.ok("status");
    bed.replace("web");
    bed.fails("vm snapshot web@other");
    assertThat(bed.ok("vm protect web --leave-disks --exclude none"))
        .contains("continues this history");
    bed.host.libvirt.store(
        bed.host
            .libvirt
            .stored("web")
            .replace(
                "</devices>",
                MirrorBed.disk(bed.image("new.raw", "-f raw %s 4M"), "vdc") + "</devices>"));
    bed.host.passHours(24);
    bed.ok("upkeep");
    bed.ok("status");
    assertThat(bed.ok("disk list other")).contains("web-vdc");
    bed.ok("vm remove web");
    bed.protect("web", "");
    bed.pull("web", "again");
    bed.host.pool("third");
    bed.ok("vm move web --pool third");
    bed.ok("pool rescan third --yes");
    bed.write("web");
    bed.pull("web", "moved");
  }
}
