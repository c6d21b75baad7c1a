// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuHolder;
import io.varve.testkit.Shards;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Jobs finish and free their space under a running libvirt VM, and its switch survives crashes.
@Tag("libvirt")
@Shards(3)
class ChainRefreshIT {

  private static LibvirtDaemon daemon;
  private RefreshBed bed;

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
  void createBed() throws IOException {
    bed = new RefreshBed(daemon);
    bed.mergeAtOnce();
  }

  @AfterEach
  void closeBed() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  private static void runJobs(Varve varve) {
    varve.jobs().runAll("own");
  }

  /// Each snapshot `sN` has the pattern N in the same range.
  private void rewrite(int first, int last, int mib) throws IOException {
    for (int i = first; i <= last; i++) {
      bed.write("web", i, 0, mib);
      bed.ok("vm snapshot web@s" + i);
    }
  }

  private void withoutRefresh(String command) {
    bed.ok("pool set own --auto-refresh off");
    bed.ok(command + " --background");
    Cli.Result upkeep = bed.cli.run("upkeep");
    assertThat(upkeep.code()).as(upkeep.out()).isZero();
  }

  private void startWithQueuedMerge() throws IOException {
    bed.start("web");
    rewrite(1, 2, 4);
    bed.write("web", 9, 1, 1);
    bed.ok("snapshot delete web@s1 --yes --background");
  }

  @Test
  void aDeleteFreesItsSpaceWithOnePivot() throws IOException {
    bed.start("web");
    rewrite(1, 4, 16);
    bed.write("web", 9, 1, 1);
    assertThat(bed.ok("snapshot delete web@s1 --dry-run").out()).contains("pauses");
    bed.ok("snapshot delete web@s1 web@s3 --yes --background");
    List<String> pivots = new ArrayList<>();

    bed.run(
        ChainRefreshIT::runJobs,
        step -> step.equals("handover/verify") && !pivots.add(bed.state("web")));

    assertThat(pivots).containsExactly("paused");
    assertThat(bed.state("web")).isEqualTo("running");
    assertThat(bed.usedMib()).isLessThan(36);
    assertThat(bed.liveLayers("web")).isEqualTo(3);
    bed.assertVmReads("web", 4, 9, 4);
    bed.assertStored("web@s2", 2, 2);
    bed.host.virsh("destroy web; start web");
    bed.assertVmReads("web", 4, 9, 4);
    bed.ok("pool set own --compact-depth off");
    bed.ok("doctor");
  }

  @Test
  void theNewestSnapshotIsFreedAndAPausedGuestStaysPaused() throws IOException {
    bed.start("web");
    rewrite(1, 1, 16);
    bed.write("web", 2, 1, 15);
    bed.host.virsh("suspend", "web");

    bed.ok("vm delete web@s1 --yes");

    assertThat(bed.usedMib()).isLessThan(19);
    assertThat(bed.state("web")).isEqualTo("paused");
    assertThat(bed.ok("job list --json").out()).doesNotContain("merge");
    bed.assertVmReads("web", 1, 2);
    bed.assertStored("web", 1, 2);
  }

  @Test
  void aLargeActiveLayerIsFrozenAndNotCopied() throws IOException {
    startWithQueuedMerge();
    bed.write("web", 7, 2, 80);
    List<Long> used = new ArrayList<>();

    bed.run(
        ChainRefreshIT::runJobs, step -> step.equals("handover/pivot") && !used.add(bed.usedMib()));

    assertThat(used).singleElement().matches(mib -> mib < 95);
    assertThat(bed.usedMib()).isLessThan(88);
    bed.assertVmReads("web", 2, 9, 7);
    Path active = bed.host.file("web");
    bed.ok("upkeep");
    assertThat(bed.host.file("web")).isEqualTo(active);
  }

  @Test
  void upkeepRefreshesOnlyIfItPaysAndIsAllowed() throws IOException {
    startWithQueuedMerge();
    bed.ok("upkeep");
    assertThat(bed.liveLayers("web")).isEqualTo(3);

    rewrite(3, 4, 24);
    bed.ok("snapshot delete web@s3 --yes --background");
    bed.ok("pool set own --auto-refresh off");
    bed.ok("upkeep");
    assertThat(bed.liveLayers("web")).isEqualTo(5);

    bed.ok("pool set own --auto-refresh on");
    bed.ok("upkeep");
    assertThat(bed.liveLayers("web")).isEqualTo(3);
    assertThat(bed.usedMib()).isLessThan(31);
  }

