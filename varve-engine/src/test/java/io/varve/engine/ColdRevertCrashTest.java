// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.TestMachine.Writers;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Undo;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmRollbacks;
import io.varve.engine.vm.VmRollbacks.Spec;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Kills the reverts that power a guest off. Snapshot `one` has the content 1 and memory, and the
/// guest has written 2 since.
class ColdRevertCrashTest {
  private static final Spec DEFINITION = new Spec(null, false, true, true, false);

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private static TestMachine machine(Path folder, Writers writers) throws IOException {
    TestMachine machine = new TestMachine(folder, writers, true);
    machine.write(1);
    machine.bed.varve.vms().snapshot("shop", "one", new VmSnapshotSpec(false, true));
    machine.write(2);
    return machine;
  }

  private static Consumer<Varve> revert(TestMachine machine, Spec spec) {
    return varve -> Internals.of(machine.connect(varve)).rollbacks().run("shop", "one", spec);
  }

  @ParameterizedTest
  @CsvSource({
    "FILES, kept, true, true",
    "FILES, , false, true",
    "SERVED, kept, true, false",
    "MIXED, kept, false, false"
  })
  @Tag("slow")
  void theGuestRunsAgainAfterAKillAtEveryStep(
      Writers writers, String keepAs, boolean resume, boolean definition) throws IOException {
    Spec spec = new Spec(keepAs, resume, !resume, definition, false);
    Set<Integer> outcomes = new TreeSet<>();
    for (int cut = 0; ; cut++) {
      try (TestMachine machine = machine(root.resolve("cut-" + cut), writers)) {
        if (!machine.bed.diesAt(cut, revert(machine, spec))) {
          break;
        }
        String when = "killed before step " + cut;
        Varve varve = machine.bed.varve;
        assertThat(varve.vms().show("shop").problem()).as(when).contains("not been completed");

        if (cut % 2 == 0) {
          varve.vms().recover();
        } else {
          varve.upkeep().doctor("p", new DoctorSpec(true, false));
        }

        assertThat(machine.status()).as(when).isEqualTo(VmStatus.RUNNING);
        assertThat(varve.vms().show("shop").problem()).as(when).isNull();
        List<String> told = machine.vm.told();
        int content = machine.content();
        boolean reverted = content == 1;
        outcomes.add(content);
        assertThat(told.contains("define")).as(when).isEqualTo(reverted && definition);
        assertThat(told.stream().anyMatch(each -> each.startsWith("go on")))
            .as(when)
            .isEqualTo(reverted && resume);
        if (reverted && keepAs != null) {
          assertThat(machine.bed.read("b@kept", 0)).as(when).isEqualTo(2);
        }
      }
    }
    assertThat(outcomes).containsExactly(1, 2);
  }

  @Test
  void aKilledRevertCanBePreviewedAndRepeated() throws IOException {
    Spec spec = new Spec(null, TestBed.START.plus(Undo.PERIOD), false, true, true, false);
    for (int cut = 0; ; cut++) {
      try (TestMachine machine = machine(root.resolve("cut-" + cut), Writers.FILES)) {
        if (!machine.bed.diesAt(cut, revert(machine, spec))) {
          break;
        }
        String when = "killed before step " + cut;
        VmRollbacks rollbacks = Internals.of(machine.bed.varve).rollbacks();

        assertThat(rollbacks.preview("shop", "one", spec).refusal()).as(when).isNull();
        assertThat(rollbacks.run("shop", "one", spec).vm().problem()).as(when).isNull();

        assertThat(machine.status()).as(when).isEqualTo(VmStatus.RUNNING);
        assertThat(machine.content()).as(when).isEqualTo(1);
      }
    }
  }

  @Test
  void aDetachedDiskReturnsWithTheRevertOrNotAtAll() throws IOException {
    Set<Integer> outcomes = new TreeSet<>();
    for (int cut = 0; ; cut++) {
      try (TestMachine machine = machine(root.resolve("cut-" + cut), Writers.FILES)) {
        machine.vm.comparesDefinitions = true;
        machine.vm.shutDown();
        machine.vm.definedFiles().remove("vdb");
        machine.vm.start();
        boolean died =
            machine.bed.diesAt(cut, revert(machine, new Spec("kept", false, true, false, false)));
        machine.bed.varve.vms().recover();

        String when = "killed before step " + cut;
        assertThat(machine.status()).as(when).isEqualTo(VmStatus.RUNNING);
        int content = machine.content();
        outcomes.add(content);
        assertThat(machine.vm.definedFiles().containsKey("vdb")).as(when).isEqualTo(content == 1);
        assertThat(machine.bed.read(content == 1 ? "b@kept" : "b", 0)).as(when).isEqualTo(2);
        if (!died) {
          break;
        }
      }
    }
    assertThat(outcomes).containsExactly(1, 2);
  }

  @ParameterizedTest
  @ValueSource(strings = {"power-off", "revert", "define", "start"})
  void whatTheGuestWroteAfterAKillIsKept(String step) throws IOException {
    try (TestMachine machine = machine(root, Writers.FILES)) {
      assertThat(machine.bed.diesBefore(step, revert(machine, DEFINITION))).isTrue();
      machine.vm.start();
      machine.write(3);
      machine.vm.shutDown();
      long defined = machine.vm.told().stream().filter("define"::equals).count();

      machine.bed.varve.vms().recover();

      assertThat(machine.bed.varve.vms().show("shop").problem()).isNull();
      assertThat(machine.vm.told()).filteredOn("define"::equals).hasSize((int) defined);
      assertThat(machine.content()).isEqualTo(3);
    }
  }

  @Test
  void recoveryWaitsForAHypervisorThatDoesNotAnswer() throws IOException {
    try (TestMachine machine = machine(root, Writers.FILES)) {
      assertThat(machine.bed.diesBefore("start", revert(machine, DEFINITION))).isTrue();
      machine.vm.hang(true);
      machine.bed.varve.vms().recover();
      machine.bed.varve.pools().compact("p", false);
      machine.vm.hang(false);
      assertThat(machine.status()).isEqualTo(VmStatus.OFF);

      machine.bed.varve.vms().recover();

      assertThat(machine.status()).isEqualTo(VmStatus.RUNNING);
    }
  }

  @Test
  void aGuestWhoseStateCannotBeKeptIsResumed() throws IOException {
    try (TestMachine machine = machine(root, Writers.FILES)) {
      machine.vm.answer(FakeVm.Answer.REFUSED);
      Spec keep = new Spec("kept", true, false, false, false);

      assertThatExceptionOfType(RefusedException.class)
          .isThrownBy(() -> revert(machine, keep).accept(machine.bed.varve));

      assertThat(machine.status()).isEqualTo(VmStatus.RUNNING);
      assertThat(machine.content()).isEqualTo(2);
    }
  }
}
