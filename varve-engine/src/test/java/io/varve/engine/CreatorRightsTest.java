// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.Cadence;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A caller who is limited to the pool `p` stores work for a VM, which later gets a disk in
/// `other`.
class CreatorRightsTest {
  @TempDir Path root;
  private TestBed bed;
  private Varve limited;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root.resolve("bed")).withPool().withDisk("a", MIB);
    bed.varve.pools().create(PoolSpec.virtual("other", root.resolve("other")));
    bed.varve.disks().create("other", "payroll", DiskSpec.of(MIB));
    limited = Internals.of(bed.varve).view(ProgressListener.NONE, Set.of("p"));
    vm = new FakeVm("rights-" + root.getFileName(), bed.varve.disks().path(at("a")));
    bed.varve.vms().add("shop", vm.address());
  }

  @AfterEach
  void close() throws IOException {
    vm.close();
    bed.close();
  }

  private void attachPayroll() throws IOException {
    vm.close();
    Disks disks = bed.varve.disks();
    vm = new FakeVm("rights-" + root.getFileName(), disks.path(at("a")), disks.path(at("payroll")));
  }

  private static void schedule(Varve caller, String what, boolean quiesce) {
    Keep keep = Keep.parse("24h");
    Schedules schedules = caller.schedules();
    schedules.set(new Schedule(schedules.subject(what), keep, Cadence.of(keep), 100, quiesce));
  }

  private List<UpkeepEvent.Kind> upkeep() {
    List<UpkeepEvent.Kind> kinds = new ArrayList<>();
    bed.varve.schedules().run(null, false, event -> kinds.add(event.kind()), Schedules.Hooks.NONE);
    return kinds;
  }

  @Test
  void aReplicationLeavesTheDiskOutUntilAnAdministratorFollowsIt() throws IOException {
    limited.copies().follow("vm:shop", "p", true);
    attachPayroll();

    Copies.Followed followed = bed.varve.copies().followed().getFirst();
    assertThat(followed.disks()).containsExactly("p/a");
    assertThat(followed.problem()).isNotNull();

    bed.varve.copies().follow("vm:shop", "p", true);
    assertThat(bed.varve.copies().followed())
        .containsExactly(new Copies.Followed("vm:shop", "p", List.of("p/a", "other/payroll")));
  }

  @Test
  void aScheduleLeavesTheDiskOutUntilAnAdministratorSetsIt() throws IOException {
    schedule(limited, "vm:shop", false);
    attachPayroll();

    assertThat(upkeep()).contains(UpkeepEvent.Kind.FAILED);
    assertThat(bed.varve.snapshots().list(at("a"))).hasSize(1);
    assertThat(bed.varve.snapshots().list(at("payroll"))).isEmpty();
    assertThat(bed.varve.schedules().list().getFirst().problem()).isNotNull();

    schedule(bed.varve, "vm:shop", false);
    assertThat(upkeep()).doesNotContain(UpkeepEvent.Kind.FAILED);
    assertThat(bed.varve.snapshots().list(at("payroll"))).hasSize(1);
  }

  @Test
  void aScheduleCannotTurnOffThatOfAnotherPool() throws IOException {
    schedule(bed.varve, "pool:other", false);
    Schedules schedules = limited.schedules();
    schedules.set(
        new Schedule(schedules.subject("vm:shop"), Keep.NONE, Cadence.parse("1h"), 100, false));
    attachPayroll();

    upkeep();

    assertThat(bed.varve.snapshots().list(at("payroll"))).hasSize(1);
  }

  @Test
  void theScheduleOfADiskDoesNotFreezeTheGuest() throws IOException {
    schedule(limited, "disk:a", true);
    attachPayroll();

    assertThat(upkeep()).contains(UpkeepEvent.Kind.FAILED, UpkeepEvent.Kind.TAKEN);
    String name = bed.varve.snapshots().list(at("a")).getFirst().name();
    assertThat(bed.varve.vms().stateOf(at("a@" + name)).stream())
        .allMatch(state -> state.reached() == Consistency.CRASH);
  }
}
