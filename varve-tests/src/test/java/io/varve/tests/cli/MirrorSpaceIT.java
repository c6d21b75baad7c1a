// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.file.HangGuard;
import io.varve.testkit.Await;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Where the scratch files of a pull go, and what plans say about space.
@Tag("libvirt")
class MirrorSpaceIT {
  private static final int MIB = 1 << 20;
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
    System.clearProperty(HangGuard.TEST_DEADLINE);
    bed.close();
  }

  private void createPool(String name, ScratchFileSystem drive) throws IOException {
    bed.ok("pool create %s %s/pool".formatted(name, drive.root()));
    LibvirtDaemon.give(drive.root().resolve("pool/layers"));
  }

  private String protect(String vm, String pool) {
    return "vm protect %s --leave-disks --pool %s --keep 7d".formatted(bed.address(vm), pool);
  }

  private List<Path> scratchFiles(String vm) throws IOException {
    return Pattern.compile("<scratch file='([^']+)'")
        .matcher(bed.virsh("backup-dumpxml " + vm))
        .results()
        .map(match -> Path.of(match.group(1)))
        .toList();
  }

  @Test
  void aFullBackupDriveDoesNotReachTheGuest() throws IOException {
    bed.define("web");
    try (ScratchFileSystem drive = ScratchFileSystem.tmpfs(bed.host.folder, 64 * MIB)) {
      createPool("usb", drive);
      bed.virsh("start web --paused");
      bed.ok(protect("web", "usb"));
      bed.write("web");
      List<Path> scratch = new ArrayList<>();
      Closeable fill =
          () -> {
            scratch.addAll(scratchFiles("web"));
            drive.fill();
            bed.write("web");
          };

      assertThatThrownBy(() -> bed.pull("web", "full", "instant", fill))
          .hasMessageContaining("space");

      assertThat(scratch)
          .hasSize(2)
          .noneMatch(it -> it.startsWith(drive.root()) || Files.exists(it));
      Files.delete(drive.root().resolve("rest"));
      bed.pull("web", "full");
    }
  }

  /// Puts the domains' own directories into memory, so that scratch files cannot go there.
  static ScratchFileSystem withoutSystemDrive(LibvirtDaemon daemon) throws IOException {
    Path lib = daemon.images().resolveSibling("libvirt/qemu/lib");
    ToolRun.of(List.of("mount", "-t", "tmpfs", "tmpfs", lib.toString())).ok();
    return new ScratchFileSystem(lib);
  }

  private void startOnXfs(String vm) throws IOException {
    Path image = bed.image("xfs/" + vm + ".raw", "-f raw %s 16M");
    bed.define(VirtInstall.BIOS, vm, MirrorBed.disk(image, "vda"));
    bed.io(vm, "write -P 7 0 16M");
    bed.virsh("start %s --paused".formatted(vm));
  }

  @Test
  void aFullGuestDriveEndsThePullAndNotTheGuestsWrites() throws IOException {
    try (ScratchFileSystem drive = ScratchFileSystem.xfs(bed.host.folder);
        ScratchFileSystem _ = withoutSystemDrive(daemon);
        Closeable _ = () -> daemon.virsh("destroy web; destroy new")) {
      startOnXfs("web");
      startOnXfs("new");
      bed.ok(protect("web", "p"));
      Path rest = drive.root().resolve("rest");
      Closeable fill =
          () -> {
            assertThat(scratchFiles("web"))
                .singleElement()
                .matches(it -> it.startsWith(drive.root()));
            long bytes = drive.root().toFile().getUsableSpace() - MIB;
            ToolRun.of(List.of("fallocate", "--length", "" + bytes, rest.toString())).ok();
            bed.io("web", "write -P 8 0 16M");
            bed.awaitWatchdog("web");
          };

      assertThatThrownBy(() -> bed.pull("web", "full", "verify", fill))
          .hasMessageContaining("too little free space");

      assertThat(bed.contents("web").getFirst()).containsOnly(8);
      assertThat(bed.pull("web", "full")).contains("depended on the pool's drive");
      assertThat(bed.fails(protect("new", "p"))).contains("cannot be read safely");
      Files.delete(rest);
      bed.ok(protect("new", "p"));
      assertThat(bed.pull("web", "next")).isEmpty();
    }
  }

  @Test
  void aBackupDriveThatHangsEndsTheGuestsJobAndPublishesNothing() throws IOException {
    bed.define("web");
    try (ScratchFileSystem share = ScratchFileSystem.fuse(bed.host.folder)) {
      bed.ok("pool create nas %s/pool".formatted(share.root()));
      bed.virsh("start web --paused");
      bed.ok(protect("web", "nas"));
      bed.write("web");
      System.setProperty(HangGuard.TEST_DEADLINE, "12000");
      List<Closeable> hang = new CopyOnWriteArrayList<>();
      try (Closeable _ = () -> hang.getFirst().close()) {
        assertThatThrownBy(() -> bed.pull("web", "hung", "instant", () -> hang.add(share.hang())))
            .hasMessageContaining("does not respond");
        bed.awaitWatchdog("web");
        bed.write("web");
      }

      Await.until(
          "the worker has returned",
          () -> bed.host.cli.run("vm", "snapshot", "web@next").code() == 0);
      assertThat(bed.ok("vm show web")).contains("next").doesNotContain("hung");
      bed.assertStored("nas/web", "next", bed.contents("web"));
    }
  }

  @Test
  void aDryRunFailsWhereTheCommandDoes() throws IOException {
    try (ScratchFileSystem drive = ScratchFileSystem.tmpfs(bed.host.folder, 48 * MIB)) {
      createPool("usb", drive);
      bed.ok("pool set usb --reserve 1M");
      for (String vm : List.of("a", "b", "c")) {
        Path image = bed.image(vm + ".raw", "-f raw %s 1T");
        bed.define(VirtInstall.BIOS, vm, MirrorBed.disk(image, "vda"));
        bed.io(vm, "write -P %d 0 18M".formatted((int) vm.charAt(0)));
      }
      String all =
          "vm protect --all --libvirt %s --pool p --keep 7d --to usb".formatted(daemon.uri());

      assertThat(bed.fails(all + " --dry-run")).containsOnlyOnce("the replica needs about");
      assertThat(bed.ok("disk list -H")).doesNotContain("usb/");

      bed.fails(all);
      assertThat(bed.fails("vm protect c --to usb --dry-run")).contains("the replica needs about");
      assertThat(bed.ok("disk list usb -H")).contains("usb/a", "usb/b").doesNotContain("usb/c");
    }
  }

  @Test
  void readsKeepToThePoolsRate() throws IOException {
    bed.define("web");
    bed.io("web", "write -P 9 0 4M");
    assertThat(bed.fails("pool set p --read-rate 1K")).contains("at least 1M");
    assertThat(bed.ok("pool set p --read-rate 2M")).contains("2 MiB/s");
    assertThat(bed.ok("pool show p")).contains("read rate");

    long began = System.nanoTime();
    bed.ok(protect("web", "p"));

    assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(Duration.ofSeconds(3));
    assertThat(bed.ok("pool set p --read-rate 0")).contains("no limit");
  }
}
