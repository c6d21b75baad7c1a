// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.FakeVm.Answer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Compute snapshots of a disk on external storage that a VM has open.
class LiveComputeTest {
  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root);
    bed.varve.pools().create(PoolSpec.external("x", Files.createDirectory(root.resolve("lun"))));
    bed.varve.disks().create("x", "d", DiskSpec.of(4 * MIB));
    bed.write("d", 0, 1, BLOCK);
    take("old");
    startVm();
    bed.varve.vms().add("shop", vm.address());
  }

  private void startVm() throws IOException {
    vm = new FakeVm("compute-" + root.getFileName(), bed.varve.disks().show(at("d")).file());
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private SnapshotView take(String name) {
    return bed.varve.snapshots().create(at("d"), name, SnapshotKindChoice.AUTO);
  }

  private List<String> names() {
    return bed.varve.snapshots().list(at("d")).stream().map(SnapshotView::name).toList();
  }

  /// A look would leave to a verb what needs the VM.
  private void mend() {
    bed.varve.upkeep().doctor("x", new DoctorSpec(true, false));
  }

  private void requireHealthy() {
    assertThat(bed.varve.upkeep().doctor("x", DoctorSpec.LOOK).ailments()).isEmpty();
  }

  @Test
  void theVmTakesItAndTheCatalogFollowsTheImage() throws IOException {
    vm.write("vda", 0, 2, BLOCK);
    SnapshotView taken = take("one");
    vm.write("vda", 0, 3, BLOCK);

    assertThat(taken.created()).isEqualTo("2026-01-02T03:04:05.006Z");
    assertThat(taken.internalId()).isEqualTo("2");
    assertThat(taken.parent()).isEqualTo("old");
    assertThat(bed.tree("d")).containsExactly("old<-", "one<old", "*x/d<one");
    vm.close();
    assertThat(bed.read("d@one", 0)).isEqualTo(2);
    assertThat(bed.read("d", 0)).isEqualTo(3);
    requireHealthy();
  }

  /// Nothing refuses it before the question whether that is meant.
  @Test
  void theOnlyDiskOfAVmGoesBackWithItsMemory() {
    bed.varve.vms().snapshot("shop", "whole", new VmSnapshotSpec(false, true));
    vm.write("vda", 0, 2, BLOCK);

    bed.varve.disks().requireUnused(at("d@whole"));
    bed.varve.snapshots().revertAndDiscard(at("d@whole"));
    assertThat(bed.tree("d")).contains("*x/d<whole");
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.disks().requireUnused(at("d")));
  }

  @Test
  void theVmDeletesItAndItsChildrenStandOnItsParent() throws IOException {
    take("one");
    vm.write("vda", 0, 3, BLOCK);
    take("two");
    DeleteOutcome outcome = bed.varve.snapshots().delete(at("d@one"));

    assertThat(outcome.how()).isEqualTo(DeleteOutcome.How.FREED_IN_FILE);
    assertThat(outcome.freedInFileBytes()).isPositive();
    assertThat(bed.tree("d")).containsExactly("old<-", "two<old", "*x/d<two");
    vm.close();
    assertThat(bed.read("d@old", 0)).isEqualTo(1);
    requireHealthy();
  }

  @ParameterizedTest
  @EnumSource(
      value = Answer.class,
      names = {"REFUSED", "LOST_BEFORE", "LOST_AFTER"})
  void leavesNothingWhereTheVmFailed(Answer answer) {
    vm.answer(answer);
    assertThatExceptionOfType(VarveException.class).isThrownBy(() -> take("one"));
    vm.answer(Answer.DONE);

    assertThat(names()).isSubsetOf("old", "one");
    if (names().size() == 1) {
      take("one");
    }
    assertThat(bed.tree("d")).containsExactly("old<-", "one<old", "*x/d<one");
    requireHealthy();
  }

  @Test
  void aVmThatTakesNoSuchOrdersLeavesNothingToMend() {
    vm.answer(Answer.NEVER_INSIDE);
    assertThatExceptionOfType(VarveException.class)
        .isThrownBy(() -> take("one"))
        .withMessageContaining("its images are its own");
    assertThatExceptionOfType(VarveException.class)
        .isThrownBy(() -> bed.varve.snapshots().delete(at("d@old")))
        .withMessageContaining("its images are its own");

    assertThat(bed.varve.disks().show(at("d")).problem()).isNull();
    assertThat(names()).containsExactly("old");
  }

  /// Varve dies before a step; the VM goes on, or dies too; the next verb puts it right.
  @ParameterizedTest
  @ValueSource(strings = {"change", "commit"})
  void isWholeOrUndoneAfterAKill(String step) throws IOException {
    boolean ordered = step.equals("commit");
    for (boolean vmLives : new boolean[] {true, false}) {
      String name = vmLives ? "lives" : "dies";
      assertThat(
              bed.diesBefore(
                  step, varve -> varve.snapshots().create(at("d"), name, SnapshotKindChoice.AUTO)))
          .isTrue();
      if (!vmLives) {
        vm.close();
      }
      if (vmLives) {
        assertThat(bed.varve.disks().show(at("d")).problem()).contains("not been completed");
      }
      mend();
      assertThat(names().contains(name)).isEqualTo(ordered);
      assertThat(bed.varve.snapshots().tree(at("d"), false).nodes()).hasSize(names().size() + 1);
      if (!vmLives) {
        startVm();
      }
      if (!ordered) {
        take(name);
      }
      assertThat(bed.diesBefore(step, varve -> varve.snapshots().delete(at("d@" + name)))).isTrue();
      if (!vmLives) {
        vm.close();
      }
      mend();
      assertThat(names()).containsExactly("old");
      requireHealthy();
    }
  }
}
