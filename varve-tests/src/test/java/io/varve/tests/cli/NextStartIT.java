// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A libvirt VM can be started or restored after snapshots, and after a switch to served disks.
@Tag("interop")
@Tag("libvirt")
class NextStartIT {
  private static LibvirtDaemon daemon;

  private LibvirtBed bed;
  private Cli cli;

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
  void createPool() throws IOException {
    bed = new LibvirtBed(daemon);
    cli = bed.cli;
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private void defineWithTwoDisks() throws IOException {
    bed.define(
        "web", "<devices>" + bed.diskXml("web", "vda") + bed.diskXml("log", "vdb") + "</devices>");
  }

  private String refused(String command) {
    Cli.Result result = cli.run(command.split(" "));
    assertThat(result.code()).as(command).isNotZero();
    return result.err().replaceAll("\\s+", " ");
  }

  @Test
  void aSnapshotBeyondTheStartLimitNeedsForceOrServedDisks() throws IOException {
    bed.disk("web");
    bed.snapshots("web", 199);
    Path active = bed.file("web");
    bed.define("web", "<devices>" + LibvirtBed.diskXml(active, "vda") + "</devices>");

    assertThat(refused("vm snapshot web@more")).contains("200 layers", "varve vm serve web");
    assertThat(refused("snapshot create web@more")).contains("--force");
    assertThat(bed.file("web")).isEqualTo(active);

    cli.ok("vm", "snapshot", "web@forced", "--force");
    try (TypedServer _ = bed.serve()) {
      cli.ok("vm", "serve", "web");
      cli.ok("vm", "snapshot", "web@served");
      assertThat(refused("vm serve web --off")).contains("202 layers");
      bed.start("web");
      bed.virsh("destroy", "web");
    }
  }

  @Test
  void aScheduleWarnsOnceAndOnlyIfItWillReachTheLimit() throws IOException {
    defineWithTwoDisks();
    assertThat(cli.ok("schedule", "set", "vm:web", "--keep", "7d,4w").err()).isEmpty();
    assertThat(cli.ok("schedule", "set", "vm:web", "--keep", "199d").err())
        .containsOnlyOnce("201 layers")
        .containsOnlyOnce("varve vm serve web");
  }

  @Test
  void aVmThatWasSavedToAFileIsRestoredAfterASnapshotWasDue() throws IOException {
    defineWithTwoDisks();
    cli.ok("schedule", "set", "vm:web", "--keep", "7d");
    bed.start("web");
    String image = bed.folder.resolve("web.save").toString();
    bed.virsh("save", "web", image);
    Path active = bed.file("web");

    // The hook has recorded nothing, because this daemon cannot write to the pool's directory.
    daemon.restart();
    Cli.Result upkeep = cli.run("upkeep");
    assertThat(upkeep.code()).isNotZero();
    assertThat(upkeep.out() + upkeep.err()).contains("virsh save");
    cli.ok("pool", "create", "usb", bed.folder.resolve("usb").toString());
    assertThat(cli.run("replica", "send", "vm:web", "usb").code()).isNotZero();
    assertThat(bed.file("web")).isEqualTo(active);

    bed.virsh("restore", image, "--running");
    cli.ok("upkeep");
    assertThat(bed.file("web")).isNotEqualTo(active);

    bed.virsh("save", "web", image);
    assertThat(cli.ok("vm", "snapshot", "web@manual").err()).contains("virsh save-image-edit");
  }

  @Test
  void aVmThatWasSavedToAFileKeepsItsFiles() throws IOException {
    defineWithTwoDisks();
    cli.ok("vm", "snapshot", "web@a");
    cli.ok("pool", "create", "q", bed.folder.resolve("q").toString());
    bed.start("web");
    String image = bed.folder.resolve("web.save").toString();
    bed.virsh("save", "web", image);

    assertThat(refused("vm release web --to " + bed.folder)).contains("virsh restore");
    assertThat(refused("vm move web --pool q")).contains("virsh restore");
    // The saved guest has files, although the definition names the server.
    try (TypedServer _ = bed.serve()) {
      cli.ok("vm", "serve", "web");
      cli.ok("schedule", "set", "vm:web", "--keep", "7d");
      assertThat(cli.run("upkeep").code()).isNotZero();
      assertThat(refused("vm revert web@a --yes")).contains("virsh restore");
      assertThat(refused("vm serve web --off")).contains("saved");
      bed.virsh("restore", image, "--running");
      cli.ok("vm", "serve", "web", "--off");
    }
    bed.virsh("save", "web", image);
    assertThat(cli.ok("vm", "revert", "web@a", "--yes").err()).contains("do not restore it");
  }

  @Test
  void devicesOfTheNextStartAreHandledOrNamed() throws IOException {
    defineWithTwoDisks();
    bed.start("web");
    cli.ok("disk", "create", "p/extra", "8M");
    String devices =
        "<filesystem><source dir='/srv'/><target dir='srv'/></filesystem>"
            + "<hostdev mode='subsystem' type='usb'><source><address bus='1' device='2'/></source>"
            + "</hostdev></devices>";
    bed.store(
        bed.stored("web")
            .replaceAll("(type='usb'[^>]*) model='none'", "$1")
            .replace("</devices>", devices));
    try (TypedServer _ = bed.serve()) {
      cli.ok("attach", "p/extra", "--vm", "web");
      assertThat(cli.ok("vm", "snapshot", "web@a", "--json").out())
          .contains("p/extra", "shared folder /srv");
      assertThat(cli.ok("vm", "adopt", daemon.uri() + "#web", "--dry-run").out())
          .contains("USB passthrough");
      assertThat(refused("vm release web --to " + bed.folder)).contains("vm serve web --off");
      cli.ok("vm", "serve", "web", "--off");
    }
    assertThat(bed.stored("web")).contains(bed.file("extra").toString());
  }

  @Test
  void serveSwitchesAllDisksOfARunningVmAtItsNextStart() throws IOException {
    defineWithTwoDisks();
    String settings = bed.settings("web");
    bed.start("web");
    try (TypedServer _ = bed.serve()) {
      Cli.Result served = cli.ok("vm", "serve", "web");
      assertThat(served.err()).isEmpty();
      assertThat(served.out()).contains("after a shutdown and start", "p/web", "p/log");
      assertThat(cli.ok("vm", "serve", "web").out()).contains("already");
      cli.ok("vm", "snapshot", "web@pending");
      bed.virsh("destroy", "web");
    }
    // The next server lets QEMU in without --group.
    try (TypedServer _ = bed.serve()) {
      bed.start("web");
      assertThat(bed.virsh("domblklist", "web")).contains("p/web", "p/log");
      cli.ok("vm", "snapshot", "web@served");

      assertThat(refused("vm serve web --off")).contains("Shut the VM down");
      bed.virsh("destroy", "web");
      cli.ok("vm", "serve", "web", "--off");
    }
    assertThat(bed.settings("web")).isEqualTo(settings);
    bed.start("web");
    assertThat(bed.virsh("domblklist", "web")).contains(bed.file("web").toString());
    cli.ok("vm", "snapshot", "web@on-files");
  }

  @Test
  void offRemovesTheExportsOfAVmThatIsOffWithoutAServer() throws IOException {
    defineWithTwoDisks();
    String settings = bed.settings("web");
    try (TypedServer _ = bed.serve()) {
      cli.ok("vm", "serve", "web");
    }
    Path exports = bed.folder.resolve("home/served");
    assertThat(Files.readAllLines(exports)).containsExactly("p/web", "p/log");

    assertThat(cli.ok("vm", "serve", "web", "--off", "--json").json().get("disks")).hasSize(2);
    assertThat(bed.settings("web")).isEqualTo(settings);
    assertThat(Files.readAllLines(exports)).isEmpty();
  }

  @Test
  void operationsOnAVmAnnounceThatItsBitmapsAreLost() throws IOException {
    defineWithTwoDisks();
    cli.ok("vm", "snapshot", "web@a");
    addBitmap();
    assertThat(cli.ok("vm", "revert", "web@a", "--yes").err())
        .containsOnlyOnce("dirty bitmaps of p/web (nightly)")
        .doesNotContain("p/log");

    addBitmap();
    try (TypedServer _ = bed.serve()) {
      assertThat(cli.ok("vm", "serve", "web").err()).contains("(nightly)");
      bed.start("web");
      assertThat(cli.ok("vm", "snapshot", "web@b").err()).contains("p/web invalidates");
      bed.virsh("destroy", "web");
      cli.ok("vm", "serve", "web", "--off");
    }

    // This fails if the snapshot has kept the bitmap.
    addBitmap();
    assertThat(cli.ok("vm", "release", "web", "--to", bed.folder.toString()).err())
        .contains("leaves behind the dirty bitmaps of p/web");
    assertThat(QemuTools.require().img("info", bed.folder + "/web.qcow2").ok().out())
        .doesNotContain("nightly");
  }

  private void addBitmap() throws IOException {
    QemuTools.require().img("bitmap", "--add", bed.file("web").toString(), "nightly").ok();
  }

  @Test
  void sharedFoldersAndPciDevicesAreListedAsExcluded() throws IOException {
    bed.define(
        "web",
        """
        <devices>%s
          <filesystem type='mount'><source dir='/srv/data'/><target dir='data'/></filesystem>
          <filesystem type='mount'>
            <source dir='/srv/media'/><target dir='media'/><readonly/>
          </filesystem>
          <hostdev mode='subsystem' type='pci' managed='no'>
            <source><address domain='0' bus='0x7e' slot='0' function='0'/></source>
          </hostdev>
        </devices>
        """
            .formatted(bed.diskXml("web", "vda")));
    assertThat(cli.ok("vm", "snapshot", "web@a").out())
        .contains("shared folder /srv/data", "PCI passthrough device 0000:7e:00.0")
        .doesNotContain("/srv/media");
  }
}
