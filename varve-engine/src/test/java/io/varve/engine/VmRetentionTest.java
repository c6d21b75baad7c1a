// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow.Mark;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Which snapshots of a VM with the disks `a` and `b` retention and expiry must spare.
class VmRetentionTest {
  private static final int CLUSTER_BITS_FIELD = 20;
  private static final Schedules.Hooks NO_SNAPSHOTS =
      new Schedules.Hooks() {
        @Override
        public void before(Schedules.Target target, Consumer<String> failures) {
          throw new BusyException(ProblemCode.BUSY, "skipped", "");
        }
      };

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private TestMachine machine;
  private Varve varve;
  private int written;

  private void open(boolean virtual) throws IOException {
    machine = new TestMachine(root, TestMachine.Writers.FILES, virtual);
    machine.vm.shutDown();
    machine.bed.clockStands();
    varve = machine.bed.varve;
  }

  @AfterEach
  void close() throws IOException {
    machine.close();
  }

  private void schedule(String subject, int last) {
    Keep keep = new Keep(last, 0, 0, 0, 0, 0);
    varve
        .schedules()
        .set(new Schedule(varve.schedules().subject(subject), keep, Cadence.HOURLY, 100, false));
  }

  private List<UpkeepEvent> upkeep(boolean dryRun) {
    List<UpkeepEvent> events = new ArrayList<>();
    varve.schedules().run(null, dryRun, events::add, Schedules.Hooks.NONE);
    return events;
  }

  /// Changes both disks and runs upkeep, once an hour. Returns the snapshots of `a`.
  private List<String> pass(int hours) {
    for (int i = 0; i < hours; i++) {
      machine.bed.passes(Duration.ofHours(1));
      machine.bed.write("a", 0, ++written, 512);
      machine.bed.write("b", 0, written, 512);
      upkeep(false);
    }
    return machine.snapshots("a");
  }