  @Test
  void aDeleteThatFreesAlmostNothingDoesNotPauseTheGuest() throws IOException {
    bed.start("web");
    bed.ok("vm snapshot web@empty");
    rewrite(1, 2, 4);
    Path active = bed.host.file("web");

    assertThat(bed.ok("snapshot delete web@empty --dry-run").out()).doesNotContain("pauses");
    assertThat(bed.ok("vm delete web@empty --yes").err()).contains("libvirt hook");
    assertThat(bed.host.file("web")).isEqualTo(active);
    assertThat(bed.liveLayers("web")).isEqualTo(4);

    bed.ok("vm delete web@s1 --yes");
    assertThat(bed.liveLayers("web")).isEqualTo(2);
    bed.assertVmReads("web", 2, 2);
  }

  @Test
  void aBackupPausesTheGuestOnlyIfUpkeepWould() throws IOException {
    bed.start("web");
    Path password =
        Files.writeString(Files.createTempFile(bed.host.folder, "password", ""), "secret");
    bed.ok("repo add store %s/store --password-file %s".formatted(bed.host.folder, password));
    for (int i = 1; i <= 3; i++) {
      bed.write("web", i, 0, 2);
      bed.ok("backup create vm:web store");
    }
    assertThat(bed.layerFiles()).hasSize(2);
    assertThat(bed.liveLayers("web")).isEqualTo(4);

    for (int i = 4; i <= 5; i++) {
      bed.write("web", i, 0, 24);
      bed.ok("backup create vm:web store");
    }
    assertThat(bed.liveLayers("web")).isEqualTo(2);
    bed.assertVmReads("web", 5, 5);
  }

  @Test
  void aRunningCloneIsRefreshedAndFlattened() throws IOException {
    bed.start("web");
    rewrite(1, 2, 16);
    bed.ok("clone fast web@s2 copy");
    bed.start("copy");
    bed.write("copy", 5, 1, 1);
    bed.write("web", 6, 0, 1);

    bed.ok("snapshot delete web@s1 --yes");
    assertThat(bed.usedMib()).isLessThan(21);

    bed.ok("clone flatten copy");
    assertThat(bed.liveLayers("copy")).isEqualTo(2);
    bed.ok("snapshot delete web@s2 --yes");
    bed.assertVmReads("copy", 2, 5, 2);
    bed.assertStored("copy", 2, 5, 2);
    bed.assertVmReads("web", 6, 2, 2);
    bed.ok("doctor");
  }

  @Test
  void aFlattenedDiskThatWasNotRefreshedIsSparedByMergesOfItsTemplate() throws IOException {
    bed.ok("disk write web 0 --pattern 1 --length 8M");
    bed.ok("snapshot create web@gold");
    bed.ok("clone fast web@gold copy");
    bed.ok("disk write web 0 --pattern 9 --length 1M");
    bed.start("copy");
    bed.host.virsh(
        "attach-disk", "copy", bed.file("web").toString(), "vdb", "--subdriver", "qcow2", "--live");
    withoutRefresh("clone flatten copy");

    withoutRefresh("snapshot delete web@gold --yes");

    bed.assertVmReads("copy", 1, 1);
    bed.assertStored("web", 9, 1);
  }

  @Test
  void aCompactionWaitsForTheRefreshOfAVmThatReadsWhatAMergeHasCopied() throws IOException {
    List.of(
            "pool set own --extended-l2 off",
            "disk create own/tpl 32M",
            "disk write tpl 0 --pattern 1 --length 16M",
            "snapshot create tpl@gold",
            "clone fast tpl@gold copy",
            "disk write tpl 0 --pattern 9 --length 8M",
            "disk write copy 2M --pattern 4 --length 1M",
            "disk write copy 20M --pattern 4 --length 4M",
            "pool set own --extended-l2 on",
            "snapshot create copy@a",
            "disk write copy 8K --pattern 1 --length 4K",
            "snapshot create copy@b",
            "snapshot delete tpl@gold --yes")
        .forEach(bed::ok);
    bed.start("copy");

    bed.assertVmReads("copy", 1);
    withoutRefresh("snapshot delete copy@a --yes");
    withoutRefresh("pool compact own --yes");
    assertThat(bed.ok("job list").out()).contains("waiting");
    bed.assertVmReads("copy", 1);

    bed.ok("pool set own --auto-refresh on");
    bed.ok("upkeep");
    bed.ok("upkeep");
    assertThat(bed.ok("job list --json").out()).doesNotContain("reclaim");
    bed.assertVmReads("copy", 1);
  }

