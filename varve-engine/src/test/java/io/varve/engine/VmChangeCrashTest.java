// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.FakeVm;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// `vm delete` and `vm rename` are killed at every step, and completed by repeating them.
class VmChangeCrashTest {
  @TempDir Path root;

  private FakeVm addStoppedVm(TestBed bed) throws IOException {
    bed.withPool().withDisk("a", BLOCK).withDisk("b", BLOCK);
    Disks disks = bed.varve.disks();
    FakeVm vm =
        new FakeVm("change-" + root.getFileName(), disks.path(at("a")), disks.path(at("b")));
    bed.varve.vms().add("shop", vm.address());
    vm.shutDown();
    bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    return vm;
  }

  private static List<String> vms(TestBed bed) {
    return bed.varve.vms().list().stream().map(VmView::name).toList();
  }

  @Test
  void aKilledDeleteCanBeRepeated() throws IOException {
    VmDeleteSpec spec = new VmDeleteSpec(Duration.ZERO, false);
    int cut = 0;
    for (boolean died = true; died; cut++) {
      try (TestBed bed = new TestBed(root.resolve("cut-" + cut));
          FakeVm _ = addStoppedVm(bed)) {
        died = bed.diesAt(cut, varve -> varve.vms().delete("shop", spec));
        if (died) {
          bed.varve.vms().delete("shop", spec);
        }

        assertThat(vms(bed)).as("killed at step %d", cut).isEmpty();
        assertThat(bed.varve.disks().list(null)).as("killed at step %d", cut).isEmpty();
        assertThat(bed.layerFiles()).as("killed at step %d", cut).isEmpty();
      }
    }
    assertThat(cut).isGreaterThan(3);
  }

  @Test
  void aKilledRenameLeavesOneVmWithItsDisksAndSnapshots() throws IOException {
    int cut = 0;
    for (boolean died = true; died; cut++) {
      try (TestBed bed = new TestBed(root.resolve("cut-" + cut));
          FakeVm _ = addStoppedVm(bed)) {
        died =
            bed.diesAt(
                cut,
                varve ->
                    Internals.of(varve)
                        .vmDirectory()
                        .rename("shop", "store", VmDirectory.DiskVeto.NONE));
        if (vms(bed).equals(List.of("shop"))) {
          Internals.of(bed.varve).vmDirectory().rename("shop", "store", VmDirectory.DiskVeto.NONE);
        }

        assertThat(vms(bed)).as("killed at step %d", cut).containsExactly("store");
        assertThat(bed.varve.vms().show("store").disks()).hasSize(2);
        assertThat(bed.varve.vms().show("store").snapshots()).hasSize(1);
      }
    }
    assertThat(cut).isGreaterThan(3);
  }
}
