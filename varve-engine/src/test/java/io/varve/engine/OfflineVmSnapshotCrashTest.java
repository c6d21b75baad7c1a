// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.catalog.IntentRow;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.FakeVm;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The snapshot of a VM that is off is killed, and the VM is then started with its old files.
class OfflineVmSnapshotCrashTest {
  @TempDir Path root;
  private TestBed bed;
  private Path[] files;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool().withDisk("a", 16L * BLOCK).withDisk("b", 16L * BLOCK);
    files = new Path[] {bed.varve.disks().path(at("a")), bed.varve.disks().path(at("b"))};
    try (FakeVm vm = startVm()) {
      bed.varve.vms().add("shop", vm.address());
    }
  }

  @AfterEach
  void end() {
    bed.close();
  }

  private FakeVm startVm() throws IOException {
    return new FakeVm("offline-" + root.getFileName(), files);
  }

  private void killBefore(String step) {
    assertThat(bed.diesBefore(step, v -> v.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN)))
        .isTrue();
  }

  /// Leaves the modification times as they were.
  private void writeToOldFiles() throws IOException {
    FileTime[] times = new FileTime[files.length];
    for (int i = 0; i < files.length; i++) {
      times[i] = Files.getLastModifiedTime(files[i]);
      Directories.setWritable(files[i], true);
    }
    try (FakeVm vm = startVm()) {
      vm.write("vda", 0, 9, BLOCK);
      vm.write("vdb", 0, 9, BLOCK);
    }
    for (int i = 0; i < files.length; i++) {
      Files.setLastModifiedTime(files[i], times[i]);
    }
  }

  private void assertRolledBack() {
    for (String disk : List.of("a", "b")) {
      assertThat(bed.read(disk, 0)).isEqualTo(9);
      assertThat(bed.varve.snapshots().list(at(disk))).extracting(SnapshotView::name).isEmpty();
    }
    assertThat(bed.layerFiles()).containsExactlyInAnyOrder(files);
  }

  @ParameterizedTest
  @ValueSource(strings = {"freeze", "protect", "commit"})
  void laterWritesDoNotBecomePartOfTheSnapshot(String step) throws IOException {
    killBefore(step);
    writeToOldFiles();

    assertRolledBack();
  }

  /// Earlier releases recorded the decision before they froze the layers.
  @Test
  void anEarlierReleasesDecisionDoesNotFreezeLaterWrites() throws IOException {
    killBefore("freeze");
    bed.changeRows(tx -> {
      for (IntentRow row : List.copyOf(tx.intents(tx.pools().getFirst().id()))) {
        tx.deleteIntent(row.id());
        tx.insert(row.withArgs(row.args() + "switched=true\n"));
      }
    });
    writeToOldFiles();

    assertRolledBack();
  }
}
