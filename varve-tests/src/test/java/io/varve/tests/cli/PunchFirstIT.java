// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static io.varve.tests.cli.RefreshBed.MIB;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuHolder;
import io.varve.testkit.QemuTools;
import io.varve.testkit.Shards;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// A delete under a running libvirt VM frees its space at once, and merges later.
@Tag("libvirt")
@Shards(2)
class PunchFirstIT {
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
  }

  @AfterEach
  void closeBed() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  /// `@new` hides all of `@old` but its first MiB.
  private void startWithTwoSnapshots() throws IOException {
    bed.start("web");
    bed.write("web", 1, 0, 9);
    bed.ok("vm snapshot web@old");
    bed.write("web", 2, 1, 8);
    bed.ok("vm snapshot web@new");
    bed.write("web", 3, 2, 1);
  }

  private void assertIntact() throws IOException {
    bed.assertVmReads("web", 1, 2, 3, 2);
    bed.assertStored("web@new", 1, 2, 2, 2);
  }

  private JsonNode deleteOld() {
    return bed.ok("snapshot delete web@old --yes --json").json();
  }

  @Test
  void aFullFileSystemGetsItsSpaceBackWithoutAPause() throws IOException {
    startWithTwoSnapshots();
    bed.ok("scrub own");
    Path active = bed.host.file("web");
    JsonNode preview = bed.ok("snapshot delete web@old --dry-run --json").json();
    bed.store.fill();

    JsonNode deletion = deleteOld();

    assertThat(preview.get("freedBytes").asLong()).isEqualTo(8 * MIB);
    assertThat(preview.get("movedBytes").asLong()).isZero();
    assertThat(preview.get("freedLaterBytes").asLong()).isPositive();
    assertThat(deletion.get("how").asString()).isEqualTo("retired");
    assertThat(deletion.get("freedBytes").asLong()).isEqualTo(8 * MIB);
    assertThat(deletion.get("movedBytes").asLong()).isZero();
    assertThat(bed.usedMib()).isLessThanOrEqualTo(392);
    // A refresh or a freeze would have changed the file.
    assertThat(bed.host.file("web")).isEqualTo(active);
    assertIntact();
    bed.ok("scrub own");
  }

  @Test
  void aMergeThatDoesNotFitReportsItsHolesOnce() throws IOException {
    startWithTwoSnapshots();
    bed.ok("vm delete web@old --yes --background");
    Path filler = bed.store.fill();

    long first = bed.ok("pool collect own --json").json().get("freedBytes").asLong();
    Files.delete(filler);
    long second = bed.ok("pool collect own --json").json().get("freedBytes").asLong();

    assertThat(first).isEqualTo(8 * MIB);
    assertThat(second).isLessThan(MIB);
    assertThat(bed.layerFiles()).hasSize(2);
    assertIntact();
  }

  @Test
  void theMergeWaitsUntilTheVmIsOff() throws IOException {
    startWithTwoSnapshots();
    deleteOld();
    String jobs = bed.ok("job list --all -H").out();

    bed.ok("upkeep");
    bed.ok("job run");

    assertThat(bed.ok("job list --all -H").out()).isEqualTo(jobs);
    assertThat(bed.layerFiles()).hasSize(3);
    bed.ok("status");
    bed.ok("doctor");
    bed.host.virsh("destroy", "web");
    bed.ok("upkeep");
    assertThat(bed.layerFiles()).hasSize(2);
    bed.host.virsh("start", "web");
    assertIntact();
    bed.ok("scrub own");
  }

  @Test
  void theMergeWaitsForAVmThatWasSavedToAFile() throws IOException {
    startWithTwoSnapshots();
    deleteOld();
    String saved = bed.host.folder.resolve("saved").toString();
    bed.host.virsh("save", "web", saved);

    bed.ok("upkeep");

    bed.host.virsh("restore", saved);
    assertIntact();
  }

  /// QEMU releases its locks when it saves the memory, and takes them again at the resume.
  @Test
  void aPausedGuestWithoutImageLocksIsNotTakenForOneThatIsOff() throws IOException {
    startWithTwoSnapshots();
    deleteOld();
    bed.host.virsh("suspend", "web");
    bed.ok("vm snapshot web@memory --memory");
    Path active = bed.host.file("web");

    bed.cli.run("vm", "delete", "web@memory", "--yes");
    bed.cli.run("upkeep");
    Cli.Result revert = bed.cli.run("snapshot", "revert", "own/web@new", "--yes");

    assertThat(revert.code()).as(revert.out()).isNotZero();
    assertThat(bed.host.file("web")).isEqualTo(active);
    bed.host.virsh("resume", "web");
    bed.write("web", 7, 3, 1);
    bed.assertStored("web", 1, 2, 3, 7);
  }

  @Test
  void aMoveToAnotherPoolKeepsThePostponedMerge() throws IOException {
    startWithTwoSnapshots();
    deleteOld();
    bed.host.virsh("destroy", "web");
    bed.ok("vm move web --pool p --yes");

    bed.ok("upkeep");

    assertThat(bed.ok("snapshot list p/web").out()).doesNotContain("retired");
    bed.assertStored("p/web", 1, 2, 3, 2);
  }

  @Test
  void aCollectMergesPostponedAndQueuedLayers() throws IOException {
    startWithTwoSnapshots();
    assertThat(deleteOld().get("notes").toString()).contains("varve pool collect own");
    bed.ok("vm snapshot web@third");
    bed.ok("vm snapshot web@kept");
    bed.ok("vm delete web@third --yes --background");

    bed.ok("pool collect own");

    assertThat(bed.liveLayers("web")).isEqualTo(3);
    assertIntact();
    bed.ok("scrub own");
  }

  @Test
  void upkeepPunchesWhatTheGuestOverwritesLater() throws IOException {
    bed.start("web");
    bed.write("web", 1, 0, 80);
    bed.ok("vm snapshot web@old");
    Path active = bed.host.file("web");
    deleteOld();
    bed.write("web", 2, 1, 70);
    assertThat(bed.usedMib()).isGreaterThanOrEqualTo(150);

    bed.ok("upkeep");

    assertThat(bed.usedMib()).isLessThan(83);
    assertThat(bed.host.file("web")).isEqualTo(active);
    bed.assertVmReads("web", 1, 2);
  }

  @Test
  void aWriteThatOnlyQemuKnowsHidesNothing() throws IOException {
    // Without a guest driver, virtio-blk flushes every write.
    bed.start("web", "<devices>" + LibvirtBed.diskXml(bed.file("web"), "sda") + "</devices>");
    bed.write("web", 1, 0, 4);
    bed.ok("vm snapshot web@old");
    bed.write("web", 2, 0, 1);
    bed.io("web", "write -P 3 1M 1M");

    assertThat(deleteOld().get("freedBytes").asLong()).isEqualTo(MIB);

    bed.assertVmReads("web", 2, 3, 1);
    bed.killQemu("web");
    bed.host.virsh("start", "web");
    bed.assertVmReads("web", 2, 1, 1);
  }

  @Test
  void theFilesAreFlushedBeforeTheFirstHole() throws IOException {
    startWithTwoSnapshots();
    bed.ok("vm delete web@old --yes --background");
    List<String> steps = new ArrayList<>();

    bed.run(varve -> varve.jobs().runAll("own"), step -> !steps.add(step));

    assertThat(steps)
        .containsSubsequence("merge/look", "merge/flush", "merge/punch")
        .doesNotContain("merge/move", "handover/start");
  }

  @Test
  void aSnapshotThatCanBeUndeletedOrIsAReplicationBaseKeepsItsData() throws IOException {
    bed.start("web");
    bed.write("web", 1, 0, 4);
    bed.ok("vm snapshot web@base");
    bed.ok("replica send own/web p --follow --no-snapshot");
    for (int i = 2; i <= 4; i++) {
      bed.write("web", i, 0, 4);
      bed.ok("vm snapshot web@s" + i);
    }

    assertThat(bed.cli.run("vm", "delete", "web@base", "--yes").code()).isNotZero();
    bed.ok("vm delete web@s2 --yes --grace 1d");
    bed.ok("vm delete web@s3 --yes");

    bed.ok("snapshot undelete own/web@s2");
    bed.assertStored("own/web@base", 1, 1, 1, 1);
    bed.assertStored("own/web@s2", 2, 2, 2, 2);
    assertThat(bed.usedMib()).isLessThan(14);
  }

  @Test
  void anOverlayOutsideThePoolKeepsItsData() throws IOException {
    startWithTwoSnapshots();
    Path overlay = bed.host.folder.resolve("overlay.qcow2");
    String old = bed.file("web@old").toString();
    QemuTools qemu = QemuTools.require();
    qemu.img("create", "-f", "qcow2", "-F", "qcow2", "-b", old, overlay.toString()).ok();
    try (QemuHolder _ = QemuHolder.io(overlay, "-r")) {
      bed.cli.run("vm", "delete", "web@old", "--yes", "--json");

      assertThat(bed.usedMib()).isGreaterThanOrEqualTo(17);
    }
    assertIntact();
  }

  @Test
  void whatAnInterruptedMergeHasCopiedIsNotPunched() throws IOException {
    startWithTwoSnapshots();
    bed.ok("vm delete web@old --yes --background");
    assertThat(bed.run(varve -> varve.pools().collect("own", false), "merge/commit"::equals))
        .isTrue();
    bed.store.fill();
    List<String> steps = new ArrayList<>();

    bed.run(varve -> varve.jobs().runAll("own", (_, _) -> {}), step -> !steps.add(step));

    assertThat(steps).doesNotContain("merge/punch");
    assertIntact();
  }

  @Test
  void muchDataThatCannotBePunchedIsMergedAtOnce() throws IOException {
    QemuTools qemu = QemuTools.require();
    Path image = bed.host.folder.resolve("cloud.qcow2");
    qemu.img("create", "-f", "qcow2", image.toString(), "64M").ok();
    qemu.ioRun(image, List.of(), List.of("write -c -P 1 0 32M")).ok();
    Path inPool = Files.move(image, bed.store.root().resolve("cloud.qcow2"));
    bed.ok("disk adopt own/cloud %s".formatted(inPool));
    bed.start("cloud");
    bed.ok("vm snapshot cloud@old");
    bed.write("cloud", 2, 1, 30);
    bed.ok("vm snapshot cloud@new");

    JsonNode preview = bed.ok("snapshot delete cloud@old --dry-run --json").json();
    JsonNode deletion = bed.ok("snapshot delete cloud@old --yes --json").json();

    assertThat(preview.findValue("action").asString()).isEqualTo("merge");
    assertThat(deletion.get("how").asString()).isEqualTo("merged");
    bed.assertVmReads("cloud", 1, 2);
  }

  @Test
  void postponedMergesNeverPreventASnapshot() throws IOException {
    bed.start("web");
    int refreshes = 0;
    long most = 0;
    for (int i = 1; i <= 27; i++) {
      long before = bed.liveLayers("web");
      bed.write("web", i, i % 2, 1);
      bed.ok("vm snapshot web@t" + i);
      if (i > 1) {
        bed.ok("vm delete web@t%d --yes".formatted(i - 1));
      }
      refreshes += bed.liveLayers("web") <= before ? 1 : 0;
      most = Math.max(most, bed.liveLayers("web"));
    }

    assertThat(refreshes).isEqualTo(1);
    assertThat(most).isBetween(20L, 26L);
    bed.assertVmReads("web", 26, 27);
    bed.ok("status");
  }

  @Test
  void aSnapshotNearTheLimitMergesFirst() throws IOException {
    bed.start("web");
    for (int i = 1; i <= 22; i++) {
      bed.ok("vm snapshot web@s" + i);
      if (i == 3) {
        bed.ok("snapshot delete web@s1 web@s2 --yes");
      }
    }
    assertThat(bed.layerFiles()).hasSize(23);
    // The same test as for libvirt's limit, which depends on its version.
    bed.ok("pool set own --compact-depth 22");

    bed.ok("vm snapshot web@last");

    assertThat(bed.layerFiles()).hasSize(22);
  }
}
