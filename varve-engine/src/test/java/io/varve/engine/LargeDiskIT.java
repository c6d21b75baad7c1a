// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.FakeVm;
import io.varve.testkit.QemuHolder;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// QEMU on a disk above 128 GiB, whose overlays have larger clusters than its base.
@Tag("interop")
final class LargeDiskIT {
  private static final long SIZE = 200L << 30;

  private TestBed bed;
  @TempDir Path root;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool();
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void create(boolean subclusters) {
    DiskSpec spec = DiskSpec.of(SIZE).withClusterSize(64 << 10).withExtendedL2(subclusters);
    bed.varve.disks().create(POOL, "d", spec);
  }

  private void snapshot(String name) {
    bed.varve.snapshots().create(at("d"), name, SnapshotKindChoice.STORAGE);
  }

  private Path file(String disk) {
    return bed.varve.disks().show(at(disk)).file();
  }

  /// The bytes that QEMU reads from its files for a series of reads, 16 MiB apart, of unwritten
  /// blocks. The series wraps around at the end of the disk.
  private long indexBytesRead(int passes) throws IOException {
    String script =
        "qemu-img bench -f qcow2 -d 1 -s 4k -o 1M -S 16M -c $1 \"$2\" >/dev/null && cat"
            + " /proc/$$/io";
    String count = Long.toString(passes * (SIZE / (16 * MIB)));
    String io =
        ToolRun.of(List.of("sh", "-c", script, "sh", count, file("d").toString())).ok().out();
    return Long.parseLong(io.lines().findFirst().orElseThrow().substring("rchar: ".length()));
  }

  /// QEMU opens the layer with its default cache, as libvirt does for every backing file.
  @Test
  void qemuReadsTheIndexOfABackingLayerOnlyOnce() throws IOException {
    create(false);
    snapshot("s1");
    String top = file("d").toString();
    ToolRun.of(
            List.of(
                "qemu-img",
                "bench",
                "-w",
                "-t",
                "unsafe",
                "-s",
                "4k",
                "-S",
                "256M",
                "-c",
                "800",
                top))
        .ok();
    snapshot("s2");
    assertThat(indexBytesRead(2) - indexBytesRead(1)).isLessThan(MIB);
  }

  /// The overlay gets the L2 tables that the guest has used, in its own geometry.
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aRunningDiskChangesItsClusterSizeWithASnapshot(boolean subclusters) throws IOException {
    create(subclusters);
    bed.write("d", SIZE - BLOCK, 1, BLOCK);
    try (FakeVm vm = new FakeVm("large-" + root.getFileName(), file("d"))) {
      bed.varve.vms().add("shop", vm.address());

      bed.varve.vms().snapshot("shop", "s", VmSnapshotSpec.PLAIN);
    }
    assertThat(ToolRun.of(List.of("qemu-img", "info", file("d").toString())).ok().out())
        .contains("cluster_size: 131072");
    ToolRun.of(List.of("qemu-img", "check", file("d").toString())).ok();
    ToolRun.of(
            List.of(
                "qemu-io",
                "-r",
                "-c",
                "read -P 1 %d %d".formatted(SIZE - BLOCK, BLOCK),
                file("d").toString()))
        .ok();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aSmallChangeIsMergedDownUnderAVm(boolean subclusters) throws IOException {
    create(subclusters);
    bed.write("d", 0, 1, 16 * MIB);
    snapshot("s1");
    bed.write("d", BLOCK, 2, 4096);
    bed.write("d", SIZE - 4096, 2, 4096);
    snapshot("s2");
    try (QemuHolder vm = QemuHolder.io(file("d"))) {
      bed.varve.snapshots().delete(at("d@s1"));
      List<JobView> jobs = bed.runJobs();
      assertThat(jobs).isNotEmpty().allMatch(job -> job.state() == JobState.DONE);
      assertThat(jobs).allMatch(job -> job.totalBytes() <= 2L * BLOCK);
      assertReads(vm);
    }
    try (QemuHolder vm = QemuHolder.io(file("d"))) {
      assertReads(vm);
    }
    assertThat(bed.layerFiles()).hasSize(2);
    for (Path layer : bed.layerFiles()) {
      ToolRun.of(List.of("qemu-img", "check", layer.toString())).ok();
    }
  }

  private static void assertReads(QemuHolder vm) throws IOException {
    assertThat(vm.read(0, BLOCK, 1)).doesNotContain("failed");
    assertThat(vm.read(BLOCK, 4096, 2)).doesNotContain("failed");
    assertThat(vm.read(BLOCK + 4096, MIB, 1)).doesNotContain("failed");
    assertThat(vm.read(SIZE - 4096, 4096, 2)).doesNotContain("failed");
  }
}
