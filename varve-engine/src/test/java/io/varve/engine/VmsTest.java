// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.catalog.IntentRow;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanReport;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.FakeVm.Answer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A VM with two disks.
class VmsTest {
  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool().withDisk("a", 16L * BLOCK).withDisk("b", 16L * BLOCK);
    vm = startVm();
    bed.varve.vms().add("shop", vm.address());
  }

  private FakeVm startVm() throws IOException {
    return new FakeVm("vms-" + root.getFileName(), file("a"), file("b"));
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private Path file(String disk) {
    return bed.varve.disks().path(at(disk));
  }

  private List<String> names(String disk) {
    // A verb that was cut short is finished or undone by the next one.
    file(disk);
    return bed.varve.snapshots().list(at(disk)).stream().map(each -> each.name()).toList();
  }

  private VmSnapshotOutcome take(String name) {
    return bed.varve.vms().snapshot("shop", name, VmSnapshotSpec.PLAIN);
  }

  @Test
  void tellsWhatAVmHas() {
    VmView shop = bed.varve.vms().show("shop");

    assertThat(shop.status()).isEqualTo(VmStatus.RUNNING);
    assertThat(shop.disks()).extracting(VmDiskView::disk).containsExactly("p/a", "p/b");
  }

  @Test
  void aVmWithoutAnAnswerIsOffWhereItsDisksAreFree() throws IOException {
    vm.close();
    assertThat(bed.varve.vms().list().getFirst().status()).isEqualTo(VmStatus.OFF);
    assertThat(bed.varve.vms().list().getFirst().problem()).isNull();

    vm = new FakeVm("another", file("a"), file("b"));
    VmView shop = bed.varve.vms().list().getFirst();

    assertThat(shop.status()).isEqualTo(VmStatus.UNREACHABLE);
    assertThat(shop.problem()).isNotBlank();
    assertThat(shop.cure()).isNotBlank();
  }

  @Test
  void tellsOfAVmThatIsOffWhatItHadLast() throws IOException {
    vm.close();
    bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    for (String snapshot : List.of("a@two", "b@two", "a@three")) {
      DiskAddress address = at(snapshot);
      bed.varve.snapshots().create(address.diskOnly(), address.snapshot(), SnapshotKindChoice.AUTO);
    }
    VmView shop = bed.varve.vms().show("shop");

    assertThat(shop.snapshots()).extracting(VmSnapshotView::name).containsExactly("one");
    assertThat(shop.disks())
        .containsExactly(
            new VmDiskView("", file("a"), "p/a"), new VmDiskView("", file("b"), "p/b"));
  }

  @Test
  void refusesANameThatIsTakenAndAnAddressOfNoDriver() {
    assertThatExceptionOfType(AlreadyExistsException.class)
        .isThrownBy(() -> bed.varve.vms().add("shop", vm.address()));
    assertThatExceptionOfType(InvalidRequestException.class)
        .isThrownBy(() -> bed.varve.vms().add("other", "/run/qmp"));
    bed.varve.vms().remove("shop");
    assertThat(bed.varve.vms().list()).isEmpty();
  }

  @Test
  void takesAllDisksAtOneInstant() throws IOException {
    vm.write("vda", 0, 1, BLOCK);
    vm.write("vdb", 0, 2, BLOCK);
    VmSnapshotOutcome taken = take("one");
    vm.write("vda", 0, 3, BLOCK);
    vm.write("vdb", 0, 4, BLOCK);

    assertThat(taken.disks()).hasSize(2);
    assertThat(bed.read("a@one", 0)).isEqualTo(1);
    assertThat(bed.read("b@one", 0)).isEqualTo(2);
    assertThat(bed.varve.vms().show("shop").snapshots())
        .extracting(VmSnapshotView::name)
        .containsExactly("one");
  }

  /// A snapshot of one disk alone is no state, and hides none.
  @Test
  void tellsWhichStateStandsOnWhich() {
    take("one");
    bed.varve.snapshots().create(at("a"), "alone", SnapshotKindChoice.AUTO);
    take("two");
    bed.varve.vms().revert("shop", "one", new VmRevertSpec("three", true));
    List<VmSnapshotView> states = bed.varve.vms().show("shop").snapshots();

    assertThat(states)
        .extracting(state -> state.name() + "<" + state.parent())
        .containsExactly("one<null", "two<one", "three<two");
    assertThat(states)
        .filteredOn(VmSnapshotView::current)
        .extracting(VmSnapshotView::name)
        .containsExactly("one");
  }

  @Test
  void takesNoneWhereTheVmRefuses() {
    vm.answer(Answer.REFUSED);
    assertThatExceptionOfType(VarveException.class).isThrownBy(() -> take("one"));

    assertThat(names("a")).isEmpty();
    assertThat(names("b")).isEmpty();
    assertThat(bed.layerFiles()).hasSize(2);
  }

  /// Varve dies before each step in turn. The disks are dealt with one by one, in either order.
  @Test
  void bothDisksHaveItOrNeitherAfterAKill() throws IOException {
    for (int cut = 0; ; cut++) {
      String name = "cut-" + cut;
      boolean died =
          bed.diesAt(cut, varve -> varve.vms().snapshot("shop", name, VmSnapshotSpec.PLAIN));
      vm.write("vda", 5L * BLOCK, 7, BLOCK);
      vm.write("vdb", 5L * BLOCK, 8, BLOCK);
      if (cut % 2 == 1) {
        vm.close();
      }
      List<String> first = names(cut % 3 == 0 ? "a" : "b");
      List<String> second = names(cut % 3 == 0 ? "b" : "a");

      assertThat(first).as("before step %d", cut).isEqualTo(second);
      assertThat(bed.layerFiles()).hasSize(2 + 2 * first.size());
      vm.close();
      assertThat(bed.read("a", 5L * BLOCK)).isEqualTo(7);
      assertThat(bed.read("b", 5L * BLOCK)).isEqualTo(8);
      vm = startVm();
      if (!died) {
        assertThat(first).contains(name);
        return;
      }
    }
  }

  @Test
  void goesBackOnlyWhereTheGuestMayStartAnew() throws IOException {
    vm.write("vda", 0, 1, BLOCK);
    take("one");
    vm.write("vda", 0, 2, BLOCK);
    vm.write("vdb", 0, 2, BLOCK);

    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().revert("shop", "one", VmRevertSpec.DISCARD))
        .matches(e -> e.code() == ProblemCode.VM_RUNS);
    bed.varve.vms().revert("shop", "one", new VmRevertSpec("later", true));

    assertThat(vm.file("vda")).isEqualTo(file("a"));
    assertThat(vm.file("vdb")).isEqualTo(file("b"));
    assertThat(bed.read("a@later", 0)).isEqualTo(2);
    vm.close();
    assertThat(bed.read("a", 0)).isEqualTo(1);
    assertThat(bed.read("b", 0)).isZero();
  }

  @Test
  void goesBackWhileItIsOff() throws IOException {
    vm.write("vda", 0, 1, BLOCK);
    take("one");
    vm.write("vda", 0, 2, BLOCK);
    vm.close();

    bed.varve.vms().revert("shop", "one", VmRevertSpec.DISCARD);

    assertThat(bed.read("a", 0)).isEqualTo(1);
  }

  @Test
  void theDefinitionOfAVmThatIsOffNamesTheNewestLayerAfterEachVerb() throws IOException {
    vm.shutDown();
    assertThat(bed.varve.vms().show("shop").status()).isEqualTo(VmStatus.OFF);

    bed.varve.snapshots().create(at("a"), "one", SnapshotKindChoice.AUTO);
    assertThat(vm.definedFile("vda")).isEqualTo(file("a"));
    bed.varve.snapshots().revertAndDiscard(at("a@one"));
    assertThat(vm.definedFile("vda")).isEqualTo(file("a"));
    VmSnapshotOutcome taken = take("two");
    assertThat(taken.reached()).isEqualTo(Consistency.OFF);
    bed.varve.vms().revert("shop", "two", VmRevertSpec.DISCARD);
    assertThat(vm.definedFile("vda")).isEqualTo(file("a"));
    assertThat(vm.definedFile("vdb")).isEqualTo(file("b"));
  }

  /// Varve dies before each step in turn, of a revert of a VM that runs or is off.
  @Test
  void bothDisksAreRevertedOrNeitherAfterAKill() throws IOException {
    vm.write("vda", 0, 1, BLOCK);
    vm.write("vdb", 0, 1, BLOCK);
    take("one");
    for (int cut = 0; ; cut++) {
      boolean off = cut % 2 == 1;
      vm.write("vda", 0, 2, BLOCK);
      vm.write("vdb", 0, 2, BLOCK);
      if (off) {
        vm.close();
      }
      boolean died =
          bed.diesAt(
              cut / 2,
              varve -> varve.vms().revert("shop", "one", new VmRevertSpec(null, !off, true)));
      file(cut % 3 == 0 ? "a" : "b");
      file(cut % 3 == 0 ? "b" : "a");
      vm.close();

      assertThat(bed.read("a", 0)).as("before step %d", cut / 2).isEqualTo(bed.read("b", 0));
      assertThat(bed.layerFiles()).hasSize(4);
      vm = startVm();
      if (!died && off) {
        assertThat(bed.read("a@one", 0)).isEqualTo(1);
        return;
      }
    }
  }

  /// One disk is dealt with and goes on, the other is looked at after that.
  @Test
  void theSecondDiskIsRightWhereTheFirstHasGoneOn() throws IOException {
    assertThat(
            bed.diesAt(
                cutAtSecond("freeze"),
                varve -> varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN)))
        .isTrue();
    vm.write("vda", 0, 1, BLOCK);
    vm.write("vdb", 0, 2, BLOCK);
    vm.close();
    // By an address that leaves the other family alone.
    bed.varve.snapshots().create(at("a"), "two", SnapshotKindChoice.AUTO);
    bed.varve.snapshots().delete(List.of(at("a@one"), at("a@two")));
    bed.runJobs();

    assertThat(names("b")).containsExactly("one");
    assertThat(bed.read("b", 0)).isEqualTo(2);
    assertThat(bed.read("b@one", 0)).isZero();
  }

  /// The number of steps before the second one of that name.
  private int cutAtSecond(String step) {
    List<String> steps =
        List.of("state", "overlay", "flush", "switch", "seal", "freeze", "protect", "commit");
    return steps.size() + steps.indexOf(step) - steps.indexOf("freeze");
  }

  @Test
  void takesAllDisksRightAfterAKill() {
    assertThat(
            bed.diesBefore(
                "freeze", varve -> varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN)))
        .isTrue();

    assertThat(take("two").disks()).hasSize(2);
    assertThat(names("b")).containsExactly("one", "two");
  }

  /// As a guest does whose VM was started by the command line that it had before.
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void keepsWhatAVmWroteByItsOldPathsAfterAKill(boolean alsoToTheNew) throws IOException {
    take("one");
    List<Path> old = List.of(file("a"), file("b"));
    assertThat(
            bed.diesBefore(
                "drop",
                varve -> varve.vms().revert("shop", "one", new VmRevertSpec(null, true, true))))
        .isTrue();
    if (alsoToTheNew) {
      vm.write("vda", 0, 5, BLOCK);
    }
    Path next = vm.file("vda");
    vm.close();
    vm = new FakeVm("vms-" + root.getFileName(), old.getFirst(), old.getLast());
    vm.write("vda", 0, 9, BLOCK);
    vm.write("vdb", 0, 9, BLOCK);
    vm.close();
    if (alsoToTheNew) {
      assertThatExceptionOfType(BusyException.class)
          .isThrownBy(() -> bed.read("a", 0))
          .withMessageContaining(next.toString());
      Files.move(next, root.resolve("looked-at.qcow2"));
    }

    assertThat(bed.read("a", 0)).isEqualTo(9);
    assertThat(bed.read("b", 0)).isEqualTo(9);
  }

  @Test
  void upkeepCompletesAnInterruptedSnapshotBeforeItListsTheDisksOfAVm() {
    Keep three = Keep.parse("3");
    ScheduleSubject shop = bed.varve.schedules().subject("vm:shop");
    bed.varve.schedules().set(new Schedule(shop, three, Cadence.of(three), 100, false));
    assertThat(
            bed.diesBefore(
                "freeze", varve -> varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN)))
        .isTrue();
    vm.write("vda", 0, 9, BLOCK);

    List<UpkeepEvent> events = new ArrayList<>();
    bed.varve.schedules().run(null, false, events::add, Schedules.Hooks.NONE);

    assertThat(events).extracting(UpkeepEvent::kind).containsExactly(UpkeepEvent.Kind.TAKEN);
    assertThat(bed.varve.vms().show("shop").snapshots()).hasSize(2);
  }

  /// Varve dies while the VM has some of its new disks, or all of them.
  @ParameterizedTest
  @ValueSource(strings = {"restart", "drop"})
  void aRestartThatWasCutShortIsFinishedByAVerbAndNotByALook(String step) {
    take("one");
    vm.answer(step.equals("restart") ? Answer.LOST_HALFWAY : Answer.DONE);
    assertThat(
            bed.diesBefore(
                "drop",
                varve -> varve.vms().revert("shop", "one", new VmRevertSpec(null, true, true))))
        .isTrue();
    vm.answer(Answer.DONE);
    List<String> told = vm.told();

    assertThat(bed.varve.disks().list(null))
        .hasSize(2)
        .allMatch(each -> String.valueOf(each.problem()).contains("not been completed"));
    assertThat(bed.varve.disks().show(at("a")).problem()).contains("not been completed");
    VmView shop = bed.varve.vms().show("shop");
    assertThat(shop.problem()).contains("not been completed");
    assertThat(shop.cure()).contains("next operation");
    assertThat(vm.told()).isEqualTo(told);

    take("two");
    assertThat(vm.told()).hasSizeGreaterThan(told.size());
    assertThat(vm.file("vda")).isEqualTo(file("a"));
    assertThat(vm.file("vdb")).isEqualTo(file("b"));
    assertThat(bed.varve.vms().show("shop").problem()).isNull();
  }

  /// libvirt stops a VM, changes its definition and starts it. Varve dies in between. Until the
  /// definition has changed, the guest may have kept writing, so the revert is rolled back.
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aVmThatWasStoppedForARevertIsStartedByTheNextVerb(boolean defined) throws IOException {
    vm.write("vda", 0, 1, BLOCK);
    take("one");
    vm.write("vda", 0, 2, BLOCK);
    Set<Path> before = Set.copyOf(bed.layerFiles());
    bed.diesBefore(
        "restart", varve -> varve.vms().revert("shop", "one", new VmRevertSpec(null, true, true)));
    vm.shutDown();
    if (defined) {
      for (Path file : bed.layerFiles()) {
        if (!before.contains(file)) {
          vm.define(nameOfDisk(file).equals("a") ? "vda" : "vdb", file);
        }
      }
    }
    assertThat(bed.varve.disks().show(at("a")).problem()).contains("not been completed");
    assertThat(bed.varve.vms().show("shop").status()).isEqualTo(VmStatus.OFF);

    take("two");
    assertThat(bed.varve.vms().show("shop").status()).isEqualTo(VmStatus.RUNNING);
    assertThat(vm.file("vda")).isEqualTo(file("a"));
    assertThat(vm.file("vdb")).isEqualTo(file("b"));
    assertThat(bed.read("a@two", 0)).isEqualTo(defined ? 1 : 2);
  }

  private static String nameOfDisk(Path layer) throws IOException {
    return LayerFiles.identity(layer).orElseThrow().diskName();
  }

  /// Its guest had begun anew, and its user has shut it down since.
  @Test
  void aVmThatWasShutDownAfterItsRevertStaysOff() throws IOException {
    take("one");
    bed.diesBefore(
        "drop", varve -> varve.vms().revert("shop", "one", new VmRevertSpec(null, true, true)));
    vm.write("vda", 0, 3, BLOCK);
    vm.shutDown();

    take("two");
    assertThat(bed.varve.vms().show("shop").status()).isEqualTo(VmStatus.OFF);
    assertThat(bed.read("a", 0)).isEqualTo(3);
  }

  @Test
  void theDoctorFinishesARestartOnlyWhereItMayMend() {
    take("one");
    bed.diesBefore(
        "drop", varve -> varve.vms().revert("shop", "one", new VmRevertSpec(null, true, true)));
    List<String> told = vm.told();
    bed.varve.upkeep().doctor(TestBed.POOL, DoctorSpec.LOOK);
    assertThat(vm.told()).isEqualTo(told);

    bed.varve.upkeep().doctor(TestBed.POOL, new DoctorSpec(true, false));
    assertThat(vm.told()).hasSizeGreaterThan(told.size());
    assertThat(vm.file("vda")).isEqualTo(file("a"));
  }

  /// Each question costs seconds.
  @Test
  void aVmThatHangsIsAskedOnceInACallAndNotAtAllByALookAtDisks() {
    bed.diesBefore(
        "freeze", varve -> varve.vms().snapshot("shop", "one", new VmSnapshotSpec(true, false)));
    vm.hang(true);
    int before = vm.calls();
    bed.varve.disks().list(null);
    assertThat(vm.calls()).isEqualTo(before);
    bed.varve.vms().list();
    assertThat(vm.calls()).isEqualTo(before + 1);
    assertThatExceptionOfType(VarveException.class).isThrownBy(() -> take("two"));
    assertThat(vm.calls()).isEqualTo(before + 2);

    vm.hang(false);
    assertThat(take("two").disks()).hasSize(2);
    assertThat(names("a")).containsExactly("one", "two");
  }

  /// Only the journal knows that the guest stands still, and what the snapshot was to be called.
  @Test
  void aRescanLeavesDisksAloneWhoseVmDoesNotAnswer() {
    assertThat(
            bed.diesBefore(
                "freeze",
                varve -> varve.vms().snapshot("shop", "one", new VmSnapshotSpec(true, false))))
        .isTrue();
    bed.varve.disks().create(TestBed.POOL, "other", DiskSpec.of(BLOCK));
    vm.hang(true);
    RescanReport report = bed.varve.pools().rescan(TestBed.POOL, RescanSpec.REFUSE);

    assertThat(report.findings())
        .hasSize(2)
        .allMatch(each -> each.problem().contains("not rescanned"))
        .allMatch(each -> each.cure().contains("monitor"));
    assertThat(bed.varve.disks().show(at("other")).problem()).isNull();
    vm.hang(false);
    assertThat(bed.varve.pools().rescan(TestBed.POOL, RescanSpec.REFUSE).findings()).isEmpty();
    assertThat(names("a")).containsExactly("one");
    assertThat(names("b")).containsExactly("one");
    assertThat(vm.told()).contains("let go of 0, thaw");
  }

  /// Disk `b` of the VM lies in a pool of its own, and the verb on both was cut short.
  private void cutOverTwoPools(String step) throws IOException {
    bed.varve.pools().create(PoolSpec.virtual("q", root.resolve("other")));
    bed.varve.disks().create("q", "c", DiskSpec.of(16L * BLOCK));
    vm.close();
    vm = new FakeVm("vms-" + root.getFileName(), file("a"), file("q/c"));
    assertThat(
            bed.diesBefore(
                step,
                varve -> varve.vms().snapshot("shop", "one", new VmSnapshotSpec(true, false))))
        .isTrue();
  }

  @Test
  void aPoolIsForgottenOnceWhatWasCutShortThereIsFinished() throws IOException {
    cutOverTwoPools("freeze");
    vm.hang(true);
    assertThatExceptionOfType(BusyException.class)
        .isThrownBy(() -> bed.varve.pools().forget("q", true))
        .matches(e -> e.cure().contains("monitor"));
    vm.hang(false);
    bed.varve.pools().forget("q", true);

    bed.varve.snapshots().create(at("a"), "two", SnapshotKindChoice.AUTO);
    assertThat(names("a")).containsExactly("one", "two");
  }

  @Test
  void aPoolThatIsLostCanBeForgottenAndTheOtherDisksGoOn() throws IOException {
    cutOverTwoPools("switch");
    Files.move(root.resolve("other"), root.resolve("lost"));
    bed.varve.pools().forget("q", true);

    bed.varve.snapshots().create(at("a"), "two", SnapshotKindChoice.AUTO);
    assertThat(names("a")).containsExactly("two");
  }

  @Test
  void aVmThatWasForgottenDoesNotLockItsDisks() {
    assertThat(
            bed.diesBefore(
                "freeze",
                varve -> varve.vms().snapshot("shop", "one", new VmSnapshotSpec(true, false))))
        .isTrue();
    bed.varve.vms().remove("shop");

    assertThat(names("a")).containsExactly("one");
  }

  /// The VM is off, and Varve dies before each step in turn; then only one disk is used at first.
  @Test
  void bothDisksHaveItOrNeitherAfterAKillWhileTheVmIsOff() throws IOException {
    vm.write("vda", 0, 1, BLOCK);
    vm.close();
    boolean died = true;
    for (int cut = 0; died; cut++) {
      String name = "cut-" + cut;
      died = bed.diesAt(cut, varve -> varve.vms().snapshot("shop", name, VmSnapshotSpec.PLAIN));
      bed.write("b", 0, cut, BLOCK);

      assertThat(names("a")).as("before step %d", cut).isEqualTo(names("b"));
      assertThat(names("a").contains(name) || died).isTrue();
      assertThat(bed.read("b", 0)).isEqualTo(cut);
      assertThat(bed.read("a", 0)).isEqualTo(1);
      assertThat(bed.layerFiles()).hasSize(2 + 2 * names("a").size());
    }
  }

  /// It would finish a verb that it knows on one disk, and undo it on the other.
  @Test
  void anOlderVarveKnowsNoVerbOnSeveralDisks() throws IOException {
    take("one");
    vm.close();
    bed.diesBefore("overlay", varve -> varve.vms().revert("shop", "one", VmRevertSpec.DISCARD));

    assertThat(verbsUnderWay()).containsExactly("snapshot-revert-together");
    names("a");
    bed.diesBefore("overlay", varve -> varve.vms().snapshot("shop", "two", VmSnapshotSpec.PLAIN));
    assertThat(verbsUnderWay()).containsExactly("snapshot-create-together");
  }

  private Set<String> verbsUnderWay() {
    return MetadataLogs.context(bed.config)
        .read(tx ->
            tx.pools().stream()
                .flatMap(pool -> tx.intents(pool.id()).stream())
                .map(IntentRow::verb)
                .collect(Collectors.toSet()));
  }
}
