// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.system.AttentionItem;
import io.varve.engine.model.Consistency;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.LoopDevice;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.Shards;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.UserPrincipal;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Pulls from unusual disks, with bitmaps, and through failures.
@Tag("libvirt")
@Shards(2)
class MirrorFaultsIT {
  private static LibvirtDaemon daemon;
  private MirrorBed bed;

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
    bed = new MirrorBed(daemon);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private String bitmaps() throws IOException {
    return bed.isOff("web")
        ? QemuTools.require()
            .img("info", "--backing-chain", bed.files("web").getFirst().toString())
            .ok()
            .out()
        : bed.virsh("qemu-monitor-command web query-named-block-nodes");
  }

  @Test
  void trustsABitmapOnlyWithinOneQemuAndLeavesOthersAlone() throws IOException {
    bed.define("web");
    bed.virsh(
        "start web --paused; checkpoint-create-as web theirs --diskspec vda --diskspec"
            + " vdb,checkpoint=no");
    assertThat(bed.protect("web", "--bitmaps")).contains("tainted");
    bed.write("web");
    assertThat(bed.pull("web", "a")).isEmpty();
    bed.io("web", "write -P 3 0 4M");
    bed.pull("web", "full");
    bed.virsh("blockresize web vda 1028; blockresize web vda 8192");
    bed.virsh("blockresize web vdb 1028; blockresize web vdb 4100");
    assertThat(bed.pull("web", "b")).isEmpty();
    bed.virsh("destroy web");
    // No bitmap records a change of the backing file.
    QemuTools.require().io(bed.host.folder.resolve("web-base.qcow2"), List.of("write -P 7 5M 1M"));
    bed.virsh("start web --paused");
    assertThat(bed.pull("web", "c")).contains("restarted");
    assertThat(bed.virsh("checkpoint-list web --name").strip()).isEqualTo("theirs");
    assertThat(bitmaps()).contains("varve-");
    bed.ok("vm protect web --no-bitmaps");
    assertThat(bitmaps()).contains("theirs").doesNotContain("varve-");
    bed.ok("vm protect web --bitmaps");
    bed.pull("web", "d");
    bed.virsh("destroy web");
    assertThat(bitmaps()).contains("theirs").doesNotContain("varve-");
    QemuTools.require().img("check", bed.files("web").getFirst().toString()).ok();
    Path job =
        Files.writeString(
            bed.host.folder.resolve("job.xml"),
            "<domainbackup mode='pull'><incremental>theirs</incremental><server transport='unix' socket='%s/s'/><disks><disk name='vda' type='file'><scratch file='%<s/scratch'/></disk></disks></domainbackup>"
                .formatted(bed.host.folder));
    bed.virsh("start web --paused; backup-begin web " + job);
    assertThat(bed.fails("vm snapshot web@busy")).contains("another backup");
    bed.virsh("backup-dumpxml web");
  }

  @Test
  void distrustsTheBitmapAfterThePoolWasRolledBack() throws IOException {
    bed.define("web");
    bed.virsh("start web --paused");
    bed.protect("web", "--bitmaps");
    List<Path> folders = List.of(bed.host.home, bed.host.folder.resolve("pool"));
    for (Path folder : folders) {
      ToolRun.of(List.of("cp", "-a", folder.toString(), folder + ".earlier")).ok();
    }
    // The first bitmap is removed at the second pull after it.
    bed.pull("web", "a");
    bed.pull("web", "b");
    for (Path folder : folders) {
      Files.move(folder, Path.of(folder + ".later"));
      Files.move(Path.of(folder + ".earlier"), folder);
    }
    assertThat(bed.pull("web", "c")).contains("read in full");
    assertThat(bed.pull("web", "d")).isEmpty();
  }

  @Test
  void aRefusedDefineKeepsTheMirrors() throws IOException {
    bed.define("web");
    bed.protect("web", "");
    bed.replace("web");
    String definition = bed.host.libvirt.stored("web");
    assertThat(bed.fails("vm define web")).contains("another domain");
    assertThat(bed.host.libvirt.stored("web")).isEqualTo(definition);
    assertThat(bed.ok("vm protect web --leave-disks")).contains("continues this history");
    bed.pull("web", "a");
  }

  @Test
  void theNamesakeOfARemovedVmGetsItsOwnSchedule() throws IOException {
    bed.define("web");
    bed.protect("web", "");
    bed.ok("vm remove web");
    assertThat(bed.protect("web", "")).contains("vm web: protected");
    bed.ok("vm remove web");
    bed.replace("web");
    assertThat(bed.protect("web", "")).contains("took @auto");
    bed.write("web");
    bed.host.passHours(24);
    assertThat(bed.ok("upkeep")).contains("took @auto");
  }

