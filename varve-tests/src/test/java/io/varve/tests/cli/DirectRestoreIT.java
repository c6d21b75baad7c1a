// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.vm.RevertVm;
import io.varve.api.vm.VmOperations;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.Restic;
import io.varve.testkit.ScratchFileSystem;
import java.io.Closeable;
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
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.json.JsonMapper;

/// Restores that stream a direct backup into the VM's own images.
@Tag("libvirt")
class DirectRestoreIT {
  private static final int MIB = DirectBed.MIB;
  private static final String REVERT = "vm revert web@good --to-original --yes";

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

  /// Takes `web@good`, changes the disks, and returns what they had.
  private List<byte[]> backUpAndChange() throws IOException {
    vms.define("web");
    vms.write("web");
    bed.protect("web", "");
    vms.ok("vm snapshot web@good");
    List<byte[]> good = vms.contents("web");
    vms.write("web");
    vms.io("web", "write -z 1M 512k");
    return good;
  }

  @Test
  void theSavedStateUndoesTheRestoreAndIsNeverTheDefault() throws IOException {
    List<byte[]> good = backUpAndChange();
    List<byte[]> present = vms.contents("web");
    List<String> history = bed.names("usb", "web");
    vms.ok(REVERT);
    MirrorBed.assertEqual(vms.contents("web"), good);
    MirrorBed.assertEqual(bed.restored("usb", "web", "before-restore"), present);
    assertThat(bed.names("usb", "web")).containsAll(history);
    QemuTools.require().check(vms.files("web").getFirst()).assertClean();
    assertThat(vms.problems()).isEmpty();

    vms.ok("vm revert web@before-restore --to-original --yes");
    MirrorBed.assertEqual(vms.contents("web"), present);
    vms.ok("vm restore repo::usb/web --to-original --yes");
    MirrorBed.assertEqual(vms.contents("web"), good);

    vms.ok("vm protect web --dest-keep 1d --yes");
    bed.night();
    bed.night();
    assertThat(bed.names("usb", "web"))
        .contains("before-restore", "good")
        .filteredOn(name -> name.startsWith("auto-"))
        .hasSize(1);
    MirrorBed.assertEqual(
        bed.restored(
            "usb",
            "web",
            bed.names("usb", "web").stream()
                .filter(name -> name.startsWith("auto"))
                .toList()
                .getLast()),
        good);
  }

