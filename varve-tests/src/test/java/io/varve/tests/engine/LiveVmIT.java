// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.Varve;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.QemuTools;
import io.varve.testkit.SeededTest;
import io.varve.testkit.ToolRun;
import io.varve.tests.engine.LiveRounds.Restart;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A real guest with two disks of a pool writes on while its disks are snapshotted, merged, cloned
/// and put back. `-Dvarve.iterations=N` has N guests, one after the other, each with 200 snapshots.
@Tag("interop")
@Tag("guest")
class LiveVmIT {
  private static final String VM = "guest";

  @TempDir Path root;

  private record Qemu(QemuGuest guest) implements LiveRounds.Guest {
    @Override
    public void awaitProgress() {
      guest.awaitProgress();
    }

    @Override
    public void awaitBoot(Restart restart) {
      guest.forgetLines();
      restart.run();
      guest.awaitLine("writing after ");
    }
  }

  private static Path[] disks(Varve varve, long size) {
    return new Path[] {
      varve.disks().create(PoolBed.POOL, "a", DiskSpec.of(size)).file(),
      varve.disks().create(PoolBed.POOL, "b", DiskSpec.of(size)).file()
    };
  }

  @SeededTest(1)
  void noWriteIsLostAndEveryStateIsWhole(RandomGenerator random) throws IOException {
    try (PoolBed bed = PoolBed.onDisk(root, true, InstantSource.system())) {
      Varve varve = bed.varve();
      LiveRounds rounds;
      GuestSetup setup = GuestSetup.on(disks(varve, 32 << 20)).withWords(LiveRounds.LIFE);
      try (QemuGuest guest = QemuGuest.boot(setup)) {
        varve.vms().add(VM, "qmp:" + guest.monitor(0));
        rounds = new LiveRounds(varve, VM, new Qemu(guest), random);
        rounds.run(LiveRounds.snapshots());
      }
      rounds.judge(root.resolve("judged"));
    }
  }

  /// A frozen file system is clean as it is; any other is clean once its journal was read.
  @Test
  void fileSystemsAreCleanInEachSnapshot() throws IOException {
    try (PoolBed bed = PoolBed.onDisk(root, true, InstantSource.system())) {
      Varve varve = bed.varve();
      GuestSetup setup = GuestSetup.on(disks(varve, 64 << 20)).withAgent();
      try (QemuGuest guest = QemuGuest.boot(setup)) {
        varve.vms().add(VM, "qmp:" + guest.monitor(0));
        guest.awaitProgress();
        varve.vms().snapshot(VM, "cut", VmSnapshotSpec.PLAIN);
        guest.awaitProgress();
        assertThat(varve.vms().snapshot(VM, "frozen", new VmSnapshotSpec(true, false)).reached())
            .isEqualTo(Consistency.QUIESCED);
        guest.awaitProgress();
        assertThat(varve.vms().snapshot(VM, "default", VmSnapshotSpec.AUTO).reached())
            .isEqualTo(Consistency.QUIESCED);
        guest.awaitProgress();
      }
      for (var disk : List.of(LiveRounds.A, LiveRounds.B)) {
        Path cut = raw(varve.snapshots().show(disk.at("cut")).file());
        assertThat(e2fsck("-fy", cut)).isLessThanOrEqualTo(1);
        assertThat(e2fsck("-fn", cut)).isZero();
        assertThat(e2fsck("-fn", raw(varve.snapshots().show(disk.at("frozen")).file()))).isZero();
      }
    }
  }

  private Path raw(Path layer) throws IOException {
    Path raw = root.resolve(layer.getFileName() + ".raw");
    QemuTools.require()
        .img("convert", "-f", "qcow2", "-O", "raw", layer.toString(), raw.toString())
        .ok();
    return raw;
  }

  private static int e2fsck(String how, Path image) throws IOException {
    return ToolRun.of(List.of("e2fsck", how, image.toString())).exit();
  }
}
