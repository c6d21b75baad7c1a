// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.model.Consistency;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// UEFI variables of a VM with two disks on external storage.
class VmFilesInsideTest {
  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;
  private Path variables;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool();
    bed.varve.pools().create(PoolSpec.external("x", Files.createDirectory(root.resolve("lun"))));
    bed.varve.disks().create("x", "a", DiskSpec.of(MIB));
    bed.varve.disks().create("x", "b", DiskSpec.of(MIB));
    variables = Files.writeString(root.resolve("VARS.fd"), "boot from vda");
    vm = startVm();
    bed.varve.vms().add("shop", vm.address());
  }

  private FakeVm startVm() throws IOException {
    FakeVm started = new FakeVm("files-" + root.getFileName(), file("a"), file("b"));
    started.has(new VmFile("uefi-vars", variables));
    return started;
  }

  private Path file(String disk) {
    return bed.varve.disks().show(at(disk)).file();
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private void take(String name, VmSnapshotSpec spec) {
    assertThat(bed.varve.vms().snapshot("shop", name, spec).troubles()).isEmpty();
  }

  private List<VmSnapshotView> snapshots() {
    return bed.varve.vms().show("shop").snapshots();
  }

  @Test
  void aRevertReportsAFileThatItCannotRestore() throws IOException {
    take("one", VmSnapshotSpec.PLAIN);
    vm.close();
    vm = new FakeVm("files-" + root.getFileName(), file("a"), file("b"));
    vm.shutDown();

    assertThat(bed.varve.vms().revert("shop", "one", VmRevertSpec.DISCARD).problem())
        .contains("uefi-vars was not restored");
  }

  @Test
  void theyAreKeptBesideTheCatalogUntilTheSnapshotGoes() throws IOException {
    take("one", new VmSnapshotSpec(false, true));
    VmSnapshotView one = snapshots().getFirst();
    assertThat(one.files()).containsExactly("uefi-vars");
    assertThat(one.asked()).isEqualTo(Consistency.MEMORY);
    assertThat(one.memoryBytes()).isPositive();
    assertThat(bed.varve.vms().stateOf(at("x/b").at("one")))
        .hasValueSatisfying(state -> assertThat(state.memoryBytes()).isPositive());
    try (var placed = Files.list(root.resolve("lun"))) {
      assertThat(placed).containsExactlyInAnyOrder(file("a"), file("b"));
    }

    vm.shutDown();
    take("off", VmSnapshotSpec.PLAIN);
    assertThat(snapshots().getLast().reached()).isEqualTo(Consistency.OFF);
    bed.varve.vms().delete("shop", "one", null);
    bed.varve.vms().delete("shop", "off", null);
    try (var files = Files.walk(root.resolve("home/states"))) {
      assertThat(files.filter(Files::isRegularFile)).isEmpty();
    }
  }

  @Test
  void theyGoBackWithTheDisks() throws IOException {
    take("before", VmSnapshotSpec.PLAIN);
    Files.writeString(variables, "boot from vdz");
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(
            () -> bed.varve.vms().revert("shop", "before", new VmRevertSpec(null, true, true)))
        .withMessageContaining("VARS.fd");

    vm.shutDown();
    bed.varve.vms().revert("shop", "before", new VmRevertSpec("after", false));
    assertThat(variables).hasContent("boot from vda");
    bed.varve.vms().revert("shop", "after", VmRevertSpec.DISCARD);
    assertThat(variables).hasContent("boot from vdz");
  }

  /// Varve dies before each step of a revert in turn; then only one disk is used at first.
  @Test
  void theyAreOfTheDisksStateAfterAKill() throws IOException {
    take("before", VmSnapshotSpec.PLAIN);
    vm.write("vda", 0, 7, BLOCK);
    vm.write("vdb", 0, 7, BLOCK);
    Files.writeString(variables, "boot from vdz");
    take("after", VmSnapshotSpec.PLAIN);
    vm.close();
    boolean died = true;
    int returned = 0;
    for (int cut = 0; died; cut++) {
      died = bed.diesAt(cut, varve -> varve.vms().revert("shop", "before", VmRevertSpec.DISCARD));
      boolean isBack = bed.read("b", 0) == 0;
      assertThat(bed.read("a", 0)).as("before step %d", cut).isEqualTo(isBack ? 0 : 7);
      assertThat(variables)
          .as("before step %d", cut)
          .hasContent(isBack ? "boot from vda" : "boot from vdz");
      assertThat(root.resolve("VARS.fd.varve")).doesNotExist();
      returned += isBack ? 1 : 0;
      bed.varve.vms().revert("shop", "after", VmRevertSpec.DISCARD);
      assertThat(variables).hasContent("boot from vdz");
    }
    assertThat(returned).isGreaterThan(1);
  }
}
