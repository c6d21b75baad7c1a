// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.lifecycle.RetainedRow;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What a transfer sends, deletes and reports as lost. Disk `a` starts with the snapshots `one` and
/// `two`.
class ReplicationDecisionsTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private TestBed here;
  private TestBed there;
  private ReplicaLink link;

  @BeforeEach
  void open() {
    here = new TestBed(root.resolve("here")).withPool().withDisk("a", BLOCK);
    there = new TestBed(root.resolve("there")).withPool();
    link = new ReplicaLink(here, there);
    change(1, "one");
    change(2, "two");
  }

  @AfterEach
  void close() {
    here.close();
    there.close();
  }

  private void change(int value, String snapshot) {
    here.write("a", 0, value, 512);
    here.varve.snapshots().create(at("a"), snapshot, SnapshotKindChoice.AUTO);
  }

  private List<String> losses() {
    return Internals.of(here.varve).replicas().losses().stream()
        .map(Replicas.Loss::description)
        .toList();
  }

  @Test
  void aMissingReplicaIsALossAndIsSentAgain() {
    link.send("a");
    there.varve.disks().delete(at("a"), true);
    assertThat(link.send("a").sent()).containsExactly("one", "two");
    assertThat(losses()).containsExactly("the replica of p/a was missing");
  }

  @Test
  void theReceiverMayDeleteAnySnapshotButTheBase() {
    change(3, "three");
    link.send("a");
    there.varve.snapshots().delete(at("a@one"));
    assertThat(link.send("a").sent()).isEmpty();
    assertThat(losses()).isEmpty();
    there.varve.snapshots().revertAndDiscard(at("a@two"));
    there.varve.snapshots().delete(at("a@three"));
    CopyOutcome outcome = link.send("a");
    assertThat(outcome.sent()).containsExactly("three");
    assertThat(outcome.sentBytes()).isPositive();
    assertThat(losses()).containsExactly("the replica of p/a had lost @three");
  }

  @Test
  void aReplicaWithLocalWritesIsNeitherMovedNorRenamed() {
    link.send("a");
    there.write("a", 0, 9, 512);
    assertThat(link.send("a").problem()).contains("changed on the receiver");
    here.varve.disks().rename(at("a"), "b");
    link.sendAll("disk:b", Copies.Snapshotting.NEVER);
    assertThat(there.read("a", 0)).isEqualTo(9);
  }

  private String offloadedHour(int value) {
    here.passes(Duration.ofHours(1));
    here.write("a", 0, value, 512);
    here.varve.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
    return link.sendAll("vm:shop", Copies.Snapshotting.NEVER).sent().getFirst().snapshot();
  }

  @Test
  void aSnapshotThatAnOffloadingVmReliesOnIsALossUntilItExpires() throws IOException {
    try (FakeVm vm =
        new FakeVm("offloading-" + root.getFileName(), here.varve.disks().path(at("a")))
            .persistent()) {
      here.varve.vms().add("shop", vm.address());
      vm.shutDown();
      here.varve
          .schedules()
          .set(
              new Schedule(ScheduleSubject.vm("shop"), Keep.parse("1"), Cadence.HOURLY, 100, false)
                  .withHistory(new HistoryPolicy(Keep.parse("2"), true)));
      here.varve.copies().follow("vm:shop", ReplicaLink.TO, true);
      String expired = offloadedHour(3);
      String retained = offloadedHour(4);
      there.varve.snapshots().delete(at("a@" + expired));
      offloadedHour(5);
      assertThat(losses()).isEmpty();

      here.varve.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
      assertThat(here.varve.snapshots().list(at("a")))
          .extracting(SnapshotView::name)
          .doesNotContain(retained);
      there.varve.snapshots().delete(at("a@" + retained));
      here.changeRows(tx -> {
        DiskRow disk = tx.disksNamed("a").getFirst();
        // A destination that is no longer followed does not excuse the loss.
        RetainedRow.ROWS
            .in(tx, disk.pool())
            .put(new RetainedRow(disk.id(), "former", new UUID(1, 1), retained, TestBed.START));
      });
      link.send("a");
      assertThat(losses()).singleElement().asString().contains("has lost @" + retained + ",");
      assertThat(link.send("a").warnings()).isEmpty();
    }
  }

  @Test
  void aReplicaMovesOnlyAfterItsVmStateHasArrived() throws IOException {
    try (FakeVm vm = new FakeVm("state-" + root.getFileName(), here.varve.disks().path(at("a")))) {
      here.varve.vms().add("shop", vm.address());
      here.varve.vms().snapshot("shop", "earlier", VmSnapshotSpec.PLAIN);
      List<String> lines = new CopyOnWriteArrayList<>();
      link.filtered(
              text -> {
                if (text.startsWith("state ") || text.startsWith("head a ")) {
                  lines.add(text.substring(0, text.indexOf(' ')));
                }
                return text;
              })
          .send("a");
      assertThat(lines).startsWith("state", "head", "state");
    }
  }

  @Test
  void aBranchAndACloneStartFromWhatTheReceiverHas() {
    link.send("a");
    here.varve.snapshots().revertAndDiscard(at("a@one"));
    change(3, "three");
    link.send("a");
    assertThat(there.varve.snapshots().show(at("a@three")).parent()).isEqualTo("one");
    here.varve.clones().fast(at("a@two"), "c");
    assertThat(link.send("c").sentBytes()).isZero();
    assertThat(there.read("c", 0)).isEqualTo(2);
  }

  @Test
  void aSnapshotGetsTheNameThatALaterOneGaveUp() {
    link.send("a");
    here.varve.snapshots().rename(at("a@two"), "three");
    here.varve.snapshots().rename(at("a@one"), "two");
    link.send("a");
    assertThat(there.read("a@two", 0)).isEqualTo(1);
  }

  @Test
  void aSideBranchIsSentOnceAndTheBaseIsHeld() {
    here.varve.snapshots().revertAndDiscard(at("a@one"));
    assertThat(link.send("a").sent()).containsExactly("one", "two");
    assertThat(there.varve.snapshots().show(at("a@two")).parent()).isEqualTo("one");
    assertThat(there.read("a", 0)).isEqualTo(1);
    assertThat(here.varve.snapshots().holds(at("a")))
        .extracting(HoldView::snapshot)
        .containsExactly("p/a@one");
    there.varve.snapshots().delete(at("a@two"));
    assertThat(link.send("a").sent()).isEmpty();
  }

  @Test
  void aRestoredDiskContinuesTheReplicaAndItsOriginalAddsOnlyABranch() {
    link.send("a");
    try (TestBed fresh = new TestBed(root.resolve("fresh")).withPool()) {
      ReplicaLink successor = new ReplicaLink(fresh, there);
      successor.restore("a", "a");
      fresh.varve.snapshots().create(at("a"), "three", SnapshotKindChoice.AUTO);
      assertThat(successor.send("a").sent()).containsExactly("three");
    }
    change(3, "three");
    assertThatThrownBy(() -> link.send("a")).hasMessageContaining("only a side branch");
    assertThat(there.read("a", 0)).isEqualTo(2);
    assertThat(there.read("a@three-2", 0)).isEqualTo(3);
  }
}
