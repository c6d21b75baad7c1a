// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.relocate.ReleaseVm;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.VmOperations;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// A VM with direct backups enters a pool and leaves it, and keeps its backups.
@Tag("libvirt")
class DirectAdoptionIT {
  private static LibvirtDaemon daemon;
  private DirectBed bed;
  private MirrorBed vms;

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
    bed = new DirectBed(daemon);
    vms = bed.vms;
    bed.removePools();
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private void startProtected(String vm) throws IOException {
    vms.define(vm);
    vms.virsh("start --paused " + vm);
    vms.write(vm);
    bed.protectAll();
  }

  private String id(String vm) {
    return bed.host.cli.ok("vm", "show", vm, "--json").json().findValue("id").asString();
  }

  /// The next night adds a correct backup to the same history, and nothing is reported.
  private void assertBackupsContinue(String vm, String id) throws IOException {
    List<String> earlier = bed.names("usb", vm);
    vms.write(vm);
    bed.night();
    assertThat(bed.names("usb", vm)).hasSizeGreaterThan(1).contains(earlier.getFirst());
    bed.assertNewestIsCurrent("usb", vm);
    assertThat(id(vm)).isEqualTo(id);
    assertThat(vms.ok("vm show %s --timeline".formatted(vm))).contains("@" + earlier.getFirst());
    assertThat(vms.problems()).isEmpty();
  }

  private ReleaseVm release(boolean deleteSnapshots) {
    return new ReleaseVm("web", bed.host.folder.resolve("out").toString(), false, deleteSnapshots);
  }

  private Path outDirectory() throws IOException {
    Path out = Files.createDirectory(bed.host.folder.resolve("out"));
    LibvirtDaemon.give(out);
    return out;
  }

  @Test
  void theBackupsContinueThroughAnAdoptionAndARelease() throws IOException {
    startProtected("web");
    String id = id("web");
    long process = bed.qemuPid("web");
    List<byte[]> direct = vms.contents("web");
    assertThat(vms.ok("vm snapshot web@direct")).contains("backed up");

    vms.write("web");
    List<byte[]> adopted = vms.contents("web");
    assertThat(vms.ok("vm snapshot web@pooled --adopt")).contains("atomic snapshot of 2 disks");
    assertThat(vms.virsh("checkpoint-list --name web")).isBlank();
    assertBackupsContinue("web", id);
    assertThat(bed.qemuPid("web")).isEqualTo(process);

    vms.ok("vm clone web@direct old");
    MirrorBed.assertEqual(vms.contents("old"), direct);
    vms.ok("vm revert web@direct --restart --yes");
    MirrorBed.assertEqual(vms.contents("web"), direct);
    vms.ok("vm revert web@pooled --restart --yes");
    MirrorBed.assertEqual(vms.contents("web"), adopted);
    vms.write("web");
    bed.night();
    String fromPool = bed.names("usb", "web").getLast();
    List<byte[]> inPool = vms.contents("web");

    Path out = outDirectory();
    assertThat(vms.ok("vm release web --to " + out)).contains("repo::usb continue");
    assertBackupsContinue("web", id);
    List<Path> files = vms.files("web");
    assertThat(files).allSatisfy(file -> assertThat(file).startsWithRaw(out));

    vms.ok("vm restore repo::usb/web@direct --replace --restart --yes");
    MirrorBed.assertEqual(vms.contents("web"), direct);
    String reverted = vms.ok("vm revert web@%s --restart --yes".formatted(fromPool));
    MirrorBed.assertEqual(vms.contents("web"), inPool);
    vms.follow(reverted.strip() + " --yes", "to undo");
    MirrorBed.assertEqual(vms.contents("web"), direct);
    assertThat(vms.files("web")).isEqualTo(files);
    assertThat(vms.isOff("web")).isFalse();

    vms.ok("vm snapshot web@again --adopt");
    assertBackupsContinue("web", id);
  }

  @Test
  void aLongerRetentionReachesTheBackupsOfAnAdoptedVm() throws IOException {
    startProtected("web");
    vms.write("web");
    vms.ok("vm snapshot web@named");
    vms.write("web");
    vms.ok("vm snapshot web@first --adopt");

    vms.ok("vm protect web --keep 12h");

    assertThat(bed.names("usb", "web")).contains("named");
    assertThat(vms.ok("backup list usb --json")).contains("12h,7d");
  }

