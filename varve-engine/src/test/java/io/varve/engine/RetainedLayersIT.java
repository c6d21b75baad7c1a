// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.readers.HeldSpace;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.ffi.FileStat;
import io.varve.testkit.QemuHolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// An NFS server forgets a file without a name when it restarts, so each file that a VM reads must
/// keep one. The folder `retained` enables this on any file system.
final class RetainedLayersIT {
  private static final DoctorSpec FIX = new DoctorSpec(true, false);

  @TempDir Path root;

  private static TestBed template(Path root) throws IOException {
    TestBed bed = new TestBed(root).withPool().withDisk("d", 64 * BLOCK);
    Files.createDirectory(bed.folder.resolve("retained"));
    for (int i = 1; i <= 3; i++) {
      bed.write("d", 0, i, (40 - 10 * i) * BLOCK);
      bed.varve.snapshots().create(at("d"), "s" + i, SnapshotKindChoice.AUTO);
    }
    return bed;
  }

  private static List<Path> retained(TestBed bed) {
    return TestBed.files(bed.folder.resolve("retained"));
  }

  private static Set<Long> namedInodes(TestBed bed) throws IOException {
    List<Path> files = bed.layerFiles();
    files.addAll(retained(bed));
    Set<Long> inodes = new HashSet<>();
    for (Path file : files) {
      inodes.add(FileStat.of(file).inode());
    }
    return inodes;
  }

  private static QemuHolder startVm(TestBed bed) throws IOException {
    return QemuHolder.io(bed.varve.disks().show(at("d")).file());
  }

  @Test
  void aMergedLayerKeepsANameUntilItsReaderCloses() throws IOException {
    try (TestBed bed = template(root)) {
      Set<Long> read = namedInodes(bed);
      try (QemuHolder vm = startVm(bed)) {
        bed.varve.snapshots().delete(at("d@s2"));
        assertThat(bed.runJobs()).isNotEmpty().allMatch(job -> job.state() == JobState.DONE);

        assertThat(bed.layerFiles()).hasSize(3);
        assertThat(namedInodes(bed)).isEqualTo(read);
        assertThat(vm.read(10L * BLOCK, 10L * BLOCK, 2)).doesNotContain("failed");
        List<String> warnings = new ArrayList<>();
        assertThat(bed.warningTo(warnings).upkeep().doctor(POOL, FIX).ailments()).isEmpty();
        assertThat(warnings).singleElement().asString().contains("retained");
        assertThat(retained(bed)).hasSize(1);
      }
      // No local process has it open, as if its reader were on another host.
      PoolDirectory poolDir =
          new PoolDirectory(MetadataLogs.context(bed.config).read(tx -> tx.pools()).getFirst());
      assertThat(HeldSpace.scanHost(poolDir).bytes()).isGreaterThanOrEqualTo(10L * BLOCK);

      bed.runJobs();
      assertThat(retained(bed)).isEmpty();
    }
  }

  @Test
  void aMergeWithoutReadersKeepsNothing() throws IOException {
    try (TestBed bed = template(root)) {
      bed.varve.snapshots().delete(at("d@s2"));
      bed.runJobs();

      assertThat(bed.layerFiles()).hasSize(3);
      assertThat(retained(bed)).isEmpty();
    }
  }

  @Test
  @Tag("slow")
  void aCrashAtAnyStepLeavesANameForEachFileThatIsRead() throws IOException {
    boolean died = true;
    for (int step = 0; died; step++) {
      try (TestBed bed = template(root.resolve("crash" + step))) {
        Set<Long> read = namedInodes(bed);
        try (QemuHolder _ = startVm(bed)) {
          bed.varve.snapshots().delete(at("d@s2"));
          died = bed.diesAt(step, varve -> varve.jobs().runAll(POOL));
          assertThat(namedInodes(bed)).as("step " + step).containsAll(read);
          bed.runJobs();
          assertThat(namedInodes(bed)).as("step " + step).containsAll(read);
        }
        bed.varve.upkeep().doctor(POOL, FIX);
        assertThat(retained(bed)).isEmpty();
        assertThat(bed.read("d", 15L * BLOCK)).isEqualTo(2);
      }
    }
  }
}
