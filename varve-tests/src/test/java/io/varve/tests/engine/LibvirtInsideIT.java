// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.DiskAddress;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.GuestConsole;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The disks of a domain lie on external storage, and its guest writes to them while snapshots come
/// and go inside their images.
@Tag("interop")
@Tag("libvirt")
class LibvirtInsideIT {
  private static final String VM = "shop";
  private static final String BOOTS = "writing after ";
  private static final List<DiskAddress> DISKS = List.of(PoolBed.at("a"), PoolBed.at("b"));
  private static final VmSnapshotSpec MEMORY = new VmSnapshotSpec(false, true);

  @TempDir Path scratch;

  @Test
  void aDomainHasSnapshotsWithMemory() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        PoolBed bed = PoolBed.onDisk(daemon.images(), false, InstantSource.system())) {
      Varve varve = bed.varve();
      for (DiskAddress disk : DISKS) {
        varve.disks().create(PoolBed.POOL, disk.disk(), DiskSpec.of(32 << 20));
        LibvirtDaemon.give(varve.disks().show(disk).file());
      }
      daemon.defineGuest(VM, "", files(varve));
      GuestConsole guest = daemon.console(VM);
      varve.vms().add(VM, "libvirt:" + daemon.uri() + "#" + VM);
      daemon.virsh("start", VM).ok();
      guest.awaitProgress();

      assertThatExceptionOfType(RefusedException.class)
          .isThrownBy(() -> varve.vms().snapshot(VM, "plain", VmSnapshotSpec.PLAIN))
          .satisfies(e -> assertThat(e.cure()).contains("--memory"));
      assertThat(varve.vms().snapshot(VM, "lunch", MEMORY).reached()).isEqualTo(Consistency.MEMORY);
      guest.awaitProgress();
      varve.vms().snapshot(VM, "gone", MEMORY);
      guest.awaitProgress();

      varve.vms().revert(VM, "lunch", new VmRevertSpec("left", false));
      guest.awaitProgress();
      assertThat(Files.readString(guest.file())).doesNotContain(BOOTS);
      assertThat(names(varve)).containsExactly("lunch", "gone", "left");

      assertThatExceptionOfType(RefusedException.class)
          .isThrownBy(() -> varve.snapshots().delete(DISKS.getFirst().at("gone")))
          .satisfies(e -> assertThat(e.cure()).contains("varve vm delete shop@gone"));
      assertThat(varve.vms().delete(VM, "gone", null)).hasSize(2);
      assertThat(names(varve)).containsExactly("lunch", "left");
      guest.awaitProgress();

      varve.vms().revert(VM, "left", new VmRevertSpec(null, true, true));
      guest.awaitLine(BOOTS);
      guest.awaitProgress();
      assertThat(daemon.virsh("snapshot-list", VM).ok().out()).isBlank();
      daemon.virsh("destroy", VM).ok();
      GuestNumbers.requireWhole(scratch, files(varve));
      for (Path file : files(varve)) {
        QemuTools.require().checkAlone(file).assertLeaksAtMost();
      }
      varve.vms().delete(VM, new VmDeleteSpec(null, true));
      assertThat(daemon.virsh("list", "--all", "--name").ok().out()).isBlank();
    }
  }

  private static List<String> names(Varve varve) {
    return varve.snapshots().list(DISKS.getLast()).stream().map(SnapshotView::name).toList();
  }

  private static Path[] files(Varve varve) {
    return DISKS.stream().map(disk -> varve.disks().show(disk).file()).toArray(Path[]::new);
  }
}
