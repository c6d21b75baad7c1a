// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Incremental backups from a libvirt checkpoint, while snapshots come and go. libvirt either
/// reports every changed block or refuses the backup.
@Tag("interop")
@Tag("libvirt")
class LibvirtCheckpointsIT {
  private static final String VM = "web";
  private static final DiskAddress DISK = PoolBed.at("web");

  private LibvirtDaemon daemon;
  private PoolBed bed;
  private Varve varve;

  private void start(boolean virtual) throws IOException {
    daemon = LibvirtDaemon.start();
    bed = PoolBed.onDisk(daemon.images(), virtual, InstantSource.system());
    varve = bed.varve();
    varve.disks().create(PoolBed.POOL, DISK.disk(), DiskSpec.of(16 << 20));
    LibvirtDaemon.give(file());
    daemon.define(VM, file());
    varve.vms().add(VM, "libvirt:" + daemon.uri() + "#" + VM);
    daemon.virsh("start", VM).ok();
    write(0);
    daemon.virsh("checkpoint-create-as", VM, "monday", "--diskspec", "vda,checkpoint=bitmap").ok();
  }

  @AfterEach
  void stop() throws IOException {
    bed.close();
    daemon.close();
  }

  @Test
  void aCheckpointSurvivesSnapshotsAndMergesUntilARevert() throws IOException {
    start(true);
    for (int mib = 1; mib <= 3; mib++) {
      write(mib);
      daemon
          .virsh("checkpoint-create-as", VM, "c" + mib, "--diskspec", "vda,checkpoint=bitmap")
          .ok();
      varve.vms().snapshot(VM, "s" + mib, VmSnapshotSpec.PLAIN);
    }
    write(4);
    varve.vms().delete(VM, "s2", null);
    bed.runJobs();
    assertThat(changedMib()).as("with the merge postponed").containsExactly(1L, 2L, 3L, 4L);
    varve.pools().collect(varve.pools().list().getFirst().name(), false);
    assertThat(layers()).as("merged while the VM runs").isEqualTo(3);
    assertThat(changedMib()).containsExactly(1L, 2L, 3L, 4L);

    daemon.virsh("destroy", VM).ok();
    varve.vms().delete(VM, "s3", null);
    bed.runJobs();
    varve.vms().snapshot(VM, "off", VmSnapshotSpec.PLAIN);
    daemon.virsh("start", VM).ok();
    write(5);
    assertThat(layers()).isEqualTo(3);
    assertThat(changedMib()).containsExactly(1L, 2L, 3L, 4L, 5L);

    varve.vms().revert(VM, "s1", new VmRevertSpec(null, true, true));
    assertThat(beginBackup().err()).contains("missing or broken bitmap");
  }

  @Test
  void aRevertToMemoryInsideTheImageEndsTheCheckpoint() throws IOException {
    start(false);
    varve.vms().snapshot(VM, "lunch", new VmSnapshotSpec(false, true));
    write(1);
    assertThat(changedMib()).containsExactly(1L);

    assertThat(varve.vms().revert(VM, "lunch", VmRevertSpec.DISCARD).problem()).isNull();

    assertThat(beginBackup().err()).contains("missing or broken bitmap");
    daemon.virsh("destroy", VM).ok();
    QemuTools.require().io(file(), List.of("read -P 1 0 64k", "read -P 0 1M 64k"));
  }

  private Path file() {
    return varve.disks().show(DISK).file();
  }

  private long layers() throws IOException {
    String chain = QemuTools.require().img("info", "-U", "--backing-chain", "" + file()).ok().out();
    return chain.lines().filter(line -> line.startsWith("image: ")).count();
  }

  private void write(int mib) throws IOException {
    String device = "/machine/peripheral/virtio-disk0/virtio-backend";
    String command = "qemu-io -d %s \"write -P 1 %dM 64k\"".formatted(device, mib);
    daemon.virsh("qemu-monitor-command", VM, "--hmp", command).ok();
  }

  private Path socket() {
    return daemon.images().resolve("backup.sock");
  }

  private ToolRun beginBackup() throws IOException {
    Path xml = daemon.images().resolve("backup.xml");
    Files.writeString(
        xml,
        """
        <domainbackup mode='pull'>
          <incremental>monday</incremental>
          <server transport='unix' socket='%s'/>
          <disks>
            <disk name='vda' type='file' exportbitmap='since'><scratch file='%s'/></disk>
          </disks>
        </domainbackup>
        """
            .formatted(socket(), daemon.images().resolve("scratch")));
    return daemon.virsh("backup-begin", VM, xml.toString());
  }

  /// The mebibytes in which an incremental backup finds changes.
  private List<Long> changedMib() throws IOException {
    beginBackup().ok();
    String uri = "nbd+unix:///vda?socket=" + socket();
    String map = ToolRun.of(List.of("nbdinfo", "--map=qemu:dirty-bitmap:since", uri)).ok().out();
    daemon.virsh("domjobabort", VM).ok();
    return map.lines()
        .filter(line -> line.endsWith("dirty"))
        .map(line -> Long.parseLong(line.strip().split("\\s+")[0]) >> 20)
        .toList();
  }
}