  @Test
  void aDeleteDoesNotInterruptAPull() throws IOException {
    bed.define("web");
    bed.protect("web", "");
    bed.pull(
        "web",
        "a",
        "verify",
        () ->
            assertThat(CompletableFuture.supplyAsync(() -> bed.fails("vm delete web --yes")).join())
                .contains("reading the disks"));
    bed.assertStored("p/web", "a", bed.contents("web"));
  }

  @Test
  void protectionEndsAlthoughAnImageIsMissing() throws IOException {
    bed.define("web");
    bed.protect("web", "--bitmaps");
    Files.delete(bed.files("web").getFirst());
    assertThat(bed.ok("vm protect web --off")).contains("no longer protected");
  }

  @Test
  void addingARemovedVmNamesTheCommandThatResumesItsMirrors() throws IOException {
    bed.define("web");
    bed.protect("web", "");
    bed.ok("vm remove web");
    String refusal = bed.fails("vm add web --libvirt " + bed.address("web"));
    bed.ok(refusal.replaceFirst("(?s).*: varve ", "").replace("'", ""));
    bed.write("web");
    bed.host.passHours(24);
    assertThat(bed.ok("upkeep")).contains("took @auto");
  }

  @Test
  void aBlockedStartKeepsTheSavedMemory() throws IOException {
    bed.define("web");
    bed.protect("web", "");
    bed.virsh("start web; managedsave web");
    bed.pull("web", "a", "verify", () -> assertThat(daemon.virsh("start web").exit()).isNotZero());
    assertThat(bed.virsh("start web; domstate web --reason")).contains("running (restored)");
  }

  @Test
  void internalSnapshotsKeepWorking() throws IOException {
    bed.define(
        VirtInstall.BIOS, "web", MirrorBed.disk(bed.image("web.qcow2", "-f qcow2 %s 8M"), "vda"));
    bed.virsh("start web --paused; snapshot-create-as web theirs");
    bed.protect("web", "--bitmaps");
    bed.write("web");
    assertThat(bed.pull("web", "a")).isEmpty();
    bed.virsh("snapshot-revert web theirs");
    assertThat(bed.pull("web", "b")).contains("reverted");
  }

  @Test
  void tracksTheChangesOfAnOldImage() throws IOException {
    bed.define(
        VirtInstall.BIOS,
        "web",
        MirrorBed.disk(bed.image("web.qcow2", "-f qcow2 -o compat=0.10 %s 8M"), "vda"));
    bed.virsh("start web --paused");
    bed.protect("web", "--bitmaps");
    bed.write("web");
    assertThat(bed.pull("web", "a")).isEmpty();
  }

  @Test
  void readsABlockDevice() throws IOException {
    try (LoopDevice loop = LoopDevice.require(bed.host.folder.resolve("volume"), 8 << 20)) {
      UserPrincipal owner = Files.getOwner(loop.path());
      try (Closeable _ = () -> Files.setOwner(loop.path(), owner)) {
        Files.setOwner(loop.path(), Files.getOwner(bed.host.folder));
        bed.define(
            VirtInstall.BIOS,
            "web",
            MirrorBed.disk(loop.path(), "vda")
                .replace("type='file'", "type='block'")
                .replace("file=", "dev="));
        bed.protect("web", "");
        bed.write("web");
        bed.host.passHours(24);
        assertThat(bed.ok("upkeep")).contains("took");
        bed.pull("web", "off");
        bed.virsh("start web --paused");
        bed.write("web");
        List<byte[]> expected = bed.contents("web");
        bed.pull("web", "on");
        bed.virsh("destroy web");
        bed.ok("vm clone web@on twin");
        MirrorBed.assertEqual(bed.contents("twin"), expected);
      }
    }
  }