  @Test
  void aLostHostIsRestoredOnADriveWithSpaceForOneCopy() throws IOException {
    try (ScratchFileSystem drive = ScratchFileSystem.tmpfs(bed.host.folder, 64 * MIB);
        Closeable _ = () -> daemon.virsh("destroy web")) {
      Path image = bed.startWithData("web", "tmpfs/web.raw", 40);
      vms.ok(
          "vm protect --all --direct --pool p --keep 7d --to repo::usb --libvirt " + daemon.uri());
      List<byte[]> expected = vms.contents("web");
      vms.virsh("destroy web; undefine web");
      Files.delete(image);
      // The drive counts as mounted only if it has a file.
      Files.createFile(drive.root().resolve("other"));

      Cli next = new Cli(bed.host.folder.resolve("new-home"));
      next.ok(
          "repo",
          "add",
          "usb",
          bed.host.folder + "/usb",
          "--password-file",
          bed.host.secret(Restic.PASSWORD).toString());
      next.ok("pool", "create", "main", drive.root() + "/pool");
      next.ok(
          "vm restore repo::usb --all --pool main --to-original --trust-definition --take-over --yes --libvirt %s"
              .formatted(daemon.uri())
              .split(" "));
      MirrorBed.assertEqual(vms.contents("web"), expected);
      assertThat(bed.allocated("new-home")).isLessThan(4L * MIB);
      vms.write("web");
      next.ok("vm", "snapshot", "web@next");
      MirrorBed.assertEqual(bed.restored("usb", "web", "next"), vms.contents("web"));
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aHostRestoreDefinesALostDomainOnItsIntactImages(boolean newHome) throws IOException {
    backUpAndChange();
    List<byte[]> present = vms.contents("web");
    vms.virsh("undefine web");
    Cli cli = newHome ? new Cli(bed.host.folder.resolve("new-home")) : bed.host.cli;
    if (newHome) {
      cli.ok(
          "repo",
          "add",
          "usb",
          bed.host.folder + "/usb",
          "--password-file",
          bed.host.secret(Restic.PASSWORD).toString());
      cli.ok("pool", "rescan", bed.host.folder + "/pool");
    }
    cli.ok(
        "vm restore repo::usb --all --pool p --trust-definition --take-over --yes --libvirt %s"
            .formatted(daemon.uri())
            .split(" "));
    MirrorBed.assertEqual(vms.contents("web"), present);
    cli.ok("vm", "snapshot", "web@next");
    MirrorBed.assertEqual(bed.restored("usb", "web", "next"), present);
  }

  @Test
  void aDamagedBackupChangesNoImage() throws IOException {
    bed.startWithData("web", "web.raw", 8);
    bed.protect("web", "");
    vms.ok("vm snapshot web@good");
    vms.io("web", "write -P 3 0 8M");
    vms.virsh("destroy web");
    List<byte[]> present = vms.contents("web");
    Path pack =
        Path.of(
            FindingBed.shell("ls -S %s/usb/data/*/* | head -1".formatted(bed.host.folder)).strip());
    FindingBed.shell(
        "chmod u+w %s; printf damage | dd of=%<s bs=1M seek=7 conv=notrunc".formatted(pack));
    assertThat(vms.fails(REVERT)).contains("--allow-damage");
    MirrorBed.assertEqual(vms.contents("web"), present);
    vms.virsh("start web --paused");
  }

  @Test
  void aStateThatCannotBeSavedIsNotOverwritten() throws IOException {
    try (ScratchFileSystem drive = ScratchFileSystem.tmpfs(bed.host.folder, 64 * MIB)) {
      vms.ok(
          "repo add small %s/vms --password-file %s"
              .formatted(drive.root(), bed.host.secret(Restic.PASSWORD)));
      Path image = bed.startWithData("web", "web.raw", 24);
      vms.ok(
          "vm protect %s --direct --pool p --keep 7d --to repo::small"
              .formatted(vms.address("web")));
      vms.ok("vm snapshot web@good");
      List<byte[]> good = vms.contents("web");
      vms.virsh("destroy web");
      FindingBed.shell(
          "head -c 24M /dev/urandom >%s; fallocate -l 30M %s/other".formatted(image, drive.root()));
      List<byte[]> present = vms.contents("web");

      String refusal = vms.fails(REVERT);
      assertThat(refusal).contains("cannot be saved", "--as NAME");
      MirrorBed.assertEqual(vms.contents("web"), present);
      FindingBed.shell(refusal.replaceFirst("(?s).*?\\b(mv [^\\n]*).*", "$1"));
      vms.ok(REVERT);
      MirrorBed.assertEqual(vms.contents("web"), good);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"save", "saved", "guard", "mirrors"})
  void anInterruptedRestoreIsRepeatedAndKeepsItsUndo(String step) throws IOException {
    List<byte[]> good = backUpAndChange();
    List<byte[]> present = vms.contents("web");
    interruptAt(step);
    vms.ok(REVERT);
    MirrorBed.assertEqual(vms.contents("web"), good);
    MirrorBed.assertEqual(bed.restored("usb", "web", "before-restore"), present);
    bed.backUp("web", "next");
    assertThat(vms.problems()).isEmpty();
  }

  @Test
  void anInterruptedRestoreIsUndoneAndHoldsItsSavedState() throws IOException {
    backUpAndChange();
    List<byte[]> present = vms.contents("web");
    interruptAt("mirrors");
    assertThat(vms.fails("vm restore --abort web --yes")).contains("partly restored");
    // The killed process also leaves the hold of its own reading.
    assertThat(holds()).isEqualTo(3);
    vms.ok("vm revert web@before-restore --to-original --yes");
    MirrorBed.assertEqual(vms.contents("web"), present);
    assertThat(holds()).isZero();
    assertThat(vms.problems()).isEmpty();
  }

  private int holds() throws IOException {
    return JsonMapper.shared()
        .readTree(
            bed.restic("usb")
                .run("snapshots", "--no-lock", "--json", "--tag", "varve-hold")
                .ok()
                .out())
        .size();
  }

  @Test
  void theSavedStateTakesNoNameThatTheMirrorsHave() throws IOException {
    backUpAndChange();
    vms.ok("vm protect web --no-direct");
    vms.ok("vm snapshot web@before-restore");
    vms.ok("vm protect web --direct");
    vms.write("web");
    List<byte[]> present = vms.contents("web");
    vms.ok(REVERT);
    vms.ok("vm revert web@before-restore-2 --to-original --yes");
    MirrorBed.assertEqual(vms.contents("web"), present);
  }

  @Test
  void aCopyAndALiveRestoreRunFromAPool() throws IOException {
    List<byte[]> good = backUpAndChange();
    String restore =
        "vm restore repo::usb/web@good --pool other --libvirt %s --as ".formatted(daemon.uri());
    LibvirtDaemon.give(bed.host.folder.resolve("other/layers"));
    vms.ok(restore + "copy");
    MirrorBed.assertEqual(vms.contents("copy"), good);
    vms.ok(restore + "live --live");
    vms.virsh("destroy live");
    MirrorBed.assertEqual(vms.contents("live"), good);
  }

  private void interruptAt(String step) throws IOException {
    bed.kill(
        "restore",
        step,
        1,
        VmOperations.REVERT,
        RevertVm.of("web", "good").toOriginal(true).build());
  }
}
