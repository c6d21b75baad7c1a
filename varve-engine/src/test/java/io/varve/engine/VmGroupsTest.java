// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import io.varve.testkit.Effort;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// A snapshot of two running VMs and one that is off is taken by all or by none.
class VmGroupsTest {
  private static final List<String> VMS = List.of("app", "cold", "db");
  private static final List<String> DISKS = List.of("app", "cold", "db", "logs");

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private TestBed bed;
  private FakeVm app;
  private FakeVm cold;
  private FakeVm db;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool();
    DISKS.forEach(disk -> bed.withDisk(disk, 4L * BLOCK));
    app = add("app", file("app"));
    cold = add("cold", file("cold"));
    db = add("db", file("db"), file("logs"));
    cold.shutDown();
  }

  @AfterEach
  void end() throws IOException {
    for (FakeVm vm : List.of(app, cold, db)) {
      vm.close();
    }
    bed.close();
  }

  private Path file(String disk) {
    return bed.varve.disks().show(at(disk)).file();
  }

  private FakeVm add(String name, Path... files) throws IOException {
    FakeVm vm = new FakeVm(name + "-" + root.getFileName(), files).persistent();
    bed.varve.vms().add(name, vm.address());
    return vm;
  }

  private static void take(Varve varve, String name) {
    Internals.of(varve).groups().snapshot(VMS, name, VmSnapshotSpec.PLAIN, SnapshotRemark.NONE);
  }

  private List<String> disksWith(String name) {
    return DISKS.stream()
        .filter(disk ->
            bed.varve.snapshots().list(at(disk)).stream()
                .anyMatch(each -> each.name().equals(name)))
        .toList();
  }

  private void assertSettled() {
    assertThat(new PoolContents(bed).intents()).isEmpty();
    assertThat(bed.varve.vms().list())
        .extracting(VmView::status)
        .containsExactly(VmStatus.RUNNING, VmStatus.OFF, VmStatus.RUNNING);
    assertThat(app.file("vda")).isEqualTo(file("app"));
    assertThat(db.file("vdb")).isEqualTo(file("logs"));
    assertThat(cold.definedFile("vda")).isEqualTo(file("cold"));
  }

  @Test
  void allGuestsArePausedBeforeOneSwitches() {
    List<String> steps = new ArrayList<>();

    take(bed.again((operation, step) -> steps.add(operation + " " + step)), "s");

    List<String> pause =
        steps.subList(
            steps.indexOf("vm-group-snapshot pause"),
            steps.lastIndexOf("vm-group-snapshot switch") + 1);
    assertThat(pause)
        .extracting(step -> step.replace("vm-group-snapshot ", ""))
        .containsExactly("pause", "pause", "switch", "switch");
    assertThat(disksWith("s")).isEqualTo(DISKS);
    assertThat(bed.varve.vms().show("cold").snapshots().getFirst().group()).isEqualTo(VMS);
    assertSettled();
  }

  @ParameterizedTest
  @EnumSource(names = {"REFUSED", "LOST_AFTER"})
  void oneFailureUndoesAll(FakeVm.Answer answer) {
    db.answer(answer);

    assertThatThrownBy(() -> take(bed.varve, "s")).hasMessageContaining("VM 'db'");

    assertThat(disksWith("s")).isEmpty();
    assertSettled();
  }

  @Test
  void aRollbackKeepsAnotherSnapshotOfItsName() {
    bed.varve.vms().snapshot("db", "s", VmSnapshotSpec.PLAIN);

    assertThatThrownBy(() -> take(bed.varve, "s")).isInstanceOf(AlreadyExistsException.class);

    assertThat(disksWith("s")).containsExactly("db", "logs");
    assertSettled();
  }

  private void schedule(String vm, String rule) {
    Keep keep = Keep.parse(rule);
    bed.varve
        .schedules()
        .set(
            new Schedule(ScheduleSubject.vm(vm), keep, Cadence.of(keep), 100, false)
                .withGroup("app,db"));
  }

  private static List<UpkeepEvent.Kind> upkeep(Varve varve) {
    List<UpkeepEvent.Kind> kinds = new ArrayList<>();
    varve.schedules().run(null, false, event -> kinds.add(event.kind()), Schedules.Hooks.NONE);
    return kinds;
  }

  /// The size of the group of each snapshot.
  private List<Integer> groups(String vm) {
    return bed.varve.vms().show(vm).snapshots().stream().map(each -> each.group().size()).toList();
  }

  @Test
  void aMemberThatIsDueTakesTheOthersAlong() {
    schedule("app", "5d");
    schedule("db", "5h");
    upkeep(bed.varve);
    bed.passes(Duration.ofHours(1));
    db.write("vda", 0, 1, BLOCK);

    upkeep(bed.varve);

    assertThat(groups("db")).containsExactly(2, 2);
    assertThat(groups("app")).last().isEqualTo(2);
  }

  @Test
  void aScheduledSnapshotThatWasUndoneIsDueAgain() {
    schedule("app", "5d");
    schedule("db", "5d");
    assertThat(bed.diesBefore("freeze", VmGroupsTest::upkeep)).isTrue();

    upkeep(bed.varve);

    assertThat(List.of(groups("app"), groups("db"))).containsOnly(List.of(2));
  }

  @Test
  void upkeepReportsAFailedGroupAndTakesEachVm() {
    schedule("app", "5d");
    schedule("db", "5d");
    db.answer(FakeVm.Answer.REFUSED);

    assertThat(upkeep(bed.varve)).contains(UpkeepEvent.Kind.FAILED);
    assertThat(groups("app")).containsExactly(0);

    // A member that keeps failing gives the others no further snapshots.
    for (int run = 1; run <= 2; run++) {
      app.write("vda", 0, run, BLOCK);
      assertThat(upkeep(bed.varve)).contains(UpkeepEvent.Kind.FAILED);
    }
    assertThat(groups("app")).containsExactly(0);
    assertSettled();
  }

  @Test
  void aCommandOnAnyMemberUndoesAnInterruptedSnapshot() {
    boolean died = true;
    for (int cut = 0; died; cut += Effort.stride()) {
      String name = "s" + cut;
      app.write("vda", 0, cut + 1, BLOCK);
      died = bed.diesAt(cut, varve -> take(varve, name));

      bed.varve.vms().snapshot(VMS.get(cut % VMS.size()), "next", VmSnapshotSpec.PLAIN);

      assertThat(disksWith(name)).as(name).isEqualTo(died ? List.of() : DISKS);
      assertSettled();
      bed.varve.vms().delete(VMS.get(cut % VMS.size()), "next", Duration.ZERO);
    }
  }
}