  @Test
  void readsNetworkAndEncryptedDisks() throws IOException {
    bed.define(
        VirtInstall.BIOS,
        "web",
        bed.networkDisk(bed.image("remote.raw", "-f raw %s 4M"), "vda") + bed.encryptedDisk("vdb"));
    bed.virsh("start web --paused");
    assertThat(
            bed.fails(
                "vm protect %s --leave-disks --pool p --keep 7d".formatted(bed.address("web"))))
        .contains("--plain-mirror");
    bed.virsh(
        "qemu-monitor-command web --hmp '%s0/%s; qemu-monitor-command web --hmp '%1$s1/%2$s"
            .formatted(
                "qemu-io -d /machine/peripheral/virtio-disk",
                "virtio-backend \"write -P 5 0 4M\"'"));
    bed.protect("web", "--plain-mirror --to other");
    bed.ok("status");
    byte[] expected = new byte[4 << 20];
    Arrays.fill(expected, (byte) 5);
    bed.ok("vm clone web twin");
    bed.ok("vm restore other/web --pool p --as drill --libvirt " + daemon.uri());
    for (String copy : List.of("twin", "drill")) {
      bed.virsh("start --paused " + copy);
      MirrorBed.assertEqual(bed.contents(copy), List.of(expected, expected));
    }
    bed.virsh("destroy web");
    bed.ok("vm snapshot web@off");
    bed.assertStored("p/web", "off", List.of(expected, expected));
    bed.ok("vm protect web --exclude vdb");
    // Without the hook, a start is noticed afterwards.
    AtomicInteger reads = new AtomicInteger();
    bed.pull(
        "web",
        "started",
        "verify",
        () -> {
          if (reads.incrementAndGet() == 1) {
            bed.virsh("start web --paused; destroy web");
          }
        });
    assertThat(reads).hasValue(3);
    assertThat(bed.virsh("list --all")).doesNotContain("varve-read");
  }

  @Test
  void aRejectedDefinitionKeepsTheMirrors() throws IOException {
    Path emulator = bed.host.folder.resolve("emulator");
    Files.createSymbolicLink(emulator, daemon.images().resolveSibling("bin/qemu-system-x86_64"));
    bed.define("web");
    String definition = bed.host.libvirt.stored("web");
    bed.edit("web", xml -> xml.replaceFirst("(?<=<emulator>)[^<]*", emulator.toString()));
    bed.protect("web", "");
    bed.virsh("undefine web");
    Files.delete(emulator);
    assertThat(bed.fails("vm define web"))
        .contains("libvirt cannot define")
        .doesNotContain("continues");
    assertThat(bed.fails("disk path p/web")).contains("mirror");
    bed.host.libvirt.store(definition);
    bed.write("web");
    bed.pull("web", "a");
  }

  @Test
  void removesTheStoredBitmapsOfEarlierReleasesFromAVmThatIsOff() throws Exception {
    Path plain = bed.image("web.qcow2", "-f qcow2 %s 8M");
    bed.define(VirtInstall.BIOS, "web", MirrorBed.disk(plain, "vda") + bed.encryptedDisk("vdb"));
    bed.virsh("start web --paused");
    bed.protect("web", "--bitmaps --plain-mirror");
    String bitmap =
        "varve-%s-0"
            .formatted(
                bed.host.cli.ok("vm", "show", "web", "--json").json().findValue("id").asString());
    bed.virsh(
        "checkpoint-create-as web %s; checkpoint-delete web %<s --metadata; destroy web"
            .formatted(bitmap));
    assertThat(bitmaps()).contains("varve-");
    bed.ok("upkeep");
    assertThat(bitmaps()).doesNotContain("varve-");
    QemuTools.require().img("check", plain.toString()).ok();
    Callable<String> encrypted =
        () -> QemuTools.require().img("info", bed.files("web").getLast().toString()).ok().out();
    assertThat(encrypted.call()).contains("varve-");
    bed.ok("vm protect web --off");
    assertThat(encrypted.call()).doesNotContain("varve-");
  }

  @Test
  void readsAnExternalDataFileAndNoticesItsChanges() throws IOException {
    Path data = bed.host.folder.resolve("web.data");
    Path image = bed.image("web.qcow2", "-f qcow2 -o data_file=" + data + " %s 8M");
    LibvirtDaemon.give(data);
    bed.define(VirtInstall.BIOS, "web", MirrorBed.disk(image, "vda"));
    bed.io("web", "write -P 1 0 1M");
    bed.protect("web", "");
    QemuTools.require().io(image, List.of("write -P 2 0 4k"));
    bed.host.passHours(24);
    assertThat(bed.ok("upkeep")).contains("took");
    bed.pull("web", "a");
  }