  @ParameterizedTest
  @CsvSource({"record, 1, true", "record, 2, false", "placement, 1, true", "placement, 1, false"})
  void aKilledAdoptionIsRepeatedOrCompletedByUpkeep(String step, int number, boolean repeated)
      throws IOException {
    startProtected("web");
    String id = id("web");
    bed.kill(
        "vm-adopt",
        step,
        number,
        VmOperations.SNAPSHOT,
        new SnapshotVm("web", "first", false, null, false, null, null, false, null, true, null));
    if (repeated) {
      assertThat(vms.ok("vm snapshot web@first --adopt")).contains("atomic snapshot of 2 disks");
    }
    assertBackupsContinue("web", id);
  }

  @ParameterizedTest
  @CsvSource({"switch, 1", "switch, 2", "delete, 2", "placement, 1"})
  void aKilledReleaseIsRepeated(String step, int number) throws IOException {
    startProtected("web");
    String id = id("web");
    vms.ok("vm snapshot web@first --adopt");
    vms.write("web");
    vms.virsh("destroy web");
    List<byte[]> expected = vms.contents("web");
    Path out = outDirectory();

    bed.kill("vm-release", step, number, RelocateOperations.RELEASE_VM, release(true));
    MirrorBed.assertEqual(vms.contents("web"), expected);
    vms.ok("vm release web --delete-snapshots --yes --to " + out);

    MirrorBed.assertEqual(vms.contents("web"), expected);
    assertThat(vms.ok("disk list -H")).isBlank();
    assertBackupsContinue("web", id);
  }