  @Test
  void aMergeOfSeveralLayersNeverAppendsWhatTheVmReads() throws IOException {
    // QEMU reads the first sector at once, and would then have this L2 table in its cache.
    bed.ok("disk resize web 1G");
    bed.ok("disk write web 512M --pattern 1 --length 7M");
    bed.ok("snapshot create web@small");
    bed.ok("disk write web 519M --pattern 2 --length 8M");
    bed.ok("snapshot create web@large");
    bed.ok("snapshot create web@kept");
    bed.host.define("web", "<devices/>");
    bed.host.virsh("start", "web", "--paused");
    for (Path file : bed.layerFiles()) {
      LibvirtDaemon.give(file);
    }
    bed.host.virsh(
        "attach-disk", "web", bed.file("web").toString(), "vda", "--subdriver", "qcow2", "--live");

    withoutRefresh("snapshot delete web@small web@large --yes");

    bed.assertVmReadsAt(518, "web", 1, 2);
  }

  @Test
  void layersOfDifferentSizesMergeUnlessAnUnknownProgramReadsThem() throws IOException {
    bed.ok("disk write web 0 --pattern 1 --length 16M");
    bed.ok("snapshot create web@small");
    bed.ok("disk resize web 200M");
    bed.start("web");
    rewrite(2, 2, 1);
    try (QemuHolder reader = QemuHolder.io(bed.file("web@s2"), "-r")) {
      bed.cli.run("snapshot", "delete", "web@small", "--yes");
      assertThat(bed.ok("job list --json").out()).contains("process " + reader.pid());
    }

    bed.ok("job run");

    assertThat(bed.liveLayers("web")).isEqualTo(2);
    bed.assertVmReads("web", 2, 1);
    bed.assertStored("web@s2", 2, 1);
    bed.ok("doctor");
  }

  @ParameterizedTest
  @ValueSource(strings = {"nothing", "libvirtd", "qemu"})
  void aKillAtEachStepLosesNothing(String alsoKilled) throws IOException {
    bed.start("web");
    rewrite(1, 1, 1);
    int round = 1;
    for (String at :
        List.of(
            "chain-reopen/sibling",
            "chain-reopen/copy",
            "handover/start",
            "handover/started",
            "chain-reopen/switch",
            "handover/pivot",
            "handover/verify",
            "handover/resume",
            "chain-reopen/unlink",
            "chain-reopen/commit")) {
      round++;
      rewrite(round, round, 1);
      bed.write("web", 50 + round, 1, 1);
      bed.ok("snapshot delete web@s%d --yes --background".formatted(round - 1));
      assertThat(bed.run(ChainRefreshIT::runJobs, at::equals)).as(at).isTrue();
      int last = bed.state("web").equals("running") ? 100 + round : 50 + round;
      bed.write("web", last, 1, 1);
      if (alsoKilled.equals("libvirtd")) {
        daemon.restart();
      } else if (alsoKilled.equals("qemu")) {
        bed.host.virsh("destroy", "web");
      }

      bed.ok("upkeep");

      if (alsoKilled.equals("qemu")) {
        bed.host.virsh("start", "web");
      }
      assertThat(bed.state("web")).as(at).isEqualTo("running");
      assertThat(bed.layerFiles()).as(at).hasSize(2);
      bed.assertVmReads("web", round, last);
      bed.assertStored("web", round, last);
    }
  }

  @Test
  void aRefreshThatLibvirtMissedKeepsBothFiles() throws IOException {
    missPivot(false);
  }

  @Test
  void aMoveThatLibvirtMissedKeepsBothFiles() throws IOException {
    missPivot(true);
  }

  /// libvirt loses track in the same way if its daemon is killed after `job-complete`.
  private void missPivot(boolean move) throws IOException {
    startWithQueuedMerge();
    if (move) {
      bed.ok("job run");
    }
    assertThat(
            bed.run(
                move
                    ? varve -> varve.relocations().moveVm("web", "p", false, false)
                    : ChainRefreshIT::runJobs,
                "handover/pivot"::equals))
        .isTrue();
    Matcher job =
        Pattern.compile("copy-vda[^\"]*")
            .matcher(bed.host.virsh("qemu-monitor-command", "web", "query-jobs"));
    assertThat(job.find()).isTrue();
    String complete =
        "{\"execute\":\"job-complete\",\"arguments\":{\"id\":\"%s\"}}".formatted(job.group());
    assertThat(bed.host.virsh("qemu-monitor-command", "web", complete)).contains("return");
    bed.write("web", 77, 0, 1);

    Cli.Result refused = bed.cli.run("doctor", "own", "--fix");

    assertThat(refused.code()).as(refused.out() + refused.err()).isNotZero();
    assertThat(refused.out() + refused.err()).contains("disagree");
    assertThat(bed.cli.run("upkeep").code()).isNotZero();
    assertThat(bed.state("web")).isEqualTo("paused");

    bed.host.virsh("destroy", "web");
    assertThat(bed.cli.run("doctor", "own", "--fix").err()).contains("differs");
    Path pool = move ? bed.host.folder.resolve("pool") : bed.store.root().resolve("own");
    assertThat(pool.resolve("set-aside")).isDirectoryContaining("glob:**.qcow2");
    bed.host.virsh("start", "web");
    bed.assertVmReads("web", 2, 9);
  }

