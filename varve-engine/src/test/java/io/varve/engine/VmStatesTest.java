// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.RepairSource;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// What is kept of a VM beside its disks.
class VmStatesTest {
  private static final VmSnapshotSpec WITH_MEMORY = new VmSnapshotSpec(false, true);

  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;
  private Path variables;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool().withDisk("a", 16L * BLOCK).withDisk("b", 16L * BLOCK);
    vm = new FakeVm("states-" + root.getFileName(), file("a"), file("b"));
    variables = Files.writeString(root.resolve("VARS.fd"), "boot from vda");
    vm.has(new VmFile("uefi-vars", variables));
    bed.varve.vms().add("shop", vm.address());
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private Path file(String disk) {
    return bed.varve.disks().show(at(disk)).file();
  }

  private VmSnapshotOutcome take(String name, VmSnapshotSpec spec) {
    return bed.varve.vms().snapshot("shop", name, spec);
  }

  private List<VmSnapshotView> snapshots() {
    return bed.varve.vms().show("shop").snapshots();
  }

  private List<Path> kept() throws IOException {
    Path folder = bed.folder.resolve("states");
    try (var files = Files.walk(folder)) {
      return files.filter(Files::isRegularFile).toList();
    }
  }

  @Test
  void aScrubFindsDamageInSavedMemory() throws IOException {
    take("whole", WITH_MEMORY);
    Integrity integrity = Internals.of(bed.varve).integrity();
    assertThat(integrity.scrub(ScrubSpec.of("p")).damage()).isEmpty();
    Path memory = kept().stream().filter(file -> file.endsWith("memory")).findFirst().orElseThrow();
    BitRot.flip(memory, 0, 1);
    assertThat(integrity.scrub(ScrubSpec.of("p")).damage())
        .singleElement()
        .matches(damage -> damage.file().equals(memory) && damage.summary().endsWith("shop@whole"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"uefi-vars", "memory"})
  void aDamagedStateFileIsNotRestored(String name) throws IOException {
    take("whole", WITH_MEMORY);
    vm.shutDown();
    Integrity integrity = Internals.of(bed.varve).integrity();
    integrity.scrub(ScrubSpec.of("p"));
    BitRot.flip(
        kept().stream().filter(file -> file.toString().contains(name)).findFirst().orElseThrow(),
        0,
        1);

    assertThatExceptionOfType(DamagedException.class)
        .isThrownBy(() -> {
          bed.varve.vms().revert("shop", "whole", VmRevertSpec.DISCARD);
          bed.varve.vms().resume("shop");
        })
        .withMessageContaining(name);
    assertThat(variables).hasContent("boot from vda");
  }

  @Test
  void aCloneDoesNotGetDamagedUefiVariables() throws IOException {
    take("plain", VmSnapshotSpec.PLAIN);
    Internals.of(bed.varve).integrity().update(ScrubSpec.of("p"));
    BitRot.flip(
        kept().stream().filter(file -> file.toString().contains("uefi")).findFirst().orElseThrow(),
        0,
        1);

    assertThatExceptionOfType(DamagedException.class)
        .isThrownBy(() -> bed.varve.vms().clone("shop", "plain", List.of("copy"), false));
    assertThat(bed.varve.disks().list("p")).hasSize(2);
  }

  @Test
  void tellsWhatWasReachedBesideWhatWasAsked() {
    assertThat(take("plain", VmSnapshotSpec.PLAIN).reached()).isEqualTo(Consistency.CRASH);
    assertThat(take("whole", WITH_MEMORY).reached()).isEqualTo(Consistency.MEMORY);
    bed.varve.snapshots().create(at("a"), "alone", SnapshotKindChoice.AUTO);

    assertThat(snapshots())
        .extracting(VmSnapshotView::name, VmSnapshotView::asked, VmSnapshotView::reached)
        .containsExactly(
            tuple("plain", Consistency.CRASH, Consistency.CRASH),
            tuple("whole", Consistency.MEMORY, Consistency.MEMORY));
    assertThat(snapshots().getLast().memoryBytes()).isPositive();
    assertThat(snapshots().getLast().files()).containsExactly("uefi-vars");
    assertThat(bed.varve.vms().stateOf(at("a").at("alone")))
        .hasValueSatisfying(state -> assertThat(state.reached()).isEqualTo(Consistency.CRASH));
  }

  @Test
  void aVmGoesOnFromItsMemory() throws IOException {
    take("whole", WITH_MEMORY);
    vm.write("vda", 0, 7, BLOCK);
    vm.shutDown();
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().resume("shop"))
        .withMessageContaining("have changed since");

    bed.varve.vms().revert("shop", "whole", VmRevertSpec.DISCARD);
    bed.varve.vms().resume("shop");

    String name = vm.address().substring("fake:".length());
    assertThat(vm.told()).contains("go on from 'memory of " + name + "' as " + name);
  }

