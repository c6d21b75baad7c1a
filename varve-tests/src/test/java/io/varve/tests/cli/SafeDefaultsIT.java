// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ops.io.Folders;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Restic;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What the commands do about retention and omissions if nobody reads their notes.
@Tag("libvirt")
class SafeDefaultsIT {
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

  private void nights(int count) throws IOException {
    for (int i = 0; i < count; i++) {
      vms.write("web");
      bed.night();
    }
  }

  @Test
  void copiesOfAStoppedVmDisplaceNoEarlierState() throws IOException {
    startProtected("web");
    vms.ok("vm protect --all --dest-keep 2d --yes --libvirt " + daemon.uri());
    String good = bed.names("usb", "web").getFirst();
    vms.write("web");
    vms.virsh("destroy web");

    for (int i = 0; i < 4; i++) {
      bed.night();
    }

    assertThat(bed.names("usb", "web")).hasSize(3).contains(good);
    assertThat(vms.ok("backup list usb")).containsPattern(good + ".* distinct");
  }

  @Test
  void namedAndHeldBackupsOutliveTheRetention() throws IOException {
    startProtected("web");
    vms.ok("vm protect --all --dest-keep 2d --yes --libvirt " + daemon.uri());
    String first = bed.names("usb", "web").getFirst();
    vms.ok("backup hold usb web@%s --reason audit".formatted(first));
    vms.ok("vm snapshot web@named");
    vms.ok("vm snapshot web@brief --expires 36h");

    nights(1);
    assertThat(bed.names("usb", "web")).contains("brief");
    nights(3);

    assertThat(bed.names("usb", "web")).hasSize(4).contains(first, "named");
    String refusal = vms.fails("backup delete usb web@%s --yes".formatted(first));
    assertThat(refusal).contains("audit");
    vms.follow(refusal, "Release it first");
    nights(1);
    assertThat(bed.names("usb", "web")).hasSize(3).doesNotContain(first);
  }

  @Test
  void aCopyOfAVmFailsForADiskInNoPoolUntilThatIsExcluded() throws IOException {
    vms.define("web");
    vms.ok("vm adopt " + vms.address("web"));
    String added = MirrorBed.disk(vms.image("added.qcow2", "-f qcow2 %s 1M"), "vdc");
    vms.edit("web", xml -> xml.replace("</devices>", added + "</devices>"));

    String failure = vms.fails("backup create vm:web usb");

    assertThat(failure).contains("vdc");
    assertThat(bed.names("usb", "web")).hasSize(1);
    vms.follow(failure, "Or leave it out");
    vms.ok("backup create vm:web usb");
  }

  @Test
  void aDriveGetsNoSecondName() throws IOException {
    assertThat(
            vms.fails(
                "repo add twin %s --password-file %s"
                    .formatted(bed.host.folder.resolve("usb"), bed.host.secret(Restic.PASSWORD))))
        .contains("already added as repository 'usb'");
    assertThat(vms.ok("repo list")).doesNotContain("twin");
  }

  private void assertRefused(String command, String text) {
    var result = bed.host.cli.run(command.split(" "));
    assertThat(result.code()).as("%s", result).isEqualTo(2);
    assertThat(result.out() + result.err()).contains(text);
  }

  @Test
  void aScriptMustConfirmWhatDeletesBackupsInTheComingNights() throws IOException {
    startProtected("web");
    bed.addRepository("spare");
    String all = "vm protect --all --libvirt " + daemon.uri();

    assertRefused(all + " --dest-keep 1y", "1 more within a week");
    assertRefused(all + " --dest-keep 1y --json", "--yes");
    assertRefused(all + " --to repo::spare", "repo::usb is no longer a destination");
    assertRefused(all + " --dest-keep 6m --yes", "6mo");
    assertRefused("vm snapshot web@x --expires 6m", "6mo");
    assertThat(vms.ok(all + " --dest-keep 7d,6mo")).contains("7d,6mo");
    nights(1);

    assertThat(bed.names("usb", "web")).hasSize(2);
  }

  @Test
  void aRetentionThatWasShownOutlastsItsRemoval() throws IOException {
    startProtected("web");
    vms.ok("vm protect web --dest-keep 30d");
    vms.ok("vm protect web --unset dest-keep");
    assertThat(vms.ok("backup list usb --json")).contains("30d");
  }

  @Test
  void aScriptMustConfirmAShorterScheduleOrBackupRetention() throws IOException {
    vms.ok("pool create q " + bed.host.folder.resolve("q"));
    vms.ok("disk create q/d 1M");
    vms.ok("schedule set q --keep 7d");
    vms.ok("upkeep");
    vms.ok("backup create q/d usb --keep 7d");

    assertRefused("schedule set q --keep 1", "1 more within a week");
    assertRefused("backup create q/d usb --keep 1y", "1 more within a week");

    assertThat(vms.ok("schedule list -H")).contains("7d");
    vms.ok("schedule set q --keep 30 --yes");
    assertRefused("schedule set q --every 1h", "1 more within a week");
    vms.ok("disk write q/d 0 --pattern 0x01 --length 512");
    vms.ok("backup create q/d usb --keep 30d");
    assertThat(vms.ok("backup list usb -H").lines()).hasSize(2);
    vms.ok("backup create q/d usb --keep 1y --yes");
  }

  @Test
  void backupNowFailsWithoutADestinationAndSoDoesTheStatus() throws IOException {
    vms.ok("pool create q " + bed.host.folder.resolve("q"));
    vms.define("web");
    vms.ok("vm adopt %s --pool q".formatted(vms.address("web")));
    vms.ok("vm protect --all --keep 7d --pool q --libvirt " + daemon.uri());

    assertThat(vms.fails("backup now")).contains("it has no destination");
    assertThat(vms.fails("status")).contains("it has no destination");

    vms.ok("vm protect --all --to repo::usb --libvirt " + daemon.uri());
    vms.ok("backup now");
    assertThat(vms.problems()).isEmpty();
  }

  @Test
  void aRepositoryIsNoPlaceForAPool() throws IOException {
    Path usb = bed.host.folder.resolve("usb");
    assertThat(vms.fails("pool rescan " + usb)).contains("repo add").doesNotContain("pool create");
  }

  @Test
  void aManualSnapshotRunsTheHooksAndUpkeepMakesUpForAKilledOne() throws Exception {
    startProtected("web");
    Path log = bed.host.folder.resolve("hooks.log");
    for (String event : List.of("before-snapshot", "after-snapshot")) {
      bed.host.cli.ok(
          "hook",
          "set",
          event,
          "--on",
          event,
          "--command",
          "echo $VARVE_HOOK_EVENT $VARVE_HOOK_SNAPSHOT $VARVE_HOOK_RESULT >> " + log);
    }
    Path pending = bed.host.home.resolve("hooks/pending");
    Path copy = bed.host.folder.resolve("pending");
    bed.host.cli.ok(
        "hook",
        "set",
        "copy",
        "--on",
        "before-snapshot",
        "--command",
        "cp -r %s %s".formatted(pending, copy));

    vms.ok("vm snapshot web@one");
    vms.ok("upkeep");
    assertThat(Files.readAllLines(log))
        .containsExactly("before-snapshot one", "after-snapshot one taken");

    // The home is as a kill between the hooks leaves it.
    Folders.delete(pending);
    Files.move(copy, pending);
    vms.ok("upkeep");
    vms.ok("upkeep");
    assertThat(Files.readAllLines(log)).hasSize(3).endsWith("after-snapshot one failed");
  }
}
