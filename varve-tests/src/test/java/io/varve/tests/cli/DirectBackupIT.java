// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.Restic;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.Shards;
import io.varve.testkit.VirtInstall;
import java.io.Closeable;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// What direct backups read, store and report.
@Tag("libvirt")
@Shards(2)
class DirectBackupIT {
  private static final int MIB = DirectBed.MIB;

  private static LibvirtDaemon daemon;
  private DirectBed bed;
  private MirrorBed vms;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startWithoutHook();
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
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  @Test
  void aNightReadsTheChangesOnceForAllRepositories() throws IOException {
    bed.addRepository("nas");
    bed.startWithData("web", "web.raw", 32);
    long pool = bed.allocated("pool");
    assertThat(bed.protect("web", "--to repo::nas")).contains("tainted");
    assertThat(bed.allocated("pool") - pool).isLessThan(2L * MIB);

    vms.write("web");
    long before = bed.bytesRead("web");
    assertThat(bed.night()).doesNotContain("read in full");
    assertThat(bed.bytesRead("web") - before).isBetween(MIB / 4L, 3L * MIB);
    bed.assertNewestIsCurrent("usb", "web");
    bed.assertNewestIsCurrent("nas", "web");
    bed.restic("nas").run("check").ok();
    assertThat(vms.problems()).isEmpty();

    vms.ok("vm protect web --no-bitmaps");
    assertThat(vms.virsh("qemu-monitor-command web query-named-block-nodes"))
        .doesNotContain("varve-");
    vms.ok("vm protect web --keep 8d");
    before = bed.bytesRead("web");
    bed.night();
    assertThat(bed.bytesRead("web") - before).isBetween(32L * MIB, 36L * MIB);
  }

  @Test
  void theRuleNeedsNoPoolAndContinuesPastAVmThatFails() throws IOException {
    Cli cli = new Cli(bed.host.folder.resolve("new-home"));
    vms.define("web");
    vms.define("lost");
    Files.delete(vms.files("lost").getFirst());
    cli.ok(
        "repo",
        "add",
        "usb",
        bed.host.folder + "/usb",
        "--password-file",
        bed.host.secret(Restic.PASSWORD).toString());
    String rule =
        "vm protect --all --direct --keep 7d --quiesce --to repo::usb --libvirt " + daemon.uri();
    cli.run((rule + " --dry-run").split(" "));
    assertThat(cli.ok("pool", "list", "-H").out()).isEmpty();

    assertThat(cli.run(rule.split(" ")).code()).isEqualTo(1);
    assertThat(cli.ok("pool", "list", "-H").out()).isEmpty();
    bed.assertNewestIsCurrent("usb", "web");
    assertThat(bed.names("usb", "lost")).isEmpty();
    Cli.Result status = cli.run("status");
    assertThat(status.code()).isNotZero();
    assertThat(status.out()).contains("lost").doesNotContain("--leave-disks");
    cli.ok((rule + " --except lost").split(" "));
    cli.ok("status");
  }

  @Test
  void aVmWhoseLastRepositoryIsForgottenFailsTheStatusAtOnce() throws IOException {
    bed.startWithData("web", "web.raw", 1);
    bed.protect("web", "");
    vms.ok("replica forget vm:web repo::usb");

    assertThat(vms.fails("status")).contains("has no repository").doesNotContain("snapshots only");
    bed.host.passHours(24);
    vms.fails("upkeep");
    assertThat(vms.problems())
        .extracting(AttentionItem::code)
        .containsExactly(FindingCode.SCHEDULE_BLOCKED);

    bed.host.follow(vms.problems().getFirst().fix());
    assertThat(vms.problems()).isEmpty();
    bed.assertNewestIsCurrent("usb", "web");
  }

  @Test
  void aSnapshotThatAsksForAnAdoptionDoesNotBecomeABackup() throws IOException {
    vms.define("web");
    bed.protect("web", "");

    assertThat(vms.ok("vm snapshot web@one --adopt")).contains("atomic snapshot");
    assertThat(bed.names("usb", "web")).doesNotContain("one");
  }