  private void makeReplicationBase(String snapshot) {
    UUID id = varve.snapshots().show(at("b@" + snapshot)).id();
    machine.bed.changeRows(tx -> {
      DiskRow disk = tx.disksNamed("b").getFirst();
      ReplicaRow.ROWS
          .in(tx, disk.pool())
          .put(new ReplicaRow(disk.id(), null, id, null, null, null, null));
    });
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void theBaseOfOneDisksReplicationStaysOnAllDisks(boolean virtual) throws IOException {
    open(virtual);
    schedule("vm:shop", 1);
    String base = pass(1).getFirst();
    makeReplicationBase(base);

    assertThat(pass(2)).hasSize(2).contains(base).isEqualTo(machine.snapshots("b"));
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aSnapshotExpiresOnlyIfNoDiskNeedsIt(boolean virtual) throws IOException {
    open(virtual);
    for (String name : List.of("needed", "both", "one", "other")) {
      varve.vms().snapshot("shop", name, VmSnapshotSpec.PLAIN);
    }
    makeReplicationBase("needed");
    for (String snapshot :
        List.of("a@needed", "b@needed", "a@both", "b@both", "a@one", "b@other")) {
      varve.schedules().expire(at(snapshot), TestBed.START.plus(Duration.ofMinutes(30)));
    }

    assertThat(pass(1)).containsExactlyInAnyOrder("needed", "other");
    assertThat(machine.snapshots("b")).containsExactlyInAnyOrder("needed", "one");
  }

  @Test
  void nothingExpiresWhileThePoolOfADiskThatMayNeedItIsMissing() throws IOException {
    open(true);
    Path mount = root.resolve("mount");
    varve.pools().create(PoolSpec.virtual("x", mount));
    Path third = varve.disks().create("x", "c", DiskSpec.of(TestBed.MIB)).file();
    machine.vm.define("vdc", third);
    varve.vms().snapshot("shop", "s", VmSnapshotSpec.PLAIN);
    varve.schedules().expire(at("a@s"), TestBed.START.plus(Duration.ofMinutes(30)));
    varve.schedules().expire(at("c@s"), TestBed.START.plus(Duration.ofMinutes(30)));
    varve.snapshots().hold(at("c@s"), "ann", "");
    Files.move(mount, root.resolve("unmounted"));

    assertThat(pass(1)).containsExactly("s");
  }

  /// Runs upkeep an hour later, while the image of `b` has an invalid cluster size.
  private List<UpkeepEvent> upkeepWithADamagedImage() throws IOException {
    Path image = varve.disks().path(at("b"));
    byte[] intact = Files.readAllBytes(image);
    Files.write(image, ByteBuffer.wrap(intact.clone()).putInt(CLUSTER_BITS_FIELD, 0).array());
    machine.bed.passes(Duration.ofHours(1));
    List<UpkeepEvent> events = upkeep(false);
    assertThatNoException().isThrownBy(() -> varve.schedules().list());
    Files.write(image, intact);
    return events;
  }

  @Test
  void nothingExpiresWhileTheImageOfADiskThatMayNeedItIsDamaged() throws IOException {
    open(false);
    varve.vms().snapshot("shop", "s", VmSnapshotSpec.PLAIN);
    makeReplicationBase("s");
    varve.schedules().expire(at("a@s"), TestBed.START.plus(Duration.ofMinutes(30)));
    varve.schedules().expire(at("b@s"), TestBed.START.plus(Duration.ofMinutes(30)));

    List<UpkeepEvent> events = upkeepWithADamagedImage();

    assertThat(machine.snapshots("a")).containsExactly("s");
    assertThat(events)
        .extracting(UpkeepEvent::kind, event -> event.subject().toString())
        .contains(tuple(Kind.FAILED, "VM shop"));
  }

  @Test
  void aScheduleDeletesNothingWhileTheImageOfADiskThatMayNeedItIsDamaged() throws IOException {
    open(false);
    schedule("vm:shop", 1);
    makeReplicationBase(pass(1).getFirst());
    List<String> both = pass(1);

    upkeepWithADamagedImage();

    assertThat(machine.snapshots("a")).hasSize(2).isEqualTo(both);
  }

  @Test
  void theSnapshotWithTheHighestSequenceNumberCountsAsTheLatest() throws IOException {
    open(true);
    schedule("vm:shop", 3);
    List<String> all = pass(3);
    UUID first = varve.snapshots().show(at("a@" + all.getFirst())).id();
    machine.bed.changeRows(tx -> {
      DiskRow disk = tx.disksNamed("a").getFirst();
      RemarkRow row = RemarkRow.of(tx, disk, first);
      Mark old = row.mark();
      long next = RemarkRow.nextSequence(tx, disk.pool());
      row.withMark(new Mark(old.origin(), old.name(), old.taken(), next, old.vm()))
          .store(tx, disk.pool());
    });

    schedule("vm:shop", 1);
    upkeep(false);

    assertThat(machine.snapshots("a")).containsExactly(all.getFirst(), all.getLast());
  }

  @Test
  void aDiskWithItsOwnScheduleKeepsWhatItsVmDeletes() throws IOException {
    open(false);
    schedule("vm:shop", 1);
    schedule("disk:b", 5);

    assertThat(pass(2)).hasSize(1);
    assertThat(machine.snapshots("b")).hasSize(2);
  }

  @Test
  void theLatestSnapshotStaysIfTheClockWasBehindAndLaterAhead() throws IOException {
    open(true);
    schedule("vm:shop", 1);
    List<String> earlier = pass(1);
    machine.bed.passes(Duration.ofDays(-2));
    List<String> latest = new ArrayList<>(pass(1));
    latest.removeAll(earlier);
    machine.bed.passes(Duration.ofDays(100));
    pass(1);

    // The clock is corrected, and the waiting period after its jump ends.
    for (int days : new int[] {-98, 1, 1}) {
      machine.bed.passes(Duration.ofDays(days));
      varve.schedules().run(null, false, _ -> {}, NO_SNAPSHOTS);
    }
    assertThat(latest).hasSize(1).isSubsetOf(machine.snapshots("a"));
  }

  @Test
  void aPoolsScheduleSparesWhatTheScheduleOfAnUnregisteredVmHasManaged() throws IOException {
    open(true);
    schedule("pool:p", 1);
    assertThat(pass(2)).hasSize(1);
    schedule("vm:shop", 5);
    List<String> managed = pass(1);
    varve.vms().remove("shop");

    assertThat(pass(2)).hasSize(3).containsAll(managed);
  }

  @Test
  void theRuleOfAVmWithUnknownDisksAppliesToTheWholePool() throws IOException {
    open(true);
    schedule("vm:shop", 2);
    varve.vms().remove("shop");
    schedule("pool:p", 1);
    schedule("disk:b", 1);

    assertThat(pass(3)).hasSize(2);
    assertThat(machine.snapshots("b")).hasSize(1);
  }

  @Test
  void aVmsScheduleSparesTheSnapshotsOfAnotherVmThatHadItsDisks() throws IOException {
    open(true);
    schedule("vm:shop", 5);
    List<String> earlier = pass(1);
    varve.vms().remove("shop");
    varve.vms().add("web", machine.vm.address());
    schedule("vm:web", 1);

    assertThat(pass(2)).hasSize(2).containsAll(earlier);
  }

  @Test
  void aDryRunNamesWhatItWouldDeleteAndAScheduleOfNoneDeletesNothing() throws IOException {
    open(true);
    schedule("vm:shop", 2);
    List<String> both = pass(2);

    schedule("vm:shop", 1);
    assertThat(upkeep(true))
        .filteredOn(event -> event.kind() == Kind.DELETED)
        .extracting(UpkeepEvent::snapshots)
        .containsOnly(List.of(both.getFirst()));
    schedule("vm:shop", 0);
    assertThat(pass(1)).isEqualTo(both);
  }
}
