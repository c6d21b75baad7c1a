// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.FakeVm.Answer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/// A VM that a revert has stopped or paused, and whose guest did not begin anew because Varve was
/// killed. A clone of its disk shares layers with it.
class VmRestartTest {
  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool().withDisk("a", 16L * BLOCK).withDisk("b", 16L * BLOCK);
    vm = new FakeVm("restart-" + root.getFileName(), file("a"), file("b"));
    bed.varve.vms().add("shop", vm.address());
    vm.write("vda", 0, 1, BLOCK);
    bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    bed.varve.clones().fast(at("a@one"), "clone");
    vm.write("vda", 0, 2, BLOCK);
  }

  private void revertAndDieBefore(String step) {
    assertThat(
            bed.diesBefore(
                step,
                varve -> varve.vms().revert("shop", "one", new VmRevertSpec(null, true, true))))
        .isTrue();
  }

  private void stopInARevert(String step) throws IOException {
    revertAndDieBefore(step);
    vm.shutDown();
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private Path file(String disk) {
    return bed.varve.disks().path(at(disk));
  }

  private VmStatus status() {
    return bed.varve.vms().show("shop").status();
  }

  private void take(String snapshot) {
    bed.varve.snapshots().create(at(snapshot).diskOnly(), "two", SnapshotKindChoice.AUTO);
  }

  @ParameterizedTest
  @CsvSource({"restart, 2", "drop, 1"})
  void aVerbOnACloneDoesNotStartIt(String step, int content) throws IOException {
    stopInARevert(step);
    List<String> told = vm.told();
    take("clone");
    bed.runJobs();

    assertThat(status()).isEqualTo(VmStatus.OFF);
    assertThat(bed.varve.vms().show("shop").problem()).contains("not been completed");
    assertThat(bed.varve.disks().show(at("a")).problem()).contains("not been completed");
    assertThat(vm.definedFile("vda")).isEqualTo(bed.varve.disks().show(at("a")).file());
    assertThat(vm.told()).isEqualTo(told);

    take("b");
    assertThat(status()).isEqualTo(VmStatus.RUNNING);
    assertThat(vm.file("vda")).isEqualTo(file("a"));
    assertThat(vm.file("vdb")).isEqualTo(file("b"));
    assertThat(bed.varve.vms().show("shop").problem()).isNull();
    vm.close();
    assertThat(bed.read("a", 0)).isEqualTo(content);
  }

  /// It stands with the new contents on one of its disks, or on both.
  @ParameterizedTest
  @EnumSource(names = {"LOST_HALFWAY", "DONE"})
  void aVerbOnACloneDoesNotLetItGoOn(Answer answer) throws IOException {
    vm.answer(answer);
    revertAndDieBefore("drop");
    vm.answer(Answer.DONE);
    vm.stand();

    take("clone");
    bed.runJobs();

    assertThat(status()).isEqualTo(VmStatus.PAUSED);
    assertThat(bed.varve.vms().show("shop").problem()).contains("not been completed");
    assertThat(vm.file("vda")).isEqualTo(bed.varve.disks().show(at("a")).file());

    take("a");
    assertThat(status()).isEqualTo(VmStatus.RUNNING);
    assertThat(vm.file("vdb")).isEqualTo(file("b"));
    assertThat(bed.varve.vms().show("shop").problem()).isNull();
    vm.close();
    assertThat(bed.read("a", 0)).isEqualTo(1);
  }

  @Test
  void itStaysOffWhereItsUserHasRunItSince() throws IOException {
    stopInARevert("drop");
    take("clone");
    try (FakeVm again = new FakeVm("again-" + root.getFileName(), vm.definedFile("vda"))) {
      again.write("vda", 0, 3, BLOCK);
    }

    take("a");
    assertThat(status()).isEqualTo(VmStatus.OFF);
    assertThat(bed.read("a", 0)).isEqualTo(3);
  }
}
