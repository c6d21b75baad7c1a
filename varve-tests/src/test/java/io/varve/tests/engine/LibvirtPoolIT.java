// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.GuestConsole;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/// A domain of libvirt lives on disks of a pool: snapshots, merges and a revert while it runs, and
/// starts that must find what these left.
@Tag("interop")
@Tag("libvirt")
class LibvirtPoolIT {
  private static final DiskAddress A = PoolBed.at("a");
  private static final DiskAddress B = PoolBed.at("b");

  @TempDir Path scratch;

  @Test
  void aDomainStartsOnWhatItsDisksAre() throws IOException {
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

      varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
      guest.awaitProgress();
      varve.vms().snapshot("shop", "two", VmSnapshotSpec.PLAIN);
      guest.awaitProgress();
      varve.vms().snapshot("shop", "three", VmSnapshotSpec.PLAIN);
      long one = judge(varve, "one");
      assertThat(judge(varve, "three")).isGreaterThan(one);

      // Merged beside the guest; the next start finds the layers that are left.
      varve.snapshots().delete(A.at("two"));
      varve.snapshots().delete(B.at("two"));
      varve.jobs().runAll(PoolBed.POOL);
      guest.awaitProgress();
      daemon.virsh("destroy", "shop").ok();
      daemon.virsh("start", "shop").ok();

      varve.vms().revert("shop", "one", new VmRevertSpec(null, true, true));
      assertThat(Long.parseLong(guest.awaitLine("writing after "))).isBetween(one - 1, one);

      // Of a domain that is off, the stored definition follows.
      daemon.virsh("destroy", "shop").ok();
      varve.vms().revert("shop", "three", new VmRevertSpec(null, false, true));
      varve.jobs().runAll(PoolBed.POOL);
      daemon.virsh("start", "shop").ok();
      assertThat(daemon.virsh("domblklist", "shop").ok().out())
          .contains(file(varve, A).toString(), file(varve, B).toString());
      daemon.virsh("destroy", "shop").ok();
      assertThat(varve.upkeep().doctor(PoolBed.POOL, DoctorSpec.LOOK).ailments()).isEmpty();
    }
  }

  /// Rounds as those beside plain QEMU; only where a longer run is asked for.
  @EnabledIfSystemProperty(named = "varve.iterations", matches = "[1-9]\\d*")
  @SeededTest(1)
  void noWriteIsLostAndEveryStateIsWhole(RandomGenerator random) throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        PoolBed bed = PoolBed.onDisk(daemon.images(), true, InstantSource.system())) {
      Varve varve = bed.varve();
      for (DiskAddress disk : new DiskAddress[] {A, B}) {
        varve.disks().create(PoolBed.POOL, disk.disk(), DiskSpec.of(32 << 20));
        LibvirtDaemon.give(file(varve, disk));
      }
      daemon.defineGuest("shop", LiveRounds.LIFE, file(varve, A), file(varve, B));
      varve.vms().add("shop", "libvirt:" + daemon.uri() + "#shop");
      daemon.virsh("start", "shop").ok();
      LiveRounds rounds = new LiveRounds(varve, "shop", new Domain(daemon.console("shop")), random);
      rounds.run(LiveRounds.snapshots());
      daemon.virsh("destroy", "shop").ok();
      rounds.judge(scratch);
    }
  }

  /// libvirt begins a new console at each start.
  private record Domain(GuestConsole console) implements LiveRounds.Guest {
    @Override
    public void awaitProgress() throws IOException {
      console.awaitProgress();
    }

    @Override
    public void awaitBoot(LiveRounds.Restart restart) throws IOException {
      restart.run();
      console.awaitLine("writing after ");
    }
  }

  private static Path file(Varve varve, DiskAddress disk) {
    return varve.disks().show(disk).file();
  }

  private long judge(Varve varve, String state) throws IOException {
    return GuestNumbers.requireWhole(
        scratch,
        varve.snapshots().show(A.at(state)).file(),
        varve.snapshots().show(B.at(state)).file());
  }
}
