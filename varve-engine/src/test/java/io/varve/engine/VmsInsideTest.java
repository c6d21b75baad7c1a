// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.model.Cadence;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.FakeVm.Answer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// A VM with two disks on external storage.
class VmsInsideTest {
  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool();
    bed.varve.pools().create(PoolSpec.external("x", Files.createDirectory(root.resolve("lun"))));
    bed.varve.disks().create("x", "a", DiskSpec.of(MIB));
    bed.varve.disks().create("x", "b", DiskSpec.of(MIB));
    vm = startVm("a", "b");
    bed.varve.vms().add("shop", vm.address());
  }

  private FakeVm startVm(String... disks) throws IOException {
    Path[] files = List.of(disks).stream().map(this::file).toArray(Path[]::new);
    return new FakeVm("inside-" + root.getFileName(), files);
  }

  private Path file(String disk) {
    return bed.varve.disks().show(at(disk)).file();
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private List<String> names(String disk) {
    return bed.varve.snapshots().list(at(disk)).stream().map(SnapshotView::name).toList();
  }

  private void requireHealthy() {
    assertThat(bed.varve.upkeep().doctor("x", DoctorSpec.LOOK).ailments()).isEmpty();
  }

  @Test
  void takesAllDisksAndLeavesTheFilesTheyHave() throws IOException {
    Path before = file("a");
    vm.write("vda", 0, 1, BLOCK);
    vm.write("vdb", 0, 2, BLOCK);
    VmSnapshotOutcome taken = bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    vm.write("vda", 0, 3, BLOCK);

    assertThat(taken.disks()).extracting(SnapshotView::disk).containsExactly("x/a", "x/b");
    assertThat(file("a")).isEqualTo(before);
    assertThat(bed.varve.vms().show("shop").snapshots())
        .extracting(VmSnapshotView::name)
        .containsExactly("one");
    vm.close();
    assertThat(bed.read("a@one", 0)).isEqualTo(1);
    assertThat(bed.read("b@one", 0)).isEqualTo(2);
    requireHealthy();
  }

  @Test
  void aScheduleDeletesWhereTheVmDoesThatForAllDisksAtOnce() throws IOException {
    vm.answer(FakeVm.Answer.DELETES_FROM_ALL);
    Keep one = Keep.parse("1");
    ScheduleSubject shop = bed.varve.schedules().subject("vm:shop");
    bed.varve.schedules().set(new Schedule(shop, one, Cadence.of(one), 100, false));
    for (int i = 1; i < 4; i++) {
      vm.write("vda", 0, i, BLOCK);
      bed.varve
          .schedules()
          .run(
              null,
              false,
              event -> assertThat(event.kind()).isNotEqualTo(UpkeepEvent.Kind.FAILED),
              Schedules.Hooks.NONE);
      bed.passes(Duration.ofDays(1));
    }
    assertThat(names("a")).hasSize(1).isEqualTo(names("b"));
    requireHealthy();
  }

  @Test
  void whatExpiredGoesWhereTheVmDoesThatForAllDisksAtOnce() {
    vm.answer(FakeVm.Answer.DELETES_FROM_ALL);
    bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    Instant soon = bed.config.clock().instant().plus(Duration.ofHours(1));
    bed.varve.snapshots().list(at("a")).forEach(each -> expire("a", each.name(), soon));
    bed.varve.snapshots().list(at("b")).forEach(each -> expire("b", each.name(), soon));
    bed.varve.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
    bed.passes(Duration.ofHours(2));
    bed.varve.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
    assertThat(names("a")).isEmpty();
    assertThat(names("b")).isEmpty();
  }

  private void expire(String disk, String snapshot, Instant when) {
    bed.varve.schedules().expire(at(disk + "@" + snapshot), when);
  }

  @Test
  void refusesAVmWithDisksOfBothKinds() throws IOException {
    bed.withDisk("v", MIB);
    vm.close();
    vm = startVm("a", "v");

    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN))
        .withMessageContaining("virtual storage (p/v) and on external storage (x/a)")
        .matches(e -> e.cure().contains("varve snapshot create"));
    assertThat(names("a")).isEmpty();
    assertThat(names("v")).isEmpty();
  }

  /// Runs something on a disk: what was cut short is dealt with first.
  private void nextVerb(String disk) {
    assertThatExceptionOfType(NotFoundException.class)
        .isThrownBy(() -> bed.varve.snapshots().delete(at(disk + "@nothing")));
  }

  private void nextVerbs(int cut) {
    nextVerb(cut % 2 == 0 ? "a" : "b");
    nextVerb(cut % 2 == 0 ? "b" : "a");
  }

  enum Vm {
    LIVES,
    DIES,
    OFF
  }

  /// Varve dies before each step in turn, beside a VM that goes on, one that dies too, and one that
  /// is off. The disks are dealt with one by one, in either order.
  @ParameterizedTest
  @EnumSource(Vm.class)
  void bothDisksHaveItOrNeitherAfterAKill(Vm state) throws IOException {
    boolean died = true;
    for (int cut = 0; died; cut++) {
      String name = "cut" + cut;
      if (state == Vm.OFF) {
        vm.shutDown();
      }
      died = bed.diesAt(cut, varve -> varve.vms().snapshot("shop", name, VmSnapshotSpec.PLAIN));
      if (state == Vm.DIES) {
        vm.close();
      }
      nextVerbs(cut);

      assertThat(names("a")).as("step %d", cut).isEqualTo(names("b"));
      assertThat(names("a").contains(name)).as("step %d", cut).isEqualTo(cut > 0);
      requireHealthy();
      if (state != Vm.LIVES) {
        vm.close();
        vm = startVm("a", "b");
      }
    }
  }

  @Test
  void theNextVerbThawsAGuestThatAKilledOneHasFrozen() {
    for (boolean quiesce : new boolean[] {false, true}) {
      VmSnapshotSpec spec = new VmSnapshotSpec(quiesce, false);
      assertThat(
              bed.diesBefore("commit", varve -> varve.vms().snapshot("shop", "s" + quiesce, spec)))
          .isTrue();
      assertThat(bed.varve.vms().show("shop").problem()).contains("not been completed");
      assertThat(vm.told()).isEmpty();
      nextVerbs(0);
      assertThat(vm.told().contains("let go of 0, thaw")).isEqualTo(quiesce);
    }
  }

  private void write(int value) {
    vm.write("vda", 0, value, BLOCK);
    vm.write("vdb", 0, value, BLOCK);
  }

  /// What both disks hold.
  private int read() {
    int value = bed.read("a", 0);
    assertThat(bed.read("b", 0)).isEqualTo(value);
    return value;
  }

  @ParameterizedTest
  @EnumSource(Vm.class)
  void bothDisksGoBackOrNeitherAfterAKill(Vm state) throws IOException {
    write(1);
    bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    boolean died = true;
    for (int cut = 0; died; cut++) {
      write(2);
      if (state == Vm.OFF) {
        vm.shutDown();
      }
      VmRevertSpec spec = new VmRevertSpec(null, true, true);
      died = bed.diesAt(cut, varve -> varve.vms().revert("shop", "one", spec));
      if (state == Vm.DIES) {
        vm.close();
      }
      nextVerbs(cut);
      if (state == Vm.LIVES) {
        assertThat(vm.file("vda")).isEqualTo(file("a"));
        assertThat(vm.file("vdb")).isEqualTo(file("b"));
      }
      vm.close();

      assertThat(read()).as("step %d", cut).isIn(1, 2);
      assertThat(died || read() == 1).isTrue();
      requireHealthy();
      vm = startVm("a", "b");
    }
  }

  /// Varve dies before each step in turn; the disks are dealt with one by one, in either order.
  @Test
  void aVmThatDeletesFromAllDisksDoesSoWhereThatIsMeant() {
    vm.answer(FakeVm.Answer.DELETES_FROM_ALL);
    boolean died = true;
    for (int cut = 0; died; cut++) {
      String name = "cut" + cut;
      bed.varve.vms().snapshot("shop", name, VmSnapshotSpec.PLAIN);
      assertThatExceptionOfType(RefusedException.class)
          .isThrownBy(() -> bed.varve.snapshots().delete(at("a@" + name)))
          .matches(e -> e.cure().contains("varve vm delete shop@" + name));
      died = bed.diesAt(cut, varve -> varve.vms().delete("shop", name, null));
      nextVerbs(cut);

      assertThat(names("a")).as("step %d", cut).isEqualTo(names("b"));
      assertThat(names("a").contains(name)).as("step %d", cut).isFalse();
      requireHealthy();
    }
  }

  @Test
  void aQuestionBeforeAVerbGivesNoOrder() {
    bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    VmRevertSpec restart = new VmRevertSpec(null, true, true);
    assertThat(bed.diesBefore("give-back", varve -> varve.vms().revert("shop", "one", restart)))
        .isTrue();

    assertThat(bed.varve.vms().previewDelete("shop", "one")).containsOnlyKeys(at("x/a"), at("x/b"));
    bed.varve.vms().standstillBytes("shop");
    assertThat(vm.told()).isEmpty();
    bed.varve.vms().revert("shop", "one", restart);
    assertThat(vm.file("vda")).isEqualTo(file("a"));
  }

  /// Nobody could give it the disks back that a killed verb had taken away.
  @Test
  void aVmIsForgottenOnceItHasItsDisks() {
    bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    VmRevertSpec restart = new VmRevertSpec(null, true, true);
    assertThat(bed.diesBefore("give-back", varve -> varve.vms().revert("shop", "one", restart)))
        .isTrue();
    vm.hang(true);
    assertThatExceptionOfType(BusyException.class)
        .isThrownBy(() -> bed.varve.vms().remove("shop"))
        .withMessageContaining("does not answer")
        .matches(e -> e.cure().equals("Make its monitor free."));

    vm.hang(false);
    bed.varve.vms().remove("shop");
    assertThat(vm.file("vda")).isEqualTo(file("a"));
    assertThat(vm.file("vdb")).isEqualTo(file("b"));
    assertThat(vm.told()).contains("start anew");
    assertThat(bed.varve.vms().list()).isEmpty();
  }

  @Test
  void goesBackWithItsMemory() throws IOException {
    write(1);
    bed.varve.vms().snapshot("shop", "plain", VmSnapshotSpec.PLAIN);
    bed.varve.vms().snapshot("shop", "lunch", new VmSnapshotSpec(false, true));
    write(2);

    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().revert("shop", "plain", VmRevertSpec.DISCARD))
        .matches(e -> e.cure().contains("--restart"));
    bed.varve.vms().revert("shop", "lunch", new VmRevertSpec("later", false));
    assertThat(bed.varve.vms().show("shop").snapshots())
        .extracting(VmSnapshotView::reached)
        .containsExactlyInAnyOrder(Consistency.CRASH, Consistency.MEMORY, Consistency.MEMORY);
    assertThat(bed.tree("x/a")).contains("*x/a<lunch", "later<lunch");
    vm.close();
    assertThat(read()).isEqualTo(1);
    assertThat(bed.read("a@later", 0)).isEqualTo(2);
  }

  @Test
  void knowsWhereTheDisksStandWhenVarveDiedBesideTheVm() {
    bed.varve.vms().snapshot("shop", "one", new VmSnapshotSpec(false, true));
    bed.varve.vms().snapshot("shop", "two", VmSnapshotSpec.PLAIN);
    for (String step : List.of("change", "commit")) {
      assertThat(
              bed.diesBefore(
                  step, varve -> varve.vms().revert("shop", "one", VmRevertSpec.DISCARD)))
          .isTrue();
      nextVerbs(0);
      String now = step.equals("change") ? "two" : "one";
      assertThat(bed.tree("x/a")).contains("*x/a<" + now);
      assertThat(bed.tree("x/b")).contains("*x/b<" + now);
    }
  }

  /// One image cannot take it: the other gives it back.
  @Test
  void takesNoneWhereOneDiskFails() {
    vm.answer(Answer.HALF);
    assertThatExceptionOfType(VarveException.class)
        .isThrownBy(() -> bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN));

    assertThat(names("a")).isEmpty();
    assertThat(names("b")).isEmpty();
    requireHealthy();
  }
}