  @Test
  void allVmsLeaveWithTheirOwnFiles() throws IOException {
    vms.define("web");
    vms.ok("vm snapshot %s@first --adopt".formatted(vms.address("web")));
    vms.write("web");
    vms.ok("vm clone web copy");
    vms.write("copy");
    vms.write("web");
    List<byte[]> original = vms.contents("web");
    List<byte[]> clone = vms.contents("copy");
    Path out = outDirectory();

    vms.define(VirtInstall.BIOS, "rescue", MirrorBed.disk(vms.files("copy").getFirst(), "vda"));
    assertThat(vms.fails("vm release copy --delete-snapshots --yes --to " + out))
        .contains("rescue");
    assertThat(vms.fails("vm release --all --delete-snapshots -n --to " + out))
        .contains("vm copy: not released");
    assertThat(out).isEmptyDirectory();
    vms.virsh("undefine rescue");
    assertThat(vms.fails("vm release --all --delete-snapshots --to " + out)).contains("--yes");
    String released = vms.ok("vm release --all --delete-snapshots --yes --to " + out);

    assertThat(released.substring(released.indexOf("vm web")))
        .contains("copy: none")
        .doesNotContain("copy: about");
    MirrorBed.assertEqual(vms.contents("web"), original);
    MirrorBed.assertEqual(vms.contents("copy"), clone);
    for (String vm : List.of("web", "copy")) {
      for (Path file : vms.files(vm)) {
        QemuTools.require().img("check", file.toString()).ok();
        assertThat(QemuTools.require().img("info", file.toString()).ok().out())
            .doesNotContain("backing");
      }
      vms.virsh("start --paused " + vm);
    }
    assertThat(vms.ok("vm list -H") + vms.ok("disk list -H")).isBlank();
    assertThat(bed.allocated("varve/layers")).isLessThan(DirectBed.MIB);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aNewHomeContinuesTheBackups(boolean adopted) throws IOException {
    startProtected("web");
    String id = id("web");
    List<byte[]> first = vms.contents("web");
    String oldest = bed.names("usb", "web").getFirst();
    if (adopted) {
      vms.ok("vm snapshot web@first --adopt");
    }
    vms.write("web");
    bed.host.hide(bed.host.home);
    bed.host.passHours(1);

    bed.addRepository("usb");
    bed.protectAll();
    assertThat(vms.ok("disk list -H").contains("main/web")).isEqualTo(adopted);

    assertBackupsContinue("web", id);
    vms.ok("vm restore repo::usb/web@%s --replace --restart --yes".formatted(oldest));
    MirrorBed.assertEqual(vms.contents("web"), first);
  }

  @Test
  void aSharedBaseIsCopiedOnceWhileItIsUnchanged() throws IOException {
    Path base = vms.image("box.raw", "-f raw %s 0");
    FindingBed.shell("head -c 16M /dev/urandom >" + base);
    List<Long> sizes = new ArrayList<>();
    for (String vm : List.of("one", "two", "changed")) {
      if (vm.equals("changed")) {
        FindingBed.shell(
            "cp -p %s %1$s.old; printf other | dd of=%1$s conv=notrunc; touch -r %1$s.old %1$s"
                .formatted(base));
      }
      vms.define(
          VirtInstall.BIOS,
          vm,
          MirrorBed.disk(vms.image(vm + ".qcow2", "-f qcow2 -F raw -b " + base + " %s"), "vda"));
      vms.write(vm);
      List<byte[]> expected = vms.contents(vm);
      vms.ok("vm snapshot %s@first --adopt".formatted(vms.address(vm)));
      MirrorBed.assertEqual(vms.contents(vm), expected);
      sizes.add(bed.allocated("varve/layers"));
    }
    assertThat(sizes.get(1) - sizes.get(0)).isLessThan(4L * DirectBed.MIB);

    List<byte[]> second = vms.contents("two");
    vms.ok("vm delete one --grace none --yes");
    MirrorBed.assertEqual(vms.contents("two"), second);
  }

  @Test
  void theRecordsOfDirectBackupsAreNoPool() throws IOException {
    startProtected("web");
    vms.ok("vm snapshot web@named");
    SoftAssertions softly = new SoftAssertions();
    for (String command :
        List.of(
            "pool list",
            "disk list",
            "vm list",
            "status",
            "vm show web",
            "vm protect web --show",
            "vm protect --all --show --libvirt " + daemon.uri(),
            "vm protect web --keep 14d",
            "backup now",
            "upkeep",
            "runs",
            "doctor",
            "replica list",
            "replica send vm:web repo::usb",
            "schedule list",
            "vm revert web@named --restart --dry-run",
            "vm restore repo::usb/web --replace --restart --yes",
            "vm delete web@named --dry-run",
            "vm delete web@named --yes",
            "vm delete web --dry-run",
            "vm delete web --yes")) {
      if (command.equals("upkeep")) {
        vms.write("web");
        bed.host.passHours(24);
      }
      Cli.Result result = bed.host.cli.ok(command.split(" "));
      softly.assertThat(result.out() + result.err()).as(command).doesNotContain("records");
    }
    softly.assertAll();
    assertThat(bed.names("usb", "web")).doesNotContain("named");
    bed.protectAll();
    assertThat(vms.fails("vm adopt web --pool records")).contains("reserved");
    assertThat(vms.fails("disk create records/lab 1M")).contains("reserved");
    assertThat(vms.fails("vm restore repo::usb/web --as copy --pool records")).contains("reserved");
  }

  @Test
  void aDetachedDiskIsNamedWithoutThePoolOfItsRecord() throws IOException {
    StringBuilder disks = new StringBuilder();
    for (String device : List.of("vda", "vdb", "vdc")) {
      disks.append(MirrorBed.disk(vms.image(device + ".raw", "-f raw %s 1M"), device));
    }
    vms.define(VirtInstall.BIOS, "web", disks.toString());
    bed.protectAll();
    vms.virsh("detach-disk web vdb --config");
    vms.virsh("detach-disk web vdc --config");
    vms.ok("backup create vm:web usb");

    assertThat(vms.fails("status")).contains("--forget-disk web-vdb").doesNotContain("records");
    assertThat(vms.ok("vm protect web --forget-disk web-vdb")).doesNotContain("records");
    // Programs may have the whole address.
    vms.ok("vm protect web --forget-disk records/web-vdc");
    assertThat(vms.ok("replica list -H")).contains("records/web\t");
    assertThat(bed.host.cli.run("status").out()).doesNotContain("--forget-disk");
  }

  @Test
  void theRuleCoversARestoredCopyAndFailsUntilItDoes() throws IOException {
    startProtected("web");
    bed.host.pool("main");
    vms.ok("vm restore repo::usb/web --pool main --as copy --libvirt " + daemon.uri());
    vms.define("later");
    assertThat(vms.fails("status")).contains("later");

    bed.night();

    bed.assertNewestIsCurrent("usb", "copy");
    bed.assertNewestIsCurrent("usb", "later");
    vms.ok("status");
  }
}