  @Test
  void theRuleDoesNotRequireAnAgentOfAnAdoptedVm() throws IOException {
    bed.host.vm("web");
    vms.virsh("start web");
    vms.ok(
        "vm protect --all --direct --pool p --keep 7d --quiesce --to repo::usb --libvirt "
            + daemon.uri());
    assertThat(bed.night()).contains("no guest agent");
    assertThat(bed.names("usb", "web")).hasSize(2);
    assertThat(vms.problems()).isEmpty();

    vms.ok("vm protect web --quiesce");
    bed.host.passHours(24);
    assertThat(vms.fails("upkeep")).contains("not quiesced");
  }

  @Test
  void theTrackingLeavesNothingInTheImageAndAllowsInternalSnapshots() throws IOException {
    Path image = vms.image("web.qcow2", "-f qcow2 %s 8M");
    vms.define(VirtInstall.BIOS, "web", MirrorBed.disk(image, "vda"));
    vms.io("web", "write -P 9 0 8M");
    vms.virsh("start web --paused; snapshot-create-as web theirs");
    bed.protect("web", "");
    vms.write("web");
    assertThat(bed.backUp("web", "a")).doesNotContain("read in full");

    vms.virsh("snapshot-revert web theirs");
    assertThat(bed.backUp("web", "b")).contains("read in full", "reverted");
    vms.virsh("destroy web --graceful");
    assertThat(QemuTools.require().img("info", image.toString()).ok().out())
        .doesNotContain("bitmaps");
    QemuTools.require().check(image).assertClean();
  }

