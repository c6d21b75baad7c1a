// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.image.qcow2.DirtyBitmaps;
import io.varve.image.qcow2.DirtyBitmaps.DirtyRange;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.testkit.QemuHolder;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A backup tool's dirty bitmap on a disk whose VM is off. It never misses a changed block.
@Tag("interop")
class OfflineBitmapsIT {
  private static final DiskAddress DISK = PoolBed.at("web");
  private static final String BITMAP = "monday";
  private static final int MIB = 1 << 20;
  private static final int SIZE_MIB = 16;

  @TempDir Path root;
  private PoolBed bed;
  private Varve varve;

  private void start(boolean virtual) throws IOException {
    bed = PoolBed.onDisk(root, virtual, InstantSource.system());
    varve = bed.varve();
    varve.disks().create(PoolBed.POOL, DISK.disk(), DiskSpec.of(SIZE_MIB * MIB));
    io("write 0 1M");
    bitmap("--add");
  }

  @AfterEach
  void theImageIsClean() throws IOException {
    QemuTools.require().checkAlone(file()).assertClean();
    bed.close();
  }

  @Test
  void aSnapshotCopiesTheBitmapToTheNewLayer() throws IOException {
    start(true);
    io("write 2M 1M");
    snapshot("a");
    io("write 4M 1M");

    assertThat(changedMib()).containsExactly(2, 4);
  }

  /// The layer with the most data stays, so the parameter chooses the direction of the merge.
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aMergeUnitesTheBitmapsOfItsLayers(boolean intoTop) throws IOException {
    start(true);
    io("write -z 0 1M", "write 2M 2M");
    snapshot("a");
    bitmap("--clear"); // libvirt starts each overlay with an empty bitmap.
    io(intoTop ? "write 6M 4M" : "write 6M 1M");
    delete("a");

    assertThat(changedMib())
        .isEqualTo(intoTop ? List.of(0, 2, 3, 6, 7, 8, 9) : List.of(0, 2, 3, 6));
  }

  @Test
  void aMergeDoesNotCountItsOwnZerosAsChanges() throws IOException {
    start(true);
    snapshot("base");
    io("write -z 0 1M");
    bitmap("--clear");
    snapshot("a");
    io("write 6M 1M");
    varve.snapshots().delete(DISK.at("a"));
    bed.runJobs();

    assertThat(changedMib()).containsExactly(6);
  }

  @Test
  void aMergeOverAnInconsistentBitmapMarksEverythingAsChanged() throws IOException {
    start(true);
    QemuHolder.io(file()).close(); // Killed, like a VM that crashes.
    snapshot("a");
    assertThat(names()).isEmpty();
    bitmap("--add");
    io("write 4M 4M");
    delete("a");

    assertThat(changedMib()).hasSize(SIZE_MIB);
  }

  @Test
  void aMergeOverALayerWithoutTheBitmapMarksEverythingAsChanged() throws IOException {
    start(true);
    snapshot("a");
    bitmap("--remove");
    io("write 2M 1M");
    snapshot("b");
    bitmap("--add");
    varve.snapshots().delete(DISK.at("b"));
    delete("a");

    assertThat(changedMib()).hasSize(SIZE_MIB);
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aRevertRemovesTheBitmapAndNoMergeBringsItBack(boolean virtual) throws IOException {
    start(virtual);
    snapshot("a");
    io("write 2M 1M");
    varve.snapshots().revertAndDiscard(DISK.at("a"));
    assertThat(names()).isEmpty();
    delete("a");

    assertThat(names()).isEmpty();
  }

  @Test
  void growingKeepsTheBitmapAndShrinkingRemovesIt() throws IOException {
    start(true);
    io("write 2M 1M");
    varve.disks().resize(DISK, 2L * SIZE_MIB * MIB, false);
    assertThat(changedMib()).containsExactly(2);
    varve.disks().resize(DISK, MIB, true);

    assertThat(names()).isEmpty();
  }

  private Path file() {
    return varve.disks().show(DISK).file();
  }

  private void io(String... commands) throws IOException {
    QemuTools.require().io(file(), List.of(commands));
  }

  private void bitmap(String action) throws IOException {
    QemuTools.require().img("bitmap", action, file().toString(), BITMAP).ok();
  }

  private void snapshot(String name) {
    varve.snapshots().create(DISK, name, SnapshotKindChoice.AUTO);
  }

  private void delete(String name) throws IOException {
    varve.snapshots().delete(DISK.at(name));
    bed.runJobs();
    try (Qcow2Layer top = open()) {
      assertThat(top.backing()).isEmpty();
    }
  }

  private Qcow2Layer open() throws IOException {
    return Qcow2Layer.open(
        FileStorage.open(file(), FileAccess.READ_ONLY, LockMode.NONE), Qcow2Options.readOnly());
  }

  private List<String> names() throws IOException {
    try (Qcow2Layer top = open()) {
      return top.bitmaps().list().stream().map(bitmap -> bitmap.name()).toList();
    }
  }

  /// The mebibytes that the active layer's bitmap marks as changed.
  private List<Integer> changedMib() throws IOException {
    List<Integer> changed = new ArrayList<>();
    try (Qcow2Layer top = open()) {
      DirtyBitmaps bitmaps = top.bitmaps();
      DirtyRange range = bitmaps.next(BITMAP, 0);
      for (; range != null; range = bitmaps.next(BITMAP, range.end())) {
        for (long at = range.start(); at < range.end(); at += MIB) {
          changed.add((int) (at / MIB));
        }
      }
    }
    return changed;
  }
}
