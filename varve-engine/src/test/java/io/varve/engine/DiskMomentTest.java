// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DiffView;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.vm.FakeVm;
import io.varve.image.LayerFormat;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What a disk is now, while a VM writes to it.
class DiskMomentTest {
  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool().withDisk("d", 16L * BLOCK);
    vm = new FakeVm("moment-" + root.getFileName(), bed.varve.disks().show(at("d")).file());
    bed.varve.vms().add("shop", vm.address());
    bed.varve.snapshots().create(at("d"), "a", SnapshotKindChoice.AUTO);
    vm.write("vda", 2 * BLOCK, 7, BLOCK);
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private List<String> names() {
    return bed.varve.snapshots().list(at("d")).stream().map(each -> each.name()).toList();
  }

  @Test
  void isCloned() {
    CloneOutcome fast = bed.varve.clones().fast(at("d"), "fast");
    vm.write("vda", 2 * BLOCK, 8, BLOCK);

    assertThat(fast.snapshotTaken()).isTrue();
    assertThat(bed.read("fast", 2 * BLOCK)).isEqualTo(7);
    assertThat(names()).hasSize(2).last().asString().startsWith("clone-fast-");
    assertThat(bed.varve.snapshots().list(at("d")).getLast().automatic()).isTrue();
  }

  @Test
  void isCopiedAndLeavesNoSnapshot() {
    bed.varve.clones().full(at("d"), "full", null);
    vm.write("vda", 2 * BLOCK, 8, BLOCK);

    assertThat(bed.read("full", 2 * BLOCK)).isEqualTo(7);
    assertThat(names()).containsExactly("a");
  }

  @Test
  void isExportedAndRead() throws IOException {
    Path image = root.resolve("out.img");
    bed.varve.disks().exportImage(at("d"), image, ExportSpec.of(LayerFormat.RAW));

    assertThat(Files.readAllBytes(image)[2 * BLOCK]).isEqualTo((byte) 7);
    assertThat(bed.readThroughStream("d", 2 * BLOCK, 1)).containsExactly(7);
    assertThat(names()).containsExactly("a");
  }

  @Test
  void isComparedAsTheDisk() {
    List<Long> starts = new ArrayList<>();
    DiffView view =
        bed.varve.diffs().ranges(at("d@a"), at("d"), false, (start, _, _) -> starts.add(start));

    assertThat(view.to()).isEqualTo("p/d");
    assertThat(starts).containsExactly(2L * BLOCK);
    assertThat(names()).containsExactly("a");
  }

  /// Its file stays until the VM is off or has another snapshot, and no longer.
  @Test
  void givesItsLayersBack() throws IOException {
    for (int i = 0; i < 5; i++) {
      vm.write("vda", 2 * BLOCK, 10 + i, BLOCK);
      bed.readThroughStream("d", 0, 1);
    }
    assertThat(bed.layerFiles()).hasSize(3);
    vm.close();
    bed.runJobs();

    assertThat(bed.layerFiles()).hasSize(2);
    assertThat(bed.read("d", 2 * BLOCK)).isEqualTo(14);
  }

  @Test
  void takesNoSnapshotOfADiskAtRest() throws IOException {
    vm.close();
    try (DiskMoment moment = bed.varve.vms().moment(at("d"))) {
      assertThat(moment.address()).isEqualTo(at("d"));
    }
    assertThat(bed.layerFiles()).hasSize(2);
  }

  @Test
  void keepsTheSnapshotThatGotAClone() {
    try (DiskMoment moment = bed.varve.vms().moment(at("d"))) {
      bed.varve.clones().fast(moment.address(), "clone");
    }
    assertThat(names()).hasSize(2);
    assertThat(bed.read("clone", 2 * BLOCK)).isEqualTo(7);
  }

  @Test
  void namesTheCommandThatHelpsWhereTheVmIsNotKnown() {
    bed.varve.vms().remove("shop");

    assertThatExceptionOfType(BusyException.class)
        .isThrownBy(() -> bed.varve.clones().full(at("d"), "full", null))
        .satisfies(e -> assertThat(e.cure()).contains("varve vm add NAME " + vm.address()));
  }

  @Test
  void isReportedByTheDoctorOnlyWhenItsReaderHasGone() {
    DiskAddress left;
    try (DiskMoment moment = bed.varve.vms().moment(at("d"))) {
      left = moment.address();
      assertThat(cures()).isEmpty();
      // With the hold the snapshot outlives its reader, as after a kill.
      bed.varve.snapshots().hold(left, "ann", "audit");
    }
    assertThat(cures()).isEmpty();
    bed.varve.snapshots().release(left);
    assertThat(cures()).singleElement().asString().contains("varve snapshot delete p/" + left);
    bed.varve.snapshots().delete(left);
    assertThat(cures()).isEmpty();
  }

  private List<String> cures() {
    return bed.varve.upkeep().doctor("p", new DoctorSpec(false, false)).ailments().stream()
        .map(each -> each.cure())
        .toList();
  }
}
