// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.DiskAddress;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.VmRollbacks;
import io.varve.testkit.GuestConsole;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

/// The guest of a domain goes on where it was at a snapshot. `-Dvarve.iterations=N` boots N guests.
@Tag("interop")
@Tag("libvirt")
class LibvirtMemoryIT {
  private static final DiskAddress A = PoolBed.at("a");
  private static final DiskAddress B = PoolBed.at("b");

  @TempDir Path scratch;

  @SeededTest(1)
  void aGuestGoesOnWithTheNextNumber() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        PoolBed bed = PoolBed.onDisk(daemon.images(), true, InstantSource.system())) {
      Varve varve = bed.varve();
      for (DiskAddress disk : new DiskAddress[] {A, B}) {
        varve.disks().create(PoolBed.POOL, disk.disk(), DiskSpec.of(32 << 20));
        LibvirtDaemon.give(file(varve, disk));
      }
      daemon.defineGuest("shop", "", file(varve, A), file(varve, B));
      GuestConsole guest = daemon.console("shop");
      varve.vms().add("shop", "libvirt:" + daemon.uri() + "#shop");
      daemon.virsh("start", "shop").ok();
      guest.awaitProgress();
      setClockBack(daemon, guest);
      varve.vms().snapshot("shop", "lunch", new VmSnapshotSpec(false, true));
      guest.awaitProgress();
      daemon.virsh("destroy", "shop").ok();
      Path state = varve.snapshots().show(A.at("lunch")).file();
      long last =
          GuestNumbers.requireWhole(scratch, state, varve.snapshots().show(B.at("lunch")).file());

      varve.vms().revert("shop", "lunch", VmRevertSpec.DISCARD);
      daemon.virsh("setmaxmem", "shop", "256M", "--config").ok();
      assertThatExceptionOfType(RefusedException.class)
          .isThrownBy(() -> varve.vms().resume("shop"))
          .withMessageContaining("262144");
      daemon.virsh("setmaxmem", "shop", "128M", "--config").ok();
      String stored = daemon.virsh("dumpxml", "shop", "--inactive").ok().out();

      assertThat(varve.vms().resume("shop").status()).isEqualTo(VmStatus.RUNNING);

      guest.awaitProgress();
      guest.awaitProgress();
      assertThat(Files.readString(guest.file())).doesNotContain("writing after");
      assertThat(daemon.virsh("dumpxml", "shop", "--inactive").ok().out()).isEqualTo(stored);

      revertInOneCall(varve, daemon, guest);

      daemon.virsh("destroy", "shop").ok();
      assertThat(GuestNumbers.requireWhole(scratch, file(varve, A), file(varve, B)))
          .isGreaterThan(last);
    }
  }

  /// Also gives the guest the `hwclock` without which an older agent does not set the time.
  private static void setClockBack(LibvirtDaemon daemon, GuestConsole guest) throws IOException {
    String script = "mkdir -p /sbin; ln -s /bin/busybox /sbin/hwclock; date -s @1000000000";
    String request =
        """
        {"execute": "guest-exec", "arguments": {"path": "/bin/sh", "arg": ["-c", "%s"]}}\
        """
            .formatted(script);
    daemon.virsh("qemu-agent-command", "shop", request).ok();
    for (int i = 0; !daemon.virsh("domtime", "shop").ok().out().contains(" 100000"); i++) {
      assertThat(i).as("polls of the guest's clock").isLessThan(100);
      guest.awaitProgress();
    }
  }

  /// While the guest runs, and has another definition.
  private static void revertInOneCall(Varve varve, LibvirtDaemon daemon, GuestConsole guest)
      throws IOException {
    daemon.virsh("setmaxmem", "shop", "256M", "--config").ok();
    VmRollbacks rollbacks = Internals.of(varve).rollbacks();
    assertThat(rollbacks.definition("shop", "lunch")).contains("131072");
    VmRollbacks.Spec all = new VmRollbacks.Spec("later", true, false, true, false);
    long before = Instant.now().getEpochSecond();
    assertThat(rollbacks.run("shop", "lunch", all).vm().status()).isEqualTo(VmStatus.RUNNING);
    String time = daemon.virsh("domtime", "shop").ok().out().replaceAll("\\D", "");
    assertThat(Long.parseLong(time)).as("the guest's clock").isGreaterThan(before - 3);
    guest.awaitProgress();
    guest.awaitProgress();
    assertThat(Files.readString(guest.file())).doesNotContain("writing after");
    assertThat(daemon.virsh("dumpxml", "shop", "--inactive").ok().out()).doesNotContain("262144");
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() ->
            rollbacks.run("shop", "later", new VmRollbacks.Spec(null, true, false, false, false)))
        .withMessageContaining("no memory");
    guest.awaitProgress();
  }

  private static Path file(Varve varve, DiskAddress disk) {
    return varve.disks().show(disk).file();
  }
}
