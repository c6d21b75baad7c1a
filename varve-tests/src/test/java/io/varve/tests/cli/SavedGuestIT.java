// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// With the hook, saved memory is restored if and only if the disk has the contents of the save.
@Tag("interop")
@Tag("libvirt")
class SavedGuestIT {
  private static LibvirtDaemon daemon;
  private LibvirtBed bed;
  private Cli cli;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startAsRoot();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void startGuest() throws IOException {
    bed = new LibvirtBed(daemon);
    cli = bed.cli;
    bed.define("web", "<devices>" + bed.diskXml("web", "vda") + "</devices>");
    cli.ok("vm", "snapshot", "web@base");
    bed.start("web");
    write(1);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  /// Writes as the guest would. QEMU activates the images of a restored guest when it runs.
  private void write(int value) throws IOException {
    String device = "/machine/peripheral/virtio-disk0/virtio-backend";
    bed.virsh("resume", "web");
    for (String request : List.of("write -P " + value + " 1M 4k", "flush")) {
      bed.virsh(
          "qemu-monitor-command",
          "--hmp",
          "web",
          "qemu-io -d %s \"%s\"".formatted(device, request));
    }
    bed.virsh("suspend", "web");
  }

  private String save(String name) throws IOException {
    String image = bed.folder.resolve(name).toString();
    bed.virsh("save", "web", image);
    return image;
  }

  private static String refused(String... virsh) throws IOException {
    ToolRun run = daemon.virsh(virsh);
    assertThat(run.exit()).as(String.join(" ", virsh)).isNotZero();
    return run.err();
  }

  private void assertResumedOnActiveLayer() throws IOException {
    assertThat(bed.virsh("domstate", "web")).startsWith("paused");
    assertThat(bed.virsh("domblklist", "web")).contains(bed.file("web").toString());
  }

  @Test
  void aFileOutlastsSnapshotsAndMergesAndIsRestoredOnce() throws IOException {
    cli.ok("schedule", "set", "vm:web", "--keep", "7d");
    String first = save("first");
    Path saved = bed.file("web");
    cli.ok("upkeep");
    assertThat(bed.file("web")).isNotEqualTo(saved);
    daemon.restart();
    assertThat(cli.ok("vm", "snapshot", "web@later").err()).isEmpty();
    cli.ok("vm", "snapshot", "web@last");
    cli.ok("snapshot", "delete", "web@base", "web@last", "--yes", "--grace", "none");
    cli.ok("disk", "rename", "p/web", "system");
    cli.ok("disk", "rename", "p/system", "web");

    bed.virsh("restore", first);
    assertResumedOnActiveLayer();
    write(2);
    String second = save("second");
    bed.virsh("restore", second);
    write(3);
    String third = save("third");
    assertThat(refused("restore", second)).contains("older than its last save");
    assertThat(refused("restore", first)).contains("older than its last save");
    bed.virsh("restore", third);
    write(4);
    bed.virsh("destroy", "web");
    assertThat(refused("restore", third)).contains("changed or used since");
    assertThat(cli.ok("disk", "read", "p/web", "1M", "4K").bytes()).containsOnly(4);
  }

  @Test
  void aManagedSaveIsRefusedAfterAnotherProgramHasWritten() throws IOException {
    bed.virsh("managedsave", "web");
    cli.ok("vm", "snapshot", "web@saved");
    cli.ok("snapshot", "delete", "web@saved", "--yes", "--grace", "none");
    bed.virsh("start", "web");
    assertResumedOnActiveLayer();

    bed.virsh("managedsave", "web");
    ToolRun.of(List.of("qemu-io", "-c", "write 0 4k", bed.file("web").toString())).ok();
    cli.ok("vm", "snapshot", "web@changed");
    assertThat(refused("start", "web")).contains("changed or used since", "--force-boot");
    assertThat(bed.virsh("list", "--all", "--with-managed-save", "--name")).contains("web");
    assertThat(refused("start", "web")).contains("changed or used since");
    bed.virsh("start", "--force-boot", "web", "--paused");
  }

  @Test
  void aDiscardedSaveStopsNeitherScheduleNorReplication() throws IOException {
    bed.virsh("managedsave", "web");
    bed.virsh("managedsave-remove", "web");
    Path before = bed.file("web");
    cli.ok("schedule", "set", "vm:web", "--keep", "7d");
    cli.ok("upkeep");
    assertThat(bed.file("web")).isNotEqualTo(before);

    cli.ok("disk", "write", "p/web", "1M", "--pattern", "0x02", "--length", "4K");
    cli.ok("pool", "create", "usb", bed.folder.resolve("usb").toString());
    cli.ok("replica", "send", "vm:web", "usb");
    assertThat(cli.ok("disk", "read", "usb/web", "1M", "4K").bytes()).containsOnly(2);
  }

  @Test
  void aFileIsRefusedAfterVarveHasChangedTheDisk() throws IOException {
    for (String change :
        List.of(
            "disk write p/web 0 --pattern 0x09 --length 4K",
            "disk resize p/web 16M",
            "vm revert web@base --yes")) {
      String image = save("image");
      cli.ok(change.split(" "));
      cli.ok("vm", "snapshot", "web@after-" + change.split(" ", -1)[1]);
      assertThat(refused("restore", image)).as(change).contains("changed or used since");
      bed.start("web");
    }
  }

  @Test
  void memoryThatSawAnOutsideChangeIsRefusedOnceThatIsDiscarded() throws IOException {
    cli.ok("pool", "create", "usb", bed.folder.resolve("usb").toString());
    cli.ok("replica", "send", "p/web", "usb");
    write(2);
    bed.virsh("destroy", "web");
    ToolRun.of(List.of("qemu-img", "commit", bed.file("web").toString())).ok();
    // A full stop would be copied with the command.
    assertThat(cli.run("scrub", "p").out()).contains("--discard-changes\n");
    assertThat(cli.run("status").out()).contains("--discard-changes\n");
    bed.start("web");
    String[] discard = "scrub p/web --repair --discard-changes".split(" ");

    bed.virsh("managedsave", "web");
    Cli.Result refusal = cli.run(discard);
    assertThat(refusal.out() + refusal.err()).contains("has a managed save");
    bed.virsh("start", "web");
    String image = save("image");
    cli.ok(discard);
    assertThat(refused("restore", image)).contains("changed or used since");
  }

  @Test
  void savesOfTwoBootsOnOneLayerNeedADecision() throws IOException {
    String first = save("first");
    bed.start("web");
    write(2);
    String second = save("second");
    String refusal = refused("restore", first);
    assertThat(refusal).contains("cannot be told from an earlier save");

    String fix = refusal.lines().filter(line -> line.contains("sed -i")).findFirst().orElseThrow();
    ToolRun.of(List.of("sh", "-c", fix.substring(fix.indexOf("sed -i")))).ok();
    bed.virsh("restore", second);
    assertResumedOnActiveLayer();
  }
}