  @Test
  void aFullFileSystemLeavesTheGuestOnItsOldLayer() throws IOException {
    startWithQueuedMerge();
    Path active = bed.host.file("web");
    List<Path> filler = new ArrayList<>();

    bed.run(
        varve -> assertThatThrownBy(() -> runJobs(varve)).isInstanceOf(VarveException.class),
        step -> step.equals("chain-reopen/copy") && !filler.add(bed.store.fill()));

    assertThat(bed.state("web")).isEqualTo("running");
    assertThat(bed.host.file("web")).isEqualTo(active);
    Files.delete(filler.getFirst());
    bed.ok("pool collect own");
    assertThat(bed.liveLayers("web")).isEqualTo(2);
    bed.assertVmReads("web", 2, 9);
  }

  @Test
  void aFailedRefreshFailsTheCommandAndASkippedOneDoesNot() throws IOException {
    bed.start("web");
    rewrite(1, 3, 24);
    Path backup =
        Files.writeString(
            bed.host.folder.resolve("backup.xml"),
            """
            <domainbackup mode='pull'><server transport='unix' socket='%1$s/b'/>
              <disks><disk name='vda' type='file'><scratch file='%1$s/scratch'/></disk></disks>
            </domainbackup>
            """
                .formatted(bed.host.folder));
    bed.host.virsh("backup-begin", "web", backup.toString());
    assertThat(bed.ok("snapshot delete web@s1 --yes").err()).contains("keeps deleted layers");
    bed.ok("upkeep");
    bed.host.virsh("domjobabort", "web");

    // The copy gets this owner too, so that QEMU cannot open it.
    Files.setAttribute(bed.file("web"), "unix:uid", 0);
    Files.setAttribute(bed.file("web"), "unix:mode", 0600);
    Cli.Result delete = bed.cli.run("snapshot", "delete", "web@s2", "--yes");

    assertThat(delete.code()).isNotZero();
    assertThat(delete.err()).contains("the change is complete");
    assertThat(bed.cli.run("upkeep").code()).isEqualTo(1);
    assertThat(bed.state("web")).isEqualTo("running");
    LibvirtDaemon.give(bed.file("web"));
    bed.ok("pool collect own");
    assertThat(bed.liveLayers("web")).isEqualTo(2);
  }

  /// Nothing stored names the disk's file, and the user's own XML still names the old one.
  @ParameterizedTest
  @ValueSource(strings = {"undefine web", "detach-disk web vda --config"})
  void aDiskWithoutAStoredDefinitionIsRefreshed(String forget) throws IOException {
    bed.start("web");
    String definition = bed.host.stored("web").replace(bed.file("web").toString(), "FILE");
    bed.host.virsh(forget);
    rewrite(1, 2, 4);
    bed.ok("snapshot delete web@s1 --yes");
    assertThat(bed.liveLayers("web")).isEqualTo(2);

    int round = 2;
    for (String at : List.of("handover/verify", "handover/record", "chain-reopen/unlink")) {
      round++;
      rewrite(round, round, 1);
      bed.write("web", 50, 1, 1);
      Path old = bed.file("web");
      bed.ok("snapshot delete web@s%d --yes --background".formatted(round - 1));
      assertThat(bed.run(ChainRefreshIT::runJobs, at::equals)).as(at).isTrue();
      boolean resumed = bed.state("web").equals("running");
      if (resumed) {
        assertThat(old).doesNotExist();
        bed.write("web", 60, 1, 1);
      }
      bed.host.virsh("destroy", "web");

      bed.cli.run("doctor", "own", "--fix");

      assertThat(bed.layerFiles()).as(at).hasSize(2);
      bed.host.store(definition.replace("FILE", bed.file("web").toString()));
      bed.host.virsh("start web; " + forget);
      bed.assertVmReads("web", round, resumed ? 60 : 50);
    }
  }
}