  @Test
  void aWriteThatBypassesQemuIsFoundAndNamesTheBackupsInDoubt() throws IOException {
    Path image = bed.startWithData("web", "web.raw", 8);
    bed.protect("web", "");
    String first = bed.names("usb", "web").getFirst();
    // The reads after the first check chunks 1, 2 and so on.
    try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "rw")) {
      file.seek(2 * MIB / 4);
      file.write(new byte[4096]);
    }
    vms.ok("vm snapshot web@doubtful");
    assertThat(vms.problems()).isEmpty();

    assertThat(vms.ok("vm snapshot web@whole")).contains("read in full");
    bed.assertNewestIsCurrent("usb", "web");
    AttentionItem finding = vms.problems().getFirst();
    assertThat(finding.toString()).contains("@doubtful").doesNotContain("@whole", first);
    bed.night();
    assertThat(vms.problems()).hasSize(1);
    bed.host.follow(vms.problems().getFirst().fix());
    assertThat(vms.problems()).isEmpty();
  }

  @Test
  void damagedOrOutdatedChunkIdsCostOneFullRead() throws IOException {
    bed.startWithData("web", "web.raw", 8);
    bed.protect("web", "");
    Path ids = Path.of(FindingBed.shell("ls %s/chunk-ids/*".formatted(bed.host.home)).strip());
    assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(ids)))
        .isEqualTo("rw-------");
    byte[] old = Files.readAllBytes(ids);
    bed.backUp("web", "a");
    bed.backUp("web", "b");
    Files.write(ids, old);
    assertThat(bed.backUp("web", "c")).contains("read in full", "bitmap");

    byte[] damaged = Files.readAllBytes(ids);
    damaged[damaged.length - 10] ^= 1;
    Files.write(ids, damaged);
    assertThat(bed.backUp("web", "d")).contains("read in full", "checksum");
    assertThat(bed.backUp("web", "e")).doesNotContain("read in full");
  }

  @Test
  void aRawDiskThatShrinksAndGrowsAgainLosesItsEnd() throws IOException {
    bed.startWithData("web", "web.raw", 8);
    bed.protect("web", "");
    vms.virsh("blockresize web vda 2100; blockresize web vda 8192");
    vms.io("web", "write -P 1 7M 64k");
    bed.backUp("web", "a");
    assertThat(vms.problems()).isEmpty();
  }

  @Test
  void aDriveThatReturnsGetsTheChunksThatItLacks() throws IOException {
    bed.addRepository("second");
    bed.startWithData("web", "web.raw", 16);
    bed.protect("web", "--to repo::second --away 14d");
    bed.host.hide(bed.host.folder.resolve("second"));
    for (int night = 0; night < 2; night++) {
      vms.write("web");
      bed.night();
    }
    bed.host.unhide();
    long before = bed.bytesRead("web");
    vms.ok("upkeep");
    assertThat(bed.bytesRead("web") - before).isLessThan(4L * MIB);
    bed.assertNewestIsCurrent("second", "web");
    assertThat(vms.problems()).isEmpty();

    bed.host.hide(bed.host.folder.resolve("second"));
    bed.host.hide(bed.host.folder.resolve("usb"));
    bed.host.passHours(24);
    assertThat(vms.fails("upkeep")).contains("none of its repositories is connected");
    assertThat(vms.problems()).isNotEmpty();
    bed.host.unhide();
    vms.write("web");
    vms.ok("upkeep");
    bed.assertNewestIsCurrent("usb", "web");
    assertThat(vms.problems()).isEmpty();
  }

  @Test
  void theRuleAllowsAnAbsenceOfADriveThatIsAwayAlready() throws IOException {
    vms.define("db");
    vms.define("web");
    String rule =
        "vm protect --all --direct --pool p --keep 7d --libvirt %s --to repo::usb"
            .formatted(daemon.uri());
    vms.ok(rule);
    bed.host.hide(bed.host.folder.resolve("usb"));
    bed.addRepository("second");
    vms.ok(rule + " --to repo::second --away 14d");
    bed.assertNewestIsCurrent("second", "db");
  }

  @Test
  void backupsExpireWithTheRetention() throws IOException {
    vms.define("web");
    vms.ok(
        "vm protect %s --direct --pool p --keep 2d --to repo::usb".formatted(vms.address("web")));
    for (int night = 0; night < 3; night++) {
      vms.write("web");
      bed.night();
    }
    assertThat(bed.names("usb", "web")).hasSize(2);
    bed.assertNewestIsCurrent("usb", "web");
  }

  @Test
  void atTheScratchLimitTheGuestWritesAndTheBackupContinues() throws IOException {
    try (ScratchFileSystem drive = ScratchFileSystem.xfs(bed.host.folder);
        ScratchFileSystem _ = MirrorSpaceIT.withoutSystemDrive(daemon);
        Closeable _ = () -> daemon.virsh("destroy web")) {
      bed.startWithData("web", "xfs/web.raw", 40);
      bed.protect("web", "");
      Path data = bed.host.folder.resolve("data");
      FindingBed.shell("head -c 40M /dev/urandom >" + data);
      LibvirtDaemon.give(data);
      vms.io("web", "write -s %s 0 40M".formatted(data));
      long stored = bed.allocated("usb");
      long read = bed.bytesRead("web");
      Path rest = drive.root().resolve("rest");
      Closeable fill =
          () -> {
            long bytes = drive.root().toFile().getUsableSpace() - MIB;
            FindingBed.shell("fallocate --length %d %s".formatted(bytes, rest));
            vms.io("web", "write -P 8 0 8M");
            vms.awaitWatchdog("web");
            Files.delete(rest);
          };
      assertThat(bed.backUp("web", "a", "read", DirectBed.atCall(30, fill)))
          .contains("later instant");
      bed.assertNewestIsCurrent("usb", "web");
      assertThat(bed.allocated("usb") - stored).isLessThan(42L * MIB);
      assertThat(bed.bytesRead("web") - read).isLessThan(70L * MIB);
    }
  }

  @Test
  void aKilledFirstBackupKeepsItsIndexedPacks() throws IOException {
    Path image = bed.startWithData("web", "web.raw", 1);
    bed.protect("web", "");
    vms.virsh("destroy web");
    FindingBed.shell("head -c 360M /dev/urandom >" + image);
    vms.virsh("start web --paused");
    bed.killBackup("web", "read", 350);
    assertThat(bed.names("usb", "web")).hasSize(1);
    long stored = bed.allocated("usb");
    vms.ok("vm snapshot web@whole");
    assertThat(bed.allocated("usb") - stored).isLessThan(120L * MIB);
    vms.ok("backup check usb --read-data");
  }

  @Test
  void aKillAfterPublishingLeavesAWholeBackupAndLosesNoChange() throws IOException {
    bed.startWithData("web", "web.raw", 8);
    bed.protect("web", "");
    vms.write("web");
    bed.killBackup("web", "published", 1);
    MirrorBed.assertEqual(bed.restored("usb", "web", "killed"), vms.contents("web"));
    vms.write("web");
    bed.night();
    bed.assertNewestIsCurrent("usb", "web");
    assertThat(vms.problems()).isEmpty();
  }

  @Test
  void aKilledChangeOverIsRepeated() throws IOException {
    vms.define("web");
    vms.protect("web", "--to repo::usb");
    vms.write("web");
    vms.ok("vm snapshot web@local");
    List<byte[]> local = vms.contents("web");
    bed.kill(
        "free-mirrors",
        "cleared",
        1,
        ProtectionOperations.PROTECT,
        ProtectVm.of("web").direct(true).freeMirrors(true).build());
    vms.assertStored("p/web", "local", local);
    vms.write("web");
    bed.night();
    bed.assertNewestIsCurrent("usb", "web");
    assertThat(vms.ok("vm protect web --direct --yes")).contains("freed its mirrors");
    bed.backUp("web", "next");
    assertThat(vms.problems()).isEmpty();
  }

  @Test
  void aDetachedDiskIsNotReportedAsBackedUp() throws IOException {
    String two =
        MirrorBed.disk(vms.image("a.raw", "-f raw %s 1M"), "vda")
            + MirrorBed.disk(vms.image("b.raw", "-f raw %s 2M"), "vdb");
    vms.define(VirtInstall.BIOS, "web", two);
    bed.protect("web", "");
    vms.virsh("detach-disk web vdb --config");

    assertThat(vms.ok("backup create vm:web usb")).containsOnlyOnce("backed up as");
    assertThat(vms.ok("runs last")).contains("web ").doesNotContain("p/web-vdb");
    assertThat(vms.fails("status")).contains("--forget-disk p/web-vdb");
  }

  @Test
  void aNewDiskFailsTheStatusUntilItIsBackedUp() throws IOException {
    bed.startWithData("web", "web.raw", 1);
    bed.protect("web", "");
    vms.virsh(
        "attach-disk web %s vdb --persistent --subdriver raw"
            .formatted(vms.image("b.raw", "-f raw %s 2M")));

    assertThat(vms.fails("status"))
        .contains("its backups lack the disk vdb", "Back it up: ")
        .doesNotContain("in no pool");
    bed.host.follow(vms.problems().getFirst().fix());
    assertThat(vms.problems()).isEmpty();
    bed.assertNewestIsCurrent("usb", "web");
  }

  @Test
  void aSecondBackupOfADayKeepsTheOneWithAnExcludedDisk() throws IOException {
    String two =
        MirrorBed.disk(vms.image("a.raw", "-f raw %s 1M"), "vda")
            + MirrorBed.disk(vms.image("b.raw", "-f raw %s 2M"), "vdb");
    vms.define(VirtInstall.BIOS, "web", two);
    vms.ok(
        "vm protect %s --direct --pool p --keep 2d --to repo::usb".formatted(vms.address("web")));
    String first = bed.names("usb", "web").getFirst();
    vms.virsh(
        "attach-disk web %s vdc --config --subdriver raw"
            .formatted(vms.image("c.raw", "-f raw %s 3M")));
    assertThat(vms.ok("vm protect web --exclude vdb")).doesNotContain("deleted");
    assertThat(bed.names("usb", "web")).hasSize(2);
    assertThat(bed.restored("usb", "web", first).getLast()).hasSize(2 * MIB);
    vms.io("web", "write -P 1 0 4k");
    bed.night();
    assertThat(bed.names("usb", "web")).contains(first);
    vms.io("web", "write -P 2 0 4k");
    bed.night();
    assertThat(bed.names("usb", "web")).hasSize(2).doesNotContain(first);
  }

  @Test
  void theHostsShutdownEndsTheRead() throws Exception {
    bed.startWithData("web", "web.raw", 64);
    bed.protect("web", "--no-bitmaps");
    vms.ok("pool set p --read-rate 1M");
    Path bin = Files.createDirectory(bed.host.folder.resolve("bin"));
    Files.writeString(
        bin.resolve("systemctl"),
        "#!/bin/sh\nvirsh -c '%s' backup-dumpxml web >/dev/null && echo stopping\n"
            .formatted(daemon.uri()));
    assertThat(bin.resolve("systemctl").toFile().setExecutable(true)).isTrue();
    PackagedProgram.Ran ran =
        new PackagedProgram(bed.host.folder)
            .bash("PATH=%s:$PATH varve vm snapshot web@late".formatted(bin));
    assertThat(ran.err()).contains("shutting down");
    assertThat(ran.code()).isNotZero();
    vms.virsh("managedsave web");
    assertThat(bed.names("usb", "web")).doesNotContain("late");
  }

  @Test
  void aNetworkDiskThatAnotherHostWritesIsNotPublished() throws IOException {
    Path volume = vms.image("volume.raw", "-f raw %s 4M");
    FindingBed.shell("head -c 4M /dev/urandom >" + volume);
    vms.define(VirtInstall.BIOS, "web", vms.networkDisk(volume, "vda"));
    bed.protect("web", "");
    AtomicInteger value = new AtomicInteger();
    Closeable write =
        () ->
            FindingBed.shell(
                "qemu-io -f raw -c 'write -P %d 0 4k' 'nbd+unix:///?socket=%s/nbd-vda'"
                    .formatted(value.incrementAndGet(), bed.host.folder));
    assertThatThrownBy(() -> bed.backUp("web", "torn", "read", write))
        .hasMessageContaining("changed while");
    assertThat(bed.names("usb", "web")).doesNotContain("torn");

    write.close();
    vms.ok("vm snapshot web@off");
    MirrorBed.assertEqual(bed.restored("usb", "web", "off"), List.of(Files.readAllBytes(volume)));
    vms.virsh("start web --paused");
    vms.ok("vm snapshot web@on");
    MirrorBed.assertEqual(bed.restored("usb", "web", "on"), List.of(Files.readAllBytes(volume)));
  }

  @ParameterizedTest
  @ValueSource(strings = {"repo::usb --to other", "other", "none"})
  void upkeepDoesNotApplyAChangeOverThatWasRefused(String to) throws IOException {
    bed.startWithData("web", "web.raw", 4);
    String all = "vm protect --all --libvirt " + daemon.uri();
    vms.ok(all + " --pool p --keep 7d --to repo::usb");
    vms.ok("vm protect web --yes --to " + to);
    String refusal = vms.fails(all + " --direct");

    for (int night = 0; night < 2; night++) {
      vms.write("web");
      bed.host.passHours(24);
      assertThat(vms.fails("upkeep")).contains("the rule for all domains failed");
    }

    String disk = (to.equals("none") ? "p" : "other") + "/web";
    String newest =
        Pattern.compile("auto-%s-\\d+".formatted(bed.host.today()))
            .matcher(vms.ok("snapshot list " + disk))
            .results()
            .findFirst()
            .orElseThrow()
            .group();
    Path exported = bed.host.folder.resolve("newest.raw");
    vms.ok("disk export %s@%s %s --format raw".formatted(disk, newest, exported));
    assertThat(exported).hasBinaryContent(vms.contents("web").getFirst());
    String fix = "vm protect web --no-direct";
    assertThat(refusal).contains(fix);
    assertThat(vms.fails("status")).contains(fix);
    vms.ok(fix);
    bed.night();
    if (to.equals("none")) {
      assertThat(vms.fails("status")).contains("it lacks what the rule for all domains has");
      vms.ok("vm protect web --to repo::usb");
    }
    assertThat(vms.problems()).isEmpty();
  }

  @Test
  void anAutomaticReplicaOfFormerMirrorsFailsTheStatus() throws IOException {
    bed.startWithData("web", "web.raw", 4);
    vms.ok(
        "vm protect %s --leave-disks --pool p --keep 7d --to repo::usb"
            .formatted(vms.address("web")));
    vms.pull("web", "held");
    vms.ok("snapshot hold p/web@held");
    vms.ok("vm protect web --direct");
    vms.ok("replica send p/web other --follow --no-snapshot");

    assertThat(vms.problems())
        .extracting(AttentionItem::code)
        .containsExactly(FindingCode.REPLICA_BEHIND);

    bed.host.follow(vms.problems().getFirst().fix());
    vms.write("web");
    bed.night();
    assertThat(vms.problems()).isEmpty();
    assertThat(vms.ok("snapshot list other/web")).contains("auto-" + bed.host.today());
  }

  @Test
  void mirrorsAreFreedOnlyWithConsentAndWhenNothingNeedsThem() throws IOException {
    bed.startWithData("web", "web.raw", 16);
    vms.protect("web", "--to repo::usb");
    vms.write("web");
    vms.ok("vm snapshot web@local");
    List<byte[]> local = vms.contents("web");
    vms.ok("snapshot hold p/web@local");
    String held = vms.ok("vm protect web --direct --yes");
    assertThat(held).contains("keep their data", "is held");
    vms.assertStored("p/web", "local", local);

    vms.follow(held.replaceAll("\\. Then run.*", ""), "is held");
    assertThat(vms.ok("vm protect web --direct")).contains("@local", "--yes");
    vms.assertStored("p/web", "local", local);

    vms.write("web");
    assertThat(vms.ok("vm protect web --direct --yes")).contains("freed its mirrors");
    assertThat(bed.allocated("pool")).isLessThan(2L * MIB);
    assertThat(bed.names("usb", "web")).hasSizeGreaterThan(1);
    bed.assertNewestIsCurrent("usb", "web");
    assertThat(vms.problems()).isEmpty();

    vms.ok("vm protect web --no-direct");
    vms.pull("web", "mirrored");
    vms.ok("upkeep");
    assertThat(vms.problems()).isEmpty();
  }

  @Test
  void mirrorsStayIfOnlyTheyKeepASnapshotOrItsIntactData() throws IOException {
    Path image = bed.startWithData("web", "web.raw", 4);
    vms.virsh("destroy web");
    vms.protect("web", "--to repo::usb");
    String first = bed.names("usb", "web").getFirst();
    List<byte[]> old = vms.contents("web");
    FindingBed.shell(
        "pack=$(ls -S %s/usb/data/*/* | head -1); chmod u+w $pack; printf damage | dd of=$pack bs=1M seek=1 conv=notrunc"
            .formatted(bed.host.folder));
    FindingBed.shell("head -c 4M /dev/urandom >" + image);
    bed.host.passHours(24);
    assertThat(vms.fails("vm protect web --direct")).contains("its mirrors stay");
    assertThat(vms.ok("vm protect web --direct")).contains("only they keep @" + first);
    vms.assertStored("p/web", first, old);

    vms.define("db");
    vms.protect("db", "--to repo::usb");
    // A user's snapshot, although it is named like those of a transfer.
    vms.ok("vm snapshot db@copy-1");
    vms.ok("backup create vm:db usb --no-snapshot");
    assertThat(vms.ok("vm protect db --direct")).contains("only they keep @copy-1");
  }

  @Test
  void noCommandReadsTheAbsentDataAsZeros() throws IOException {
    vms.define("web");
    bed.protect("web", "");
    Path file = bed.host.folder.resolve("out.raw");
    for (String command :
        List.of(
            "disk read p/web 0 512",
            "disk export p/web " + file,
            "snapshot create p/web@x",
            "disk path p/web",
            "where p/web 0",
            "replica send vm:web other",
            "vm clone web twin",
            "vm define web")) {
      assertThat(vms.fails(command)).as(command).containsIgnoringCase("direct");
    }
    assertThat(file).doesNotExist();
    assertThat(vms.ok("disk list -H")).doesNotContain("other/", "twin");
  }

  @Test
  void anAdoptedVmContinuesItsBackups() throws IOException {
    vms.define("web");
    bed.protect("web", "");
    vms.write("web");
    List<byte[]> expected = vms.contents("web");
    vms.ok("vm adopt %s --pool p".formatted(vms.address("web")));
    MirrorBed.assertEqual(vms.contents("web"), expected);
    vms.write("web");
    bed.night();
    assertThat(bed.names("usb", "web")).hasSizeGreaterThan(1);
    bed.assertNewestIsCurrent("usb", "web");
    assertThat(vms.problems()).isEmpty();
  }
}
