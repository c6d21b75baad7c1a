// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.view.Internals;
import io.varve.testkit.GuestConsole;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A domain of libvirt that gets its disk from the server, and has the file again.
@Tag("interop")
@Tag("libvirt")
class AttachVmIT {
  private static final String GROUP = "nogroup";
  private static final String SHOP = "/pools/p/disks/shop";

  private static LibvirtDaemon daemon;

  @TempDir Path folder;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void endDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  /// A server that the QEMU of libvirt may use, and the domain `web`.
  private final class Bed implements AutoCloseable {
    final AttachBed served;
    final Varve varve;

    Bed() throws IOException {
      Path sockets = folder.resolve("s");
      served = new AttachBed(folder, sockets, GROUP);
      varve = served.varve;
      // The daemon's QEMU is another user's, and passes these folders.
      for (Path each = sockets; !each.equals(folder.getParent()); each = each.getParent()) {
        Files.setPosixFilePermissions(each, PosixFilePermissions.fromString("rwx--x--x"));
      }
    }

    String run(String... words) {
      return served.run(words);
    }

    String refused(String... words) {
      return served.refused(words);
    }

    void know(String vm) {
      varve.vms().add(vm, "libvirt:" + daemon.uri() + "#" + vm);
    }

    String virsh(String... words) throws IOException {
      return daemon.virsh(words).ok().out();
    }

    @Override
    public void close() throws IOException {
      daemon.virsh("destroy", "web");
      daemon.virsh("undefine", "web");
      served.close();
    }
  }

  @Test
  void aDomainStartsWithTheServersDiskInPlaceOfTheFile() throws IOException {
    try (Bed bed = new Bed()) {
      Path file = bed.varve.disks().path(DiskAddress.disk("p", "shop"));
      for (Path each = file; !each.equals(folder); each = each.getParent()) {
        LibvirtDaemon.give(each);
      }
      daemon.define("web", file);
      bed.know("web");
      bed.virsh("start", "web");

      assertThat(bed.run("attach", "shop", "--vm", "web"))
          .contains("VM web has p/shop from the server, as vda");
      assertThat(bed.virsh("dumpxml", "web")).contains(file.toString());
      assertThat(bed.run("attach", "shop", "--vm", "web", "--live"))
          .contains("as vda, from its next start: the VM has the disk's file open as vda");
      assertThat(bed.refused("detach", "shop", "--vm", "web", "--live")).contains("file open");
      bed.virsh("destroy", "web");

      assertThat(bed.virsh("dumpxml", "web")).contains("nbd.sock").doesNotContain(file.toString());
      bed.virsh("start", "web");
      assertThat(Internals.of(bed.varve).diskHost().exports().list().getFirst().clients())
          .isPositive();
      bed.virsh("destroy", "web");

      assertThat(bed.run("detach", "shop", "--force", "--vm", "web"))
          .contains("VM web opens its file as vda");
      assertThat(bed.virsh("dumpxml", "web")).contains(file.toString()).doesNotContain("nbd.sock");

      Map<String, Object> attached = bed.served.post(SHOP + "/attach", Map.of("vm", "web"), 200);
      assertThat(bed.virsh("dumpxml", "web")).contains("nbd.sock");
      assertThat(attached)
          .isEqualTo(JsonMaps.object(bed.run("attach", "shop", "--vm", "web", "--json")));
      assertThat(bed.served.post(SHOP + "/detach", Map.of("vm", "web"), 200))
          .containsEntry("device", "vda");
      assertThat(bed.virsh("dumpxml", "web")).doesNotContain("nbd.sock");
    }
  }

  @Test
  void aGuestGetsADiskWhileItRunsAndLetsGoOfIt() throws IOException {
    try (Bed bed = new Bed()) {
      Path root = daemon.images().resolve("root.qcow2");
      QemuTools.require().create(root, 64 << 20, "cluster_size=64k");
      LibvirtDaemon.give(root);
      daemon.defineGuest("web", "", root);
      bed.know("web");
      assertThat(bed.run("attach", "shop", "--vm", "web", "--live"))
          .contains("as vdb, from its next start: the VM is off");
      bed.run("detach", "shop", "--vm", "web", "--live");
      assertThat(bed.virsh("dumpxml", "web")).doesNotContain("nbd.sock");

      bed.virsh("start", "web");
      daemon.console("web").awaitProgress();
      assertThat(bed.run("attach", "shop", "--vm", "web", "--live"))
          .contains("VM web has p/shop from the server, as vdb (hot-plugged)");
      assertThat(bed.virsh("dumpxml", "web", "--inactive")).contains("nbd.sock");
      awaitDisk("vdb");

      bed.virsh("suspend", "web");
      assertThat(bed.refused("detach", "shop", "--vm", "web", "--live")).contains("is paused");
      bed.virsh("resume", "web");
      assertThat(bed.run("detach", "shop", "--vm", "web", "--live"))
          .contains("it was vdb (unplugged)", "detached shop");
      assertThat(bed.virsh("dumpxml", "web")).doesNotContain("nbd.sock");
      assertThat(bed.virsh("dumpxml", "web", "--inactive")).doesNotContain("nbd.sock");
      // Nobody has it any more.
      bed.run("disk", "resize", "shop", "16M");

      // Its own libvirt tells which disks of the server it has.
      Map<String, ?> live = Map.of("vm", "web", "live", true);
      assertThat(bed.served.post(SHOP + "/attach", live, 200)).containsEntry("live", true);
      awaitDisk("vdb");
      assertThat(bed.run("vm", "snapshot", "web@s", "--exclude", "vda"))
          .contains("web@s: atomic snapshot of 1 disk");

      // Its disks are asked of the server now, and its guest is reached all the same.
      assertThat(bed.served.post(SHOP + "/detach", live, 200)).containsEntry("live", true);
      assertThat(bed.virsh("dumpxml", "web")).doesNotContain("nbd.sock");
    }
  }

  /// libvirt before 9.2 drops `<reconnect>`, and the guest's writer ends with its first error.
  @Test
  void aGuestMeetsNoErrorThroughARestartOfTheServerOrARevert() throws IOException {
    try (Bed bed = new Bed()) {
      daemon.defineGuest("web", "ring=1024", bed.varve.disks().path(DiskAddress.disk("p", "shop")));
      bed.know("web");
      bed.run("attach", "shop", "--vm", "web");
      bed.virsh("start", "web");
      GuestConsole console = daemon.console("web");
      console.awaitProgress();

      bed.served.endServer();
      bed.served.startServer();

      console.awaitProgress();
      console.awaitProgress();
      bed.run("vm", "snapshot", "web@s");
      Path taken = bed.varve.snapshots().show(DiskAddress.parse("p/shop@s")).file();
      long last = GuestNumbers.requireWhole(folder, taken);

      assertThat(bed.run("vm", "revert", "web@s", "--restart", "--yes"))
          .contains("reverted to @s", "guest restarted");

      console.awaitLine("writing after " + last);
      assertThat(Files.readString(console.file())).doesNotContain("I/O error");
    }
  }

  private static void awaitDisk(String device) throws IOException {
    String disks = "";
    for (int tries = 0; tries < 1000 && !disks.contains("/dev/" + device); tries++) {
      // The agent may start later than the guest writes.
      disks = daemon.virsh("qemu-agent-command", "web", "{\"execute\":\"guest-get-disks\"}").out();
    }
    assertThat(disks).contains("/dev/" + device);
  }
}
