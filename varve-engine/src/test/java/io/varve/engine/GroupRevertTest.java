// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Undo;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmRollbacks;
import io.varve.testkit.Effort;
import io.varve.testkit.MemoryFolder;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A revert of two defined VMs, a plain QEMU and a VM that is off is one operation.
class GroupRevertTest {
  private static final List<String> VMS = List.of("app", "plain", "cold", "db");
  private static final List<String> RUNNING = List.of("app", "plain", "db");
  private static final int SNAPSHOT = 1;
  private static final int LATER = 2;

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final Map<String, FakeVm> guests = new HashMap<>();
  private TestBed bed;

  @BeforeEach
  void start() throws IOException {
    start("first");
  }

  private void start(String folder) throws IOException {
    bed = new TestBed(Files.createDirectory(root.resolve(folder))).withPool();
    for (String vm : VMS) {
      bed.withDisk(vm, 4L * BLOCK);
      FakeVm guest =
          new FakeVm(vm + folder + root.getFileName(), bed.varve.disks().show(at(vm)).file());
      guests.put(vm, vm.equals("plain") ? guest : guest.persistent());
      bed.varve.vms().add(vm, guest.address());
    }
    write(SNAPSHOT);
    Internals.of(bed.varve).groups().snapshot(VMS, "s", VmSnapshotSpec.PLAIN, SnapshotRemark.NONE);
    write(LATER);
    guests.get("cold").shutDown();
  }

  @AfterEach
  void end() throws IOException {
    for (FakeVm guest : guests.values()) {
      guest.close();
    }
    bed.close();
  }

  private void write(int value) {
    guests.values().forEach(guest -> guest.write("vda", 0, value, BLOCK));
  }

  private static void revert(Varve varve, List<String> vms) {
    revert(varve, vms, "broken");
  }

  private static void revert(Varve varve, List<String> vms, String keepAs) {
    Map<String, String> targets = new LinkedHashMap<>();
    vms.forEach(vm -> targets.put(vm, "s"));
    Internals.of(varve)
        .groups()
        .revert("s", targets, new VmRollbacks.Spec(keepAs, false, true, false, false));
  }

  private static List<Undo> revertByDefault(Varve varve, String snapshot) {
    Map<String, String> targets = new LinkedHashMap<>();
    VMS.forEach(vm -> targets.put(vm, snapshot));
    VmRollbacks.Spec spec =
        new VmRollbacks.Spec(null, TestBed.START.plus(Undo.PERIOD), false, true, false, false);
    return Internals.of(varve).groups().revert(snapshot, targets, spec).stream()
        .map(each -> each.outcome().undo())
        .distinct()
        .toList();
  }

  @Test
  void oneRevertOfTheListUndoesItWhereverItWasInterrupted() throws IOException {
    for (int cut = 1; ; cut += 4) {
      end();
      start("undo" + cut);
      List<Undo> undos = new ArrayList<>();
      boolean died = bed.diesAt(cut, varve -> undos.addAll(revertByDefault(varve, "s")));
      if (died) {
        undos.addAll(revertByDefault(bed.varve, "s"));
      }
      assertThat(states()).containsExactly(SNAPSHOT);
      assertThat(undos).as("cut %d", cut).hasSize(1);
      String undo = undos.getFirst().snapshot();
      assertThat(VMS).allMatch(vm -> kept(vm, undo) == LATER);
      if (!died) {
        assertThat(Internals.of(bed.varve).groups().isGroupSnapshot(VMS, undo)).isTrue();
        revertByDefault(bed.varve, undo);
        assertThat(states()).containsExactly(LATER);
        break;
      }
    }
  }

  private static void revert(Varve varve) {
    revert(varve, VMS);
  }

