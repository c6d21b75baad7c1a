// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A real guest writes to two disks on external storage while snapshots come and go inside their
/// images.
@Tag("interop")
@Tag("guest")
class LiveInsideIT {
  private static final String VM = "guest";
  private static final List<DiskAddress> DISKS = List.of(PoolBed.at("a"), PoolBed.at("b"));

  @TempDir Path root;

  @Test
  void everyStateIsWholeAndOfOneInstant() throws IOException {
    try (PoolBed bed = PoolBed.onDisk(root, false, InstantSource.system())) {
      Varve varve = bed.varve();
      for (DiskAddress disk : DISKS) {
        varve.disks().create(PoolBed.POOL, disk.disk(), DiskSpec.of(32 << 20));
        varve.snapshots().create(disk, "first", SnapshotKindChoice.AUTO);
      }
      long seen;
      try (QemuGuest guest = QemuGuest.boot(GuestSetup.on(files(varve)).withNodes())) {
        varve.vms().add(VM, "qmp:" + guest.monitor(0));
        guest.awaitProgress();
        varve.vms().snapshot(VM, "gone", VmSnapshotSpec.PLAIN);
        guest.awaitProgress();
        varve.snapshots().create(DISKS.getFirst(), "alone", SnapshotKindChoice.AUTO);
        seen = guest.awaitProgress();
        varve.vms().snapshot(VM, "kept", VmSnapshotSpec.PLAIN);
        for (DiskAddress disk : DISKS) {
          varve.snapshots().delete(disk.at("gone"));
        }
        // QEMU notes no lineages, and the catalog keeps those it has.
        varve.pools().rescan(PoolBed.POOL, RescanSpec.REFUSE);
        assertThat(varve.disks().show(DISKS.getFirst()).parent()).isEqualTo("kept");
        guest.awaitProgress();

        varve.vms().snapshot(VM, "lunch", new VmSnapshotSpec(false, true));
        long after = guest.awaitProgress();
        assertThat(varve.vms().revert(VM, "lunch", VmRevertSpec.DISCARD).problem()).isNull();
        guest.forgetLines();
        assertThat(guest.awaitProgress()).as("goes on from its memory").isLessThan(after + 1000);

        varve.vms().revert(VM, "kept", new VmRevertSpec(null, true, true));
        guest.forgetLines();
        assertThat(Long.parseLong(guest.awaitLine("writing after "))).isGreaterThanOrEqualTo(seen);
        varve.vms().snapshot(VM, "last", VmSnapshotSpec.PLAIN);
        guest.awaitProgress();
      }
      whole(varve, "lunch");
      whole(varve, "last");
      assertThat(whole(varve, "kept")).isGreaterThanOrEqualTo(seen);
      assertThat(varve.snapshots().show(DISKS.getFirst().at("kept")).parent()).isEqualTo("alone");
      GuestNumbers.requireWhole(root, files(varve));
      assertThat(varve.snapshots().show(DISKS.getFirst().at("last")).parent()).isEqualTo("kept");
      assertThat(varve.upkeep().doctor(PoolBed.POOL, DoctorSpec.LOOK).ailments()).isEmpty();
      for (Path file : files(varve)) {
        QemuTools.require().checkAlone(file).assertLeaksAtMost();
      }
    }
  }

  private static Path[] files(Varve varve) {
    return DISKS.stream().map(disk -> varve.disks().show(disk).file()).toArray(Path[]::new);
  }

  private long whole(Varve varve, String snapshot) throws IOException {
    Path[] states = new Path[DISKS.size()];
    for (int i = 0; i < states.length; i++) {
      states[i] = Files.createTempFile(root, snapshot, ".qcow2");
      String image = varve.disks().show(DISKS.get(i)).file().toString();
      String which = "snapshot.name=" + snapshot;
      QemuTools.require()
          .img("convert", "-l", which, "-O", "qcow2", image, states[i].toString())
          .ok();
    }
    return GuestNumbers.requireWhole(root, states);
  }
}
