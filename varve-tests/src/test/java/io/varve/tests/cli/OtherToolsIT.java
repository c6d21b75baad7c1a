// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.Shards;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A protected VM beside virsh and virt-clone. [OtherToolsModelIT] has the remaining tools.
@Tag("libvirt")
@Shards(2)
class OtherToolsIT {
  private static LibvirtDaemon daemon;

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

  private static OtherToolsBed bed() throws IOException {
    return new OtherToolsBed(daemon, "qcow2", "vda");
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aSnapshotKeepsItsDescriptionAndItsMemory(boolean external) throws IOException {
    try (OtherToolsBed bed = bed()) {
      bed.power(true);
      // A register of the clock's RAM, which a boot would not set.
      String select =
          "qemu-monitor-command web --hmp 'o /b 0x70 0x7e'; qemu-monitor-command web --hmp ";
      bed.virsh("suspend web; " + select + "'o /b 0x71 0x5a'");
      String name = bed.libvirtSnapshot(external ? "--memspec " + bed.folder + "/memory" : "");
      bed.virsh("resume web");
      bed.write();
      assertThat(bed.ok("vm take-in web --dry-run")).contains("would become @" + name);
      bed.fix(FindingCode.FOREIGN_SNAPSHOT);
      assertThat(bed.folder.resolve("memory")).doesNotExist();
      assertThat(bed.ok("snapshot show p/web@" + name)).contains("from a click");
      assertThat(bed.ok("audit")).contains("web@" + name);
      bed.assertProtected();
      bed.ok("vm revert web@%s --resume --yes".formatted(name));
      assertThat(bed.virsh("suspend web; " + select + "'i /b 0x71'")).contains("= 0x5a");
      assertThat(bed.read(bed.top())).isEqualTo(bed.snapshots.get(name));
    }
  }

  @Test
  void upkeepTakesInOnlyRecordedSnapshotsThatNobodyReads() throws Exception {
    try (OtherToolsBed bed = bed()) {
      bed.ok("vm protect web --take-in auto");
      bed.power(true);
      Path base = bed.top();
      String name = bed.libvirtSnapshot("--disk-only");
      Process reader = new ProcessBuilder("sleep", "600").redirectInput(base.toFile()).start();
      try {
        assertThat(bed.ok("upkeep")).doesNotContain("took in");
        assertThat(bed.run("vm take-in web").err()).contains("process " + reader.pid());
        bed.ok("status");
      } finally {
        reader.destroyForcibly().waitFor();
      }
      assertThat(bed.ok("upkeep")).contains("as @" + name);
      OtherTool.FORGOTTEN_OVERLAY.verify(bed, true);
    }
  }

  @Test
  void aSnapshotThatLibvirtDoesNotKnowGetsARecord() throws IOException {
    try (OtherToolsBed bed = bed()) {
      QemuTools.require().img("snapshot", "-c", "manual", bed.top().toString()).ok();
      bed.ok("vm take-in web");

      assertThat(bed.ok("snapshot show p/web@manual")).containsPattern("state +crash");
    }
  }

  @Test
  void aLossNeedsConsent() throws IOException {
    try (OtherToolsBed bed = bed()) {
      bed.power(true);
      bed.libvirtSnapshot("--memspec " + bed.folder + "/memory");
      Files.delete(bed.folder.resolve("memory"));
      assertThat(bed.run("vm take-in web").err()).contains("the memory of", "--allow-loss");
      bed.host.follow(bed.findings().getFirst().alternatives().getFirst());
      bed.assertProtected();
    }
  }

  @Test
  void aRecordThatOutlivedItsOverlayIsNoSnapshot() throws IOException {
    try (OtherToolsBed bed = bed()) {
      bed.power(true);
      bed.virsh(
          "snapshot-create-as web stale --disk-only --diskspec vda,file="
              + bed.folder
              + "/overlay");
      bed.write();
      bed.virsh("blockcommit web vda --active --shallow --pivot");
      bed.ok("status");
      bed.libvirtSnapshot("--disk-only");
      assertThat(bed.ok("vm take-in web")).contains("'stale' has no data").doesNotContain("@stale");
      bed.virsh("snapshot-delete web stale --metadata");
      bed.assertProtected();
    }
  }

  @Test
  void theHookRefusesTheImageFromBeforeTheAdoption() throws IOException {
    Assumptions.assumeTrue("root".equals(System.getProperty("user.name")), "the hook needs root");
    try (OtherToolsBed bed = new OtherToolsBed(daemon, "raw", "vda")) {
      String anew = bed.original.replaceFirst("<uuid>.*</uuid>", "");
      bed.virsh("undefine web");
      bed.host.libvirt.store(anew);
      String old = bed.host.libvirt.stored("web");
      assertThat(daemon.virsh("start web").err()).contains("its former image");
      bed.fix(FindingCode.DISK_DISPLACED);
      bed.assertProtected();

      bed.host.libvirt.store(old);
      FindingBed.shell(daemon.virsh("start web").err().replaceFirst("(?s).*anyway: ", ""));
      bed.power(true);
      bed.snapshots.put("before-take-in", List.copyOf(bed.data));
      bed.data = new ArrayList<>(bed.read(bed.top()));
      bed.write();
      bed.fix(FindingCode.DISK_DISPLACED);
      bed.assertProtected();

      bed.power(false);
      bed.host.libvirt.store(old);
      assertThat(daemon.virsh("start web").err()).contains("its former image");
      bed.ok("vm remove web");
      bed.power(true);
    }
  }

  @Test
  void theHookStartsANewVmOnANewImageAtTheFormerPath() throws IOException {
    Assumptions.assumeTrue("root".equals(System.getProperty("user.name")), "the hook needs root");
    try (OtherToolsBed bed = new OtherToolsBed(daemon, "raw", "vda")) {
      Path image = Path.of(bed.original.replaceFirst("(?s).*?<source file='([^']*)'.*", "$1"));
      Files.delete(image);
      LibvirtDaemon.give(Files.write(image, new byte[1 << 20]));
      bed.virsh("undefine web");
      bed.host.libvirt.store(bed.original.replaceFirst("<uuid>.*</uuid>", ""));

      daemon.virsh("start web --paused").ok();
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void anOldDefinitionDoesNotHideNewerWrites(boolean overlay) throws IOException {
    try (OtherToolsBed bed = bed()) {
      String old = overlay ? bed.host.libvirt.stored("web") : bed.original;
      if (overlay) {
        bed.libvirtSnapshot("--disk-only");
      } else {
        bed.virsh(
            "start web; blockcopy web vda %s/copy --transient-job --pivot; destroy web"
                .formatted(bed.folder));
        bed.host.upkeep();
      }
      bed.write();
      Path newest = bed.top();
      bed.host.libvirt.store(old);
      bed.host.passHours(24);
      assertThat(bed.run("upkeep").code()).isOne();
      assertThat(bed.findings())
          .singleElement()
          .matches(item -> item.urgent() && item.message().contains(newest + ", which may have"));
      bed.host.libvirt.store(bed.original.replace(bed.folder + "/vda.img", newest.toString()));
      bed.ok("vm take-in web");
      bed.assertProtected();
    }
  }

  @Test
  void filesThatWereOverwrittenAreLosses() throws IOException {
    try (OtherToolsBed bed = bed()) {
      bed.power(true);
      String first = bed.libvirtSnapshot("--memspec " + bed.folder + "/memory");
      Path middle = bed.top();
      bed.write();
      bed.libvirtSnapshot("--memspec " + bed.folder + "/memory");
      assertThat(bed.run("vm take-in web").err())
          .contains("the memory of snapshot '%s'".formatted(first));
      assertThat(bed.run("vm protect web --keep 2d").out()).contains("not fully protected");
      bed.virsh("blockcommit web vda --shallow --wait --top " + middle);
      assertThat(bed.run("vm take-in web").err())
          .contains("'%s', whose file has changed".formatted(first));
    }
  }

  @Test
  void aMoveDoesNotDropInternalSnapshots() throws IOException {
    try (OtherToolsBed bed = bed()) {
      bed.power(true);
      bed.libvirtSnapshot("");
      assertThat(bed.run("vm move web --pool other").err())
          .contains("would lose its internal snapshots");
      bed.ok("vm take-in web");
      bed.assertData();
    }
  }

  @Test
  void aCheckpointKeepsTheChangesOfADeletedSnapshot() throws IOException {
    try (OtherToolsBed bed = bed()) {
      bed.virsh("start web; checkpoint-create-as web base");
      bed.write();
      bed.snapshot();
      bed.deleteSnapshots();
      String name = bed.libvirtSnapshot("--disk-only");
      bed.ok("vm take-in web");
      assertThat(
              FindingBed.shell(
                  "nbdinfo --map=qemu:dirty-bitmap:base -- [ qemu-nbd -r -B base %s ]"
                      .formatted(bed.host.snapshotFile("p/web@" + name))))
          .contains("dirty");
    }
  }

  @Test
  void anotherDomainOfTheSameNameCanBeProtected() throws IOException {
    try (OtherToolsBed bed = bed()) {
      bed.virsh("undefine web");
      Path image = bed.folder.resolve("new.qcow2");
      OtherToolsBed.img("create -q -f qcow2 " + image + " 8M");
      daemon.define("web", image);
      assertThat(bed.findings())
          .extracting(AttentionItem::code)
          .containsExactly(FindingCode.DOMAIN_MISSING);
      bed.ok("vm protect %s#web --pool p --keep 2d".formatted(daemon.uri()));
      assertThat(bed.read(bed.host.libvirt.file("p/web-deleted"))).isEqualTo(bed.data);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aCommitByRootKeepsTheCurrentData(boolean running) throws IOException {
    try (LibvirtDaemon root = LibvirtDaemon.startAsRoot();
        OtherToolsBed bed = new OtherToolsBed(root, "qcow2", "vda")) {
      bed.ok("upkeep");
      bed.power(true);
      bed.virsh("blockcommit web vda --active --pivot" + (running ? "" : " --shallow"));
      bed.write();
      bed.power(running);
      bed.host.upkeep();
      bed.host.upkeep();
      bed.fix(FindingCode.CHAIN_CHANGED);
      bed.ok("scrub p/web --repair --discard-changes --yes");
      bed.ok("pool rescan p --yes");
      bed.assertProtected();
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"vm list", "upkeep", "scrub p"})
  void aCommitIntoASnapshotWithoutChecksumsIsReportedUntilAccepted(String between)
      throws IOException {
    try (LibvirtDaemon root = LibvirtDaemon.startAsRoot();
        OtherToolsBed bed = new OtherToolsBed(root, "qcow2", "vda")) {
      String changed = bed.snapshot();
      bed.power(true);
      bed.write();
      bed.virsh("blockcommit web vda --active --pivot --shallow");
      bed.power(false);
      bed.run(between);
      bed.fix(FindingCode.CHAIN_CHANGED);
      assertThat(bed.run("vm revert web@%s --yes".formatted(changed)).err())
          .contains("changed by another program");
      bed.host.upkeep();
      bed.fix(FindingCode.CHECKSUM_MISMATCH);
      bed.snapshots.put(changed, List.copyOf(bed.data));
      bed.assertProtected();
    }
  }

  @Test
  void aPoolThatIsSwappedUnderARunningVmIsNotMisread() throws IOException {
    try (OtherToolsBed bed = bed()) {
      bed.power(true);
      FindingBed.shell("cd %s && mv pool old && cp -a old pool".formatted(bed.folder));
      bed.write();
      bed.virsh("suspend web");
      assertThat(bed.run("vm snapshot web@stale").err()).contains("was replaced while the VM runs");
      bed.virsh(
          "blockcopy web vda %s/rescued --transient-job --wait --pivot".formatted(bed.folder));
      bed.fix(FindingCode.DISK_DISPLACED);
      bed.assertProtected();
    }
  }

  @Test
  void theBaseOfAnUnregisteredDomainStays() throws IOException {
    try (OtherToolsBed bed = bed()) {
      Path base = bed.top();
      List<Integer> expected = List.copyOf(bed.data);
      bed.snapshot();
      Path overlay = bed.folder.resolve("overlay");
      OtherToolsBed.img("create -q -f qcow2 -F qcow2 -b %s %s".formatted(base, overlay));
      daemon.define("stranger", overlay);
      bed.write();
      bed.deleteSnapshots();
      bed.assertProtected();
      assertThat(bed.read(overlay)).isEqualTo(expected);

      bed.ok("vm protect %s#stranger --keep 2d".formatted(daemon.uri()));
      bed.ok("upkeep");
      bed.ok("pool collect p");
      assertThat(base).doesNotExist();
      assertThat(bed.read(bed.top("stranger", "vda"))).isEqualTo(expected);
      bed.assertData();
    }
  }

  @Test
  void theDiskUnderAnOverlayCannotChange() throws IOException {
    try (OtherToolsBed bed = bed()) {
      bed.libvirtSnapshot("--disk-only --diskspec vda,file=" + bed.folder + "/overlay");
      bed.write();
      for (String command :
          List.of(
              "snapshot revert p/web@adopted --yes",
              "snapshot create p/web@x",
              "disk resize p/web 16M",
              "disk write p/web 0 --pattern 9 --length 1M",
              "vm delete web --yes",
              "vm protect web --pool p",
              "vm define web")) {
        Cli.Result result = bed.run(command);
        assertThat(result.code()).as(command).isNotZero();
        assertThat(result.err()).as(command).contains("vm take-in");
      }
      bed.run("doctor p --fix");
      bed.fix(FindingCode.FOREIGN_SNAPSHOT);
      bed.assertProtected();
    }
  }

  @Test
  void theCloneOfVirtCloneCanBeProtected() throws IOException {
    try (OtherToolsBed bed = bed()) {
      FindingBed.shell(
          "XDG_CACHE_HOME=%s virt-clone --connect '%s' --original web --name twin --auto-clone"
              .formatted(bed.folder, daemon.uri()));
      List<Integer> expected = List.copyOf(bed.data);
      bed.fix(FindingCode.LIBVIRT_STORAGE_POOL);
      bed.deleteSnapshots();
      bed.assertProtected();
      bed.ok("vm protect %s#twin --keep 2d".formatted(daemon.uri()));
      assertThat(bed.read(bed.host.libvirt.file("p/twin"))).isEqualTo(expected);
      bed.ok("doctor p");
      bed.virsh("start twin --paused");
    }
  }
}