  private int kept(String vm, String snapshot) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    bed.varve.data().read(at(vm).at(snapshot), 0, 1, out);
    return out.toByteArray()[0];
  }

  private List<String> running() {
    return VMS.stream().filter(vm -> guests.get(vm).isRunning()).toList();
  }

  /// What the running guests read.
  private Set<Integer> states() {
    return running().stream().map(vm -> guests.get(vm).read("vda", 0)).collect(Collectors.toSet());
  }

  private List<String> withProblem() {
    return bed.varve.vms().list().stream()
        .filter(vm -> vm.problem() != null)
        .map(VmView::name)
        .toList();
  }

  private void assertComplete() {
    assertThat(running()).isEqualTo(RUNNING);
    assertThat(states()).containsOnly(SNAPSHOT);
    assertThat(withProblem()).isEmpty();
    assertThat(new PoolContents(bed).intents()).isEmpty();
    for (String vm : VMS) {
      assertThat(kept(vm, "broken")).as(vm).isEqualTo(LATER);
      assertThat(bed.varve.snapshots().list(at(vm))).hasSize(2);
    }
  }

  /// @param recovers upkeep runs before the repeat
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aKillAtAnyStepLetsNoGuestsRunInMixedStatesAndARepeatContinues(boolean recovers)
      throws IOException {
    int stayed = 0;
    for (int cut = 0; bed.diesAt(cut, GroupRevertTest::revert); cut += Effort.stride()) {
      assertThat(states()).as("step %d", cut).hasSizeLessThan(2);
      assertThat(withProblem()).containsExactlyInAnyOrderElementsOf(VMS);
      if (recovers) {
        bed.varve.vms().recover();
        assertThat(states()).as("step %d", cut).hasSizeLessThan(2);
      }
      if (withProblem().isEmpty()) {
        assertThat(running()).isEqualTo(RUNNING);
      } else {
        assertThat(recovers ? running() : List.of()).isEmpty();
        stayed++;
      }
      if (!withProblem().isEmpty() || states().contains(LATER)) {
        revert(bed.varve);
      }
      assertComplete();
      end();
      start("cut" + cut);
    }
    assertComplete();
    assertThat(stayed).isGreaterThan(2);
  }

  @Test
  void aRepeatMayBeKilledToo() {
    int kills = 0;
    while (bed.diesAt(kills, GroupRevertTest::revert)) {
      assertThat(states()).hasSizeLessThan(2);
      assertThat(withProblem()).hasSameSizeAs(VMS);
      kills += Effort.stride();
    }
    assertComplete();
  }

  /// Runs an action when `app` is reverted and the others are not.
  private Varve afterFirst(Runnable action) {
    AtomicInteger members = new AtomicInteger();
    return bed.again((operation, step) -> {
      if (operation.equals("vm-group-revert")
          && step.equals("revert")
          && members.incrementAndGet() == 2) {
        action.run();
      }
    });
  }

  private void failAfterFirst() {
    Varve failing =
        afterFirst(() -> {
          throw new StoreException(ProblemCode.CATALOG, "the file system is full", "");
        });
    assertThatThrownBy(() -> revert(failing))
        .isInstanceOfSatisfying(
            VarveException.class,
            e ->
                assertThat(e.cure())
                    .endsWith("varve vm revert app,plain,cold,db@s --restart --keep-as broken"));
  }

  @Test
  void afterAFailureNoMemberRunsAlone() {
    failAfterFirst();

    assertThatThrownBy(() -> bed.varve.vms().revert("db", "s", new VmRevertSpec(null, true, true)))
        .isInstanceOf(BusyException.class);
    assertThatThrownBy(() -> revert(bed.varve, List.of("app", "db")))
        .isInstanceOf(BusyException.class);
    assertThat(running()).isEmpty();

    revert(bed.varve);
    assertComplete();
  }

  @Test
  void aFailureBeforeAnyChangeResumesTheGuests() {
    Varve failing =
        bed.again((_, step) -> {
          if (step.equals("power-off")) {
            throw new StoreException(ProblemCode.CATALOG, "the file system is full", "");
          }
        });

    assertThatThrownBy(() -> revert(failing)).isInstanceOf(VarveException.class);

    assertThat(running()).isEqualTo(RUNNING);
    assertThat(states()).containsOnly(LATER);
    assertThat(withProblem()).isEmpty();
  }

  @Test
  void whatAGuestWroteMeanwhileIsKeptToo() throws IOException {
    failAfterFirst();
    guests.get("app").start();
    guests.get("app").write("vda", 0, 3, BLOCK);
    bed.varve.vms().recover();
    assertThat(withProblem()).hasSameSizeAs(VMS);

    revert(bed.varve);

    assertThat(states()).containsOnly(SNAPSHOT);
    assertThat(List.of(kept("app", "broken"), kept("app", "broken-2"))).containsExactly(LATER, 3);
  }

  @Test
  void revertingTheChangedMemberBackAbandonsTheRevert() throws IOException {
    failAfterFirst();

    bed.varve.vms().revert("app", "broken", new VmRevertSpec(null, false, true));
    guests.get("app").start();
    bed.varve.vms().recover();

    assertThat(running()).isEqualTo(RUNNING);
    assertThat(states()).containsOnly(LATER);
    assertThat(withProblem()).isEmpty();
  }

  @Test
  void theTargetStaysUntilTheRevertIsComplete() {
    failAfterFirst();

    assertThatThrownBy(() -> bed.varve.snapshots().delete(at("db").at("s")))
        .isInstanceOf(BusyException.class);
    assertThatThrownBy(() -> bed.varve.vms().delete("db", "s", null))
        .isInstanceOf(BusyException.class);
    assertThatThrownBy(() -> bed.varve.snapshots().rename(at("db").at("s"), "other"))
        .isInstanceOf(BusyException.class);

    revert(bed.varve);
    assertComplete();
    bed.varve.snapshots().delete(at("db").at("s"));
  }

  @Test
  void theTargetExpiresOnlyAfterTheRevert() {
    failAfterFirst();
    Instant taken = bed.varve.snapshots().list(at("db")).getFirst().created();
    VMS.forEach(vm -> bed.varve.schedules().expire(at(vm).at("s"), taken.plusSeconds(3600)));
    bed.passes(Duration.ofHours(2));

    List<UpkeepEvent> events = new ArrayList<>();
    bed.varve.schedules().run(null, false, events::add, Schedules.Hooks.NONE);

    assertThat(events).noneMatch(event -> event.snapshots().contains("s"));
    revert(bed.varve);
    assertComplete();
    bed.varve.schedules().run(null, false, events::add, Schedules.Hooks.NONE);
    assertThat(bed.varve.snapshots().list(at("db"))).hasSize(1);
  }

  @Test
  void mixedStatesGetNoGroupSnapshot() {
    failAfterFirst();

    assertThatThrownBy(() ->
            Internals.of(bed.varve)
                .groups()
                .snapshot(List.of("app", "db"), "mixed", VmSnapshotSpec.PLAIN, SnapshotRemark.NONE))
        .isInstanceOf(BusyException.class);
  }

  private void failAfterFirstStart() {
    AtomicInteger starts = new AtomicInteger();
    Varve failing =
        bed.again((operation, step) -> {
          if (operation.equals("vm-group-revert")
              && step.equals("start")
              && starts.incrementAndGet() == 2) {
            throw new StoreException(ProblemCode.CATALOG, "the file system is full", "");
          }
        });
    assertThatThrownBy(() -> revert(failing)).isInstanceOf(VarveException.class);
    guests.get("app").write("vda", 0, 3, BLOCK);
  }

  @Test
  void aRepeatThatOnlyStartsGuestsNamesThoseThatHaveRun() {
    failAfterFirstStart();
    List<String> warnings = new ArrayList<>();

    revert(bed.warningTo(warnings));

    assertThat(running()).isEqualTo(RUNNING);
    assertThat(guests.get("app").read("vda", 0)).isEqualTo(3);
    assertThat(warnings).singleElement().asString().contains("app").doesNotContain("db");
  }

  @Test
  void aRepeatWithNothingLeftToDoDoesNotClaimToRevertLaterWrites() throws IOException {
    assertThat(bed.diesBefore("end", GroupRevertTest::revert)).isTrue();
    guests.get("app").write("vda", 0, 3, BLOCK);
    guests.get("app").shutDown();
    guests.get("app").start();

    assertThatThrownBy(() -> revert(bed.varve)).isInstanceOf(RefusedException.class);

    assertThat(guests.get("app").read("vda", 0)).isEqualTo(3);
    assertThat(withProblem()).isEmpty();
  }

  @Test
  void aRepeatWithAnotherKeepAsRevertsTheGuestsThatHaveStarted() {
    failAfterFirstStart();

    revert(bed.varve, VMS, "again");

    assertThat(running()).isEqualTo(RUNNING);
    assertThat(states()).containsOnly(SNAPSHOT);
    assertThat(List.of(kept("app", "broken"), kept("app", "again"))).containsExactly(LATER, 3);
  }

  @Test
  void theOthersContinueWithoutARemovedMember() {
    failAfterFirst();

    bed.varve.vms().remove("cold");
    revert(bed.varve, RUNNING);

    assertThat(running()).isEqualTo(RUNNING);
    assertThat(states()).containsOnly(SNAPSHOT);
    assertThat(withProblem()).isEmpty();
  }
}
