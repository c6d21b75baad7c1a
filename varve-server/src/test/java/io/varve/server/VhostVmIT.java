// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.serve.GuestHost;
import io.varve.engine.view.Internals;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.vhost.VhostFrontEnd;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Operations on vhost-user disks that need no guest operating system.
@Tag("interop")
@Tag("guest")
class VhostVmIT {
  @TempDir Path folder;

  private static QemuGuest start(Path socket, String share) throws IOException {
    return QemuGuest.start(
        GuestSetup.on()
            .withArguments(
                "-S",
                "-object",
                "memory-backend-memfd,id=mem,size=128M,share=" + share,
                "-machine",
                "memory-backend=mem",
                "-chardev",
                "socket,id=a,path=" + socket,
                "-device",
                "vhost-user-blk-pci,id=a,chardev=a"));
  }

  @Test
  void aVmWithoutSharedMemoryIsNamedAndGetsNoFurtherDisk() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", 1 << 20).withDisk("b", 1 << 20);
        QemuGuest qemu = start(bed.server.exports().attach("a").vhostSocket(), "off")) {
      bed.verbs.vms().add("vm", "qmp:" + qemu.monitor(0));
      Path socket = bed.server.exports().attach("b").vhostSocket();

      assertThat(bed.verbs.vms().show("vm").problem()).contains("no shared memory");
      assertThatThrownBy(() -> Internals.of(bed.verbs).diskHost().give("vm", at("b"), socket))
          .hasMessageContaining("without shared memory");
    }
  }

  /// Only a background snapshot could save the memory of a paused VM.
  @Test
  void memoryIsNeverSavedByABackgroundSnapshot() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", 1 << 20);
        QemuGuest qemu = start(bed.server.exports().attach("a").vhostSocket(), "on")) {
      String monitor = "qmp:" + qemu.monitor(0);
      assertThat(bed.verbs.vms().add("vm", monitor).problem()).isNull();
      GuestHost.Guest guest = Internals.of(bed.verbs).guestHost().reach(monitor);
      guest.resume();
      guest.pause();

      assertThatThrownBy(() -> bed.verbs.vms().snapshot("vm", "s", new VmSnapshotSpec(false, true)))
          .hasMessageContaining("paused");
      assertThat(bed.verbs.snapshots().list(at("a"))).isEmpty();
    }
  }

  @Test
  void aGrownDiskKeepsItsUnflushedWritesWhenTheServerIsKilled() throws IOException {
    long grown = 4L << 40;
    long lastSector = grown / 512 - 1;
    byte[] data = new byte[512];
    Arrays.fill(data, (byte) 7);
    try (ServerBed bed = new ServerBed(folder).withDisk("a", 1 << 20)) {
      Path socket = bed.server.exports().attach("a").vhostSocket();
      bed.end();
      try (ServerProcess doomed = new ServerProcess(bed.home, bed.sockets);
          VhostFrontEnd vm = VhostFrontEnd.start(socket)) {
        vm.disk().write(0, data).data();

        bed.verbs.disks().resize(at("a"), grown, false);
        assertThat(vm.awaitResize()).isEqualTo(grown);
        vm.disk().write(lastSector, data).data();
        doomed.kill();

        try (DiskServer _ = bed.serving()) {
          vm.connect();
          assertThat(vm.disk().read(0, 512).data()).isEqualTo(data);
          assertThat(vm.disk().read(lastSector, 512).data()).isEqualTo(data);
          assertThat(bed.verbs.disks().show(at("a")).size()).isEqualTo(grown);
        }
      }
    }
  }
}