  @Test
  void memoryIsNotResumedOnASnapshotThatWasChanged() throws IOException {
    vm.write("vda", 0, 7, BLOCK);
    Path layer = file("a");
    take("whole", WITH_MEMORY);
    vm.shutDown();
    Integrity integrity = Internals.of(bed.varve).integrity();
    integrity.update(ScrubSpec.of("p"));
    assertThat(BitRot.inData(layer, 0) && BitRot.inData(layer, 1)).isTrue();
    Files.setLastModifiedTime(layer, FileTime.fromMillis(0));

    assertThatExceptionOfType(DamagedException.class)
        .isThrownBy(() -> bed.varve.vms().resume("shop"))
        .withMessageContaining("changed by another program");
    assertThatExceptionOfType(DamagedException.class)
        .isThrownBy(() -> bed.varve.vms().revert("shop", "whole", VmRevertSpec.DISCARD))
        .withMessageContaining("changed by another program");
    integrity.accept(ScrubSpec.of("p"));
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().resume("shop"))
        .withMessageContaining("was changed after it was taken");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void memoryIsNotResumedAfterAChangeThatPrecededTheChecksums(boolean upkeep) throws IOException {
    vm.write("vda", 0, 7, BLOCK);
    Path layer = file("a");
    take("whole", WITH_MEMORY);
    vm.shutDown();
    assertThat(BitRot.inData(layer, 0)).isTrue();
    Files.setLastModifiedTime(layer, FileTime.fromMillis(0));
    bed.varve.snapshots().hold(at("a@whole"), "ann", "audit");
    if (upkeep) {
      Internals.of(bed.varve).integrity().update(ScrubSpec.of("p"));
    }

    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().resume("shop"))
        .withMessageContaining("was changed after it was taken");
  }

  @Test
  void memorySurvivesVarvesOwnChangesBeforeTheChecksums() throws IOException {
    vm.write("vda", 0, 7, 4 * BLOCK);
    take("older", VmSnapshotSpec.PLAIN);
    vm.write("vda", 0, 8, BLOCK);
    take("whole", WITH_MEMORY);
    vm.shutDown();
    bed.varve.snapshots().hold(at("a@whole"), "ann", "audit");
    bed.varve.snapshots().delete(List.of(at("a@older")));
    bed.runJobs();
    bed.varve.vms().revert("shop", "whole", VmRevertSpec.DISCARD);
    Internals.of(bed.varve).integrity().update(ScrubSpec.of("p"));

    bed.varve.vms().resume("shop");
  }

  @Test
  void memoryIsNotResumedAfterTheChangeThatItSawWasDiscarded() throws IOException {
    vm.write("vda", 0, 7, BLOCK);
    Path layer = file("a");
    UUID base = take("base", VmSnapshotSpec.PLAIN).disks().getFirst().id();
    RepairSource replica = BitRot.source(Map.of(base, bed.readAll("a@base")));
    Integrity integrity = Internals.of(bed.varve).integrity();
    integrity.update(ScrubSpec.of("p"));
    assertThat(BitRot.inData(layer, 0) && BitRot.inData(layer, 1)).isTrue();
    Files.setLastModifiedTime(layer, FileTime.fromMillis(0));
    take("whole", WITH_MEMORY);
    vm.shutDown();
    integrity.update(ScrubSpec.of("p"));

    assertThat(integrity.repair(ScrubSpec.of("p").withDiscardChanges(true), replica).remaining())
        .isEmpty();
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().resume("shop"))
        .withMessageContaining("was changed after it was taken");
  }

  /// That disk would not go back with the memory.
  @Test
  void noMemoryIsKeptBesideADiskInNoPool() throws IOException {
    Path outside = Files.copy(file("b"), root.resolve("outside.qcow2"));
    vm.close();
    vm = new FakeVm("states-" + root.getFileName(), file("a"), outside);

    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> take("whole", WITH_MEMORY))
        .withMessageContaining("vdb");
    assertThat(take("plain", VmSnapshotSpec.PLAIN).left()).containsExactly("vdb");
  }

  @Test
  void aVmThatGotADiskInNoPoolDoesNotGoOn() throws IOException {
    take("whole", WITH_MEMORY);
    vm.shutDown();
    bed.varve.vms().revert("shop", "whole", VmRevertSpec.DISCARD);
    vm.define("vdc", Files.copy(file("b"), root.resolve("outside.qcow2")));

    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().resume("shop"))
        .withMessageContaining("vdc");
    assertThat(vm.told()).noneMatch(each -> each.startsWith("go on"));
  }

  @Test
  void aSnapshotWithoutMemoryIsNoPlaceToGoOn() throws IOException {
    take("plain", VmSnapshotSpec.PLAIN);
    vm.shutDown();

    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().resume("shop"))
        .withMessageContaining("no memory was saved with shop@plain");
  }

  @Test
  void theVariablesOfTheFirmwareGoBackToo() throws IOException {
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
  void variablesAndDisksAreOfOneStateAfterAKill() throws IOException {
    take("before", VmSnapshotSpec.PLAIN);
    vm.write("vda", 0, 7, BLOCK);
    Files.writeString(variables, "boot from vdz");
    vm.close();
    boolean died = true;
    int returned = 0;
    for (int cut = 0; died; cut++) {
      VmRevertSpec spec = new VmRevertSpec("after-" + cut, false);
      died = bed.diesAt(cut, varve -> varve.vms().revert("shop", "before", spec));
      assertThat(bed.read("b", 0)).isZero();

      boolean isBack = bed.read("a", 0) == 0;
      assertThat(variables)
          .as("before step %d", cut)
          .hasContent(isBack ? "boot from vda" : "boot from vdz");
      assertThat(root.resolve("VARS.fd.varve")).doesNotExist();
      if (isBack) {
        returned++;
        bed.varve.vms().revert("shop", spec.keepAs(), VmRevertSpec.DISCARD);
        assertThat(bed.read("a", 0)).isEqualTo(7);
        assertThat(variables).as("kept at step %d", cut).hasContent("boot from vdz");
      }
      assertThat(kept()).noneMatch(file -> file.toString().contains(".new"));
    }
    assertThat(returned).isGreaterThan(2);
  }

  /// No verb deletes anything after the kill, which would look through what was left.
  @ParameterizedTest
  @ValueSource(strings = {"complete", "freeze", "protect", "commit"})
  void aSnapshotThatWasCutShortHasItsVariables(String step) {
    assertThat(
            bed.diesBefore(
                step, varve -> varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN)))
        .isTrue();
    take("next", VmSnapshotSpec.PLAIN);

    assertThat(snapshots().getFirst().name()).isEqualTo("one");
    assertThat(snapshots().getFirst().files()).containsExactly("uefi-vars");
  }

  /// All of it: the disks and the variables.
  @Test
  void whatAVmWasBeforeARevertCanComeBack() throws IOException {
    take("before", VmSnapshotSpec.PLAIN);
    vm.write("vdb", 0, 7, BLOCK);
    Files.writeString(variables, "boot from vdz");
    vm.shutDown();
    bed.varve.vms().revert("shop", "before", VmRevertSpec.PLAIN);
    assertThat(snapshots()).hasSize(2);

    bed.varve.vms().revert("shop", snapshots().getLast().name(), VmRevertSpec.PLAIN);

    assertThat(variables).hasContent("boot from vdz");
    assertThat(bed.read("b", 0)).isEqualTo(7);
  }

  @Test
  void aRevertKeepsChangedVariablesAlthoughNoDiskHasChanged() throws IOException {
    take("before", VmSnapshotSpec.PLAIN);
    vm.shutDown();
    bed.varve.vms().revert("shop", "before", VmRevertSpec.PLAIN);
    assertThat(snapshots()).hasSize(1);

    Files.writeString(variables, "boot from vdz");
    bed.varve.vms().revert("shop", "before", VmRevertSpec.PLAIN);
    bed.varve.vms().revert("shop", snapshots().getLast().name(), VmRevertSpec.PLAIN);

    assertThat(variables).hasContent("boot from vdz");
  }

  /// Nothing tells of a VM of plain QEMU that is off.
  @Test
  void thePlacesOfFilesComeFromTheHomeAndNotFromThePool() throws IOException {
    take("before", VmSnapshotSpec.PLAIN);
    Path other = Files.writeString(root.resolve("passwd"), "root");
    for (Path file : kept()) {
      if (file.endsWith("state")) {
        Files.writeString(file, Files.readString(file).replace("VARS.fd", "passwd"));
      }
    }
    Files.writeString(variables, "boot from vdz");
    vm.close();
    bed.varve.vms().revert("shop", "before", VmRevertSpec.DISCARD);

    assertThat(variables).hasContent("boot from vda");
    assertThat(other).hasContent("root");
  }

  @Test
  void aVmThatIsOffHasItsVariablesInTheSnapshot() throws IOException {
    vm.shutDown();
    assertThat(take("off", VmSnapshotSpec.PLAIN).reached()).isEqualTo(Consistency.OFF);
    Files.writeString(variables, "boot from vdz");

    bed.varve.vms().revert("shop", "off", VmRevertSpec.DISCARD);

    assertThat(variables).hasContent("boot from vda");
    assertThat(snapshots().getFirst().reached()).isEqualTo(Consistency.OFF);
  }

  @Test
  void aPoolCountsTheSpaceOfStates() {
    long before = bed.varve.space().ofVmStates(TestBed.POOL);
    take("whole", WITH_MEMORY);

    assertThat(before).isZero();
    assertThat(bed.varve.space().ofVmStates(TestBed.POOL)).isPositive();
  }

  @Test
  void memoryGoesWithTheFirstSnapshotAndTheNotesWithTheLast() throws IOException {
    take("one", WITH_MEMORY);
    take("two", VmSnapshotSpec.PLAIN);
    bed.varve.snapshots().delete(at("a").at("one"));

    assertThat(snapshots().getFirst().problem()).contains("p/a");
    assertThat(snapshots().getFirst().memoryBytes()).isZero();
    assertThat(kept()).noneMatch(file -> file.endsWith("memory")).hasSize(5);

    bed.varve.snapshots().delete(at("b").at("one"));
    assertThat(snapshots()).extracting(VmSnapshotView::name).containsExactly("two");
    assertThat(kept()).hasSize(3);
  }

  @Test
  void aStateOfADiskThatTheVmDoesNotHaveNowIsNotLost() throws IOException {
    take("one", VmSnapshotSpec.PLAIN);
    vm.close();
    vm = new FakeVm("states-" + root.getFileName(), file("b"));

    assertThat(snapshots()).extracting(VmSnapshotView::detached).containsExactly(List.of("p/a"));
  }

  /// Varve dies before each step in turn.
  @ParameterizedTest
  @ValueSource(
      strings = {
        "state",
        "overlay",
        "flush",
        "switch",
        "seal",
        "freeze",
        "protect",
        "commit",
        "complete"
      })
  void nothingIsLeftOverAfterAKill(String step) throws IOException {
    take("first", VmSnapshotSpec.PLAIN);
    assertThat(bed.diesBefore(step, varve -> varve.vms().snapshot("shop", "one", WITH_MEMORY)))
        .isTrue();
    bed.varve.snapshots().create(at("a"), "next", SnapshotKindChoice.AUTO);
    bed.varve.snapshots().create(at("b"), "next", SnapshotKindChoice.AUTO);
    bed.varve.snapshots().delete(at("a").at("next"));

    boolean taken = snapshots().stream().anyMatch(each -> each.name().equals("one"));
    assertThat(taken).isEqualTo(!List.of("state", "overlay", "flush", "switch").contains(step));
    assertThat(kept()).noneMatch(file -> file.toString().contains(".new"));
    if (taken) {
      Consistency reached = snapshots().get(1).reached();
      assertThat(reached).isEqualTo(step.equals("seal") ? Consistency.CRASH : Consistency.MEMORY);
    }
  }
}