  @Test
  void aMirrorThatCannotFitTakesNoSpaceAndStopsNoOtherVm() throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(bed.host.folder, 200 << 20)) {
      File space = small.root().toFile();
      bed.ok("pool create small " + small.root() + "/pool");
      Files.write(small.root().resolve("guests"), new byte[160 << 20]);
      bed.define("web");
      Path big = bed.image("big.raw", "-f raw %s 64M");
      bed.define(VirtInstall.BIOS, "big", MirrorBed.disk(big, "vda"));
      // Written zeros need no space.
      bed.io("big", "write -P 0 0 64M");
      bed.io("big", "write -P 7 0 17M");
      String protect = "vm protect %s --leave-disks --pool small --keep 7d --to other";
      assertThat(bed.ok(protect.formatted(bed.address("web")))).contains("about 3");
      long free = space.getUsableSpace();
      assertThat(bed.fails(protect.formatted(bed.address("big"))))
          .contains("will fail", "below 90%");
      assertThat(space.getUsableSpace()).isGreaterThan(free - (1 << 20));

      // The estimate fits, until the guests take the space.
      bed.io("big", "write -P 0 8M 9M");
      Path more = small.root().resolve("more");
      assertThatThrownBy(
              () -> bed.pull("big", "a", "copy", () -> Files.write(more, new byte[9 << 20])))
          .hasMessageContaining("do not fit");
      Files.delete(more);
      assertThat(space.getUsableSpace()).isGreaterThan(free - (1 << 20));

      bed.io("big", "write -P 7 0 17M");
      bed.write("web");
      bed.host.passHours(24);
      String upkeep = bed.fails("upkeep");
      assertThat(upkeep).contains("small/web: sent");
      assertThat(bed.problems()).extracting(AttentionItem::subject).containsExactly("big");
      bed.follow(upkeep, "--stop-at");
      assertThat(bed.host.cli.run("upkeep").out()).contains("small/big: sent");
    }
  }

  @Test
  void aPoolThatIsTooSmallIsRefusedOrReportedAtOnce() throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(bed.host.folder, 40 << 20)) {
      bed.ok("pool create small " + small.root() + "/pool");
      LibvirtDaemon.give(small.root().resolve("pool/layers"));
      for (String vm : List.of("big", "thin")) {
        bed.define(
            VirtInstall.BIOS, vm, MirrorBed.disk(bed.image(vm + ".raw", "-f raw %s 64M"), "vda"));
      }
      bed.io("big", "write -P 7 0 60M");
      bed.virsh("start big --paused; start thin --paused");
      String protect = "vm protect %s --leave-disks --pool small --keep 7d";
      String refusal = bed.fails(protect.formatted(bed.address("big")));
      assertThat(refusal).contains("need about 62", "available", "--pool OTHER");
      assertThat(bed.ok("disk list") + bed.ok("vm list -H")).doesNotContain("big");

      // The guest's writes need no space in that pool.
      bed.ok(protect.formatted(bed.address("thin")));
      bed.ok(protect.formatted(bed.address("big")).replace("small", "p"));
      assertThat(bed.problems()).isEmpty();
      bed.io("thin", "write -P 7 0 60M");
      assertThat(bed.fails("vm snapshot thin@full")).contains("varve vm move thin --pool OTHER");
      bed.ok("vm move thin --pool p");
      bed.ok("vm protect thin --keep 7d");
      assertThat(bed.problems()).isEmpty();
    }
  }

  @Test
  void storesNothingOfADiskThatAnotherHostWrites() throws IOException {
    Path volume = bed.image("volume.raw", "-f raw %s 4M");
    bed.define(VirtInstall.BIOS, "web", bed.networkDisk(volume, "vda"));
    bed.protect("web", "");
    assertThat(bed.ok("vm show web")).as("it has never run here").contains("crash");
    bed.virsh("start web --paused; destroy web");
    int[] value = {0};
    Closeable write =
        () ->
            ToolRun.of(
                    List.of(
                        "qemu-io",
                        "-f",
                        "raw",
                        "-c",
                        "write -P %d 0 4k".formatted(++value[0]),
                        "nbd+unix:///?socket=" + bed.host.folder.resolve("nbd-vda")))
                .ok();
    assertThatThrownBy(() -> bed.pull("web", "torn", "copy", write))
        .hasMessageContaining("changed while");
    assertThat(bed.pull("web", "off", "snapshot", () -> {}).reached()).isEqualTo(Consistency.OFF);
    bed.assertStored("p/web", "off", List.of(Files.readAllBytes(volume)));

    bed.virsh("start web --paused");
    try (LibvirtDaemon other = LibvirtDaemon.startWithoutHook()) {
      MirrorBed.migrate("web", daemon, other);
      // libvirt forgets the reason, which its log still has.
      daemon.restart();
      assertThat(bed.fails("vm snapshot web@away")).contains("migrated");
    }
    assertThat(bed.ok("vm show web")).doesNotContain("torn", "away");
    bed.virsh("start web --paused");
    bed.ok("vm snapshot web@back");
  }
}
