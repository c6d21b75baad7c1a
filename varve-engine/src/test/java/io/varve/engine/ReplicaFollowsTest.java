// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.Cadence;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A replica follows its source, and a sender changes nothing else. Disk `a` starts with the
/// snapshots `good` (content 1) and `broken` (content 2).
class ReplicaFollowsTest {
  @TempDir Path root;
  private TestBed here;
  private TestBed there;
  private ReplicaLink link;

  @BeforeEach
  void open() {
    here = new TestBed(root.resolve("here")).withPool().withDisk("a", MIB);
    there = new TestBed(root.resolve("there")).withPool();
    link = new ReplicaLink(here, there);
    change(here, "a", 1, "good");
    change(here, "a", 2, "broken");
  }

  @AfterEach
  void close() {
    here.close();
    there.close();
  }

  private static void change(TestBed bed, String disk, int value, String snapshot) {
    bed.write(disk, 0, value, BLOCK);
    bed.varve.snapshots().create(at(disk), snapshot, SnapshotKindChoice.AUTO);
  }

  private int behind() {
    return here.varve.copies().list().getFirst().behind();
  }

  private void delete(String disk) {
    here.varve.copies().forget(at(disk), ReplicaLink.TO);
    here.varve.disks().delete(at(disk), true);
  }

  @Test
  void aRevertWithoutNewSnapshotsMovesTheReplica() {
    link.send("a");
    here.varve.snapshots().revertAndDiscard(at("a@good"));
    assertThat(behind()).isEqualTo(1);
    assertThat(link.send("a").sent()).isEmpty();
    assertThat(there.read("a", 0)).isEqualTo(1);
    assertThat(there.read("a@broken", 0)).isEqualTo(2);
    assertThat(behind()).isZero();
  }

  @Test
  void aBranchThatTheReceiverDeletedIsNotSentAgain() {
    here.varve.snapshots().revertAndDiscard(at("a@good"));
    assertThat(link.send("a").sent()).containsExactly("good", "broken");
    there.varve.snapshots().delete(at("a@broken"));

    assertThat(link.send("a").sent()).isEmpty();
    assertThat(link.send("a").omitted()).isEmpty();
  }

  @Test
  void aSnapshotFollowsARenameUnlessItWasRenamedOnTheReceiver() {
    link.send("a");
    there.varve.snapshots().rename(at("a@good"), "kept");
    here.varve.snapshots().rename(at("a@broken"), "fixed");

    link.send("a");

    assertThat(there.varve.snapshots().list(at("a")))
        .extracting(SnapshotView::name)
        .containsExactly("kept", "fixed");
  }

  @Test
  void aRestoreGivesTheStateThatWasSentLast() {
    link.send("a");
    here.varve.snapshots().revertAndDiscard(at("a@good"));
    change(here, "a", 3, "three");
    change(here, "a", 4, "four");
    assertThat(behind()).isEqualTo(2);
    link.send("a");
    new ReplicaLink(there, here).send("a", "back", "here:p/back");
    assertThat(here.read("back", 0)).isEqualTo(4);
  }

  @Test
  void retentionKeepsTheSnapshotThatAReplicaWasMovedBackTo() {
    here.write("a", 0, 3, BLOCK);
    String old = link.send("a").snapshot();
    here.varve.clones().fast(at("a@" + old), "keeps-it");
    here.write("a", 0, 4, BLOCK);
    link.send("a");
    here.varve.snapshots().revertAndDiscard(at("a@" + old));
    link.send("a");
    Keep one = Keep.parse("1");
    Schedules schedules = there.varve.schedules();
    schedules.set(new Schedule(schedules.subject("pool:p"), one, Cadence.of(one), 100, false));
    schedules.run(null, false, _ -> {}, Schedules.Hooks.NONE);
    assertThat(there.read("a@" + old, 0)).isEqualTo(3);
  }

  @Test
  void aReplicaAndItsFollowRecordFollowARename() {
    link.send("a");
    here.varve.copies().follow("a", ReplicaLink.TO, true);
    here.varve.disks().rename(at("a"), "b");
    change(here, "b", 3, "three");
    assertThat(here.varve.copies().followed().getFirst().disks()).containsExactly("p/b");
    assertThat(link.send("b").sent()).containsExactly("three");
    assertThat(there.varve.disks().list(null)).extracting(DiskView::name).containsExactly("b");
    assertThat(here.varve.copies().follow("b", ReplicaLink.TO, false)).isTrue();
  }

  @Test
  void aNewDiskTakesTheNameOfARenamedOne() {
    link.send("a");
    here.varve.disks().rename(at("a"), "b");
    here.withDisk("a", MIB).write("a", 0, 7, BLOCK);
    link.send("a");
    assertThat(there.read("a", 0)).isEqualTo(7);
    assertThat(link.send("b").sent()).isEmpty();
    assertThat(there.read("b@good", 0)).isEqualTo(1);
  }

  @Test
  void aRecreatedDiskContinuesItsReplica() {
    here.write("a", 4L * BLOCK, 9, BLOCK);
    link.send("a");
    delete("a");
    change(here.withDisk("a", 2L * MIB), "a", 7, "good");
    assertThat(link.send("a").warnings()).anyMatch(each -> each.contains("p/a@good-2"));
    assertThat(there.readAll("a")).isEqualTo(here.readAll("a"));
    assertThat(there.read("a@good", 0)).isEqualTo(1);
  }

  @Test
  void aRecreatedCloneContinuesItsReplica() {
    link.send("a");
    for (String from : List.of("a@broken", "a@good", "a@broken")) {
      here.varve.clones().fast(at(from), "c");
      here.write("c", BLOCK, from.length(), 512);
      assertThat(link.send("c").sentBytes()).isLessThan(3L * BLOCK);
      assertThat(there.readAll("c")).isEqualTo(here.readAll("c"));
      delete("c");
    }
    assertThat(there.varve.snapshots().list(at("c"))).hasSize(3);
  }

  @Test
  void aFollowedDiskThatIsGoneIsReportedAndCanBeForgotten() {
    here.varve.copies().follow("a", ReplicaLink.TO, true);
    delete("a");
    Copies.Followed gone = here.varve.copies().followed().getFirst();
    assertThat(gone.problem()).contains("no disk");
    assertThat(here.varve.copies().follow(gone.what(), gone.to(), false)).isTrue();
  }

  @Test
  void aReplicaWithLocalChangesStaysAndIsBehind() {
    link.send("a");
    change(there, "a", 9, "failover");
    change(here, "a", 3, "three");
    assertThat(link.send("a").warnings().getFirst()).endsWith("varve snapshot revert p/a@three");
    assertThat(there.read("a", 0)).isEqualTo(9);
    assertThat(behind()).isEqualTo(1);
    there.varve.snapshots().revertAndDiscard(at("p/a@three"));
    assertThat(link.send("a").warnings()).isEmpty();
    assertThat(behind()).isZero();
  }

  @Test
  void aDiskThatCannotBeSnapshottedFailsAfterItsSnapshotsWereSent() throws IOException {
    Path file = here.varve.disks().path(at("a"));
    try (FileStorage _ = FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER)) {
      assertThatThrownBy(() -> link.send("a")).isInstanceOf(BusyException.class);
    }
    assertThat(there.read("a", 0)).isEqualTo(2);
  }

  @Test
  void eachReplicaHoldsItsOwnBase() {
    link.send("a");
    link.send("a", "second", "there:p/second");
    change(here, "a", 3, "three");
    link.send("a");
    assertThatThrownBy(() -> here.varve.snapshots().delete(at("a@broken")))
        .hasMessageContaining("held by copy to there:p/second:");
    link.send("a", "second", "there:p/second");
    here.varve.snapshots().delete(at("a@broken"));
    here.varve.copies().forget(at("a"), ReplicaLink.TO);
    assertThat(here.varve.snapshots().holds(at("a"))).hasSize(1);
  }

  @Test
  void aReplicaTakesOverTheHoldOfAUser() {
    here.varve.snapshots().hold(at("a@broken"), "me", "");
    link.send("a");
    here.varve.snapshots().release(at("a@broken"));
    assertThatThrownBy(() -> here.varve.snapshots().delete(at("a@broken")))
        .hasMessageContaining("copy to");
    here.varve.snapshots().release(at("a@broken"));
    here.varve.snapshots().delete(at("a@broken"));
  }

  @Test
  void aUsersHoldOnTheBaseOfAReplicaOutlastsTheNextTransfer() {
    link.send("a");
    here.varve.snapshots().hold(at("a@broken"), "me", "audit");
    assertThatThrownBy(() -> here.varve.snapshots().hold(at("a@broken"), "you", ""))
        .hasMessageContaining("held by me: audit");
    change(here, "a", 3, "three");
    link.send("a");
    assertThatThrownBy(() -> here.varve.snapshots().delete(at("a@broken")))
        .hasMessageContaining("held by me: audit");
    here.varve.snapshots().release(at("a@broken"));
    here.varve.snapshots().delete(at("a@broken"));
  }

  @Test
  void aSenderIsRefusedEveryDiskThatIsNotItsReplica() {
    link.send("a");
    change(there.withDisk("own", MIB), "own", 5, "released");
    there.varve.clones().fast(at("a@good"), "own-clone");
    here.withDisk("other", MIB);
    for (String name : List.of("own", "own-clone")) {
      assertThatThrownBy(() -> link.send("a", name, "there:p/" + name))
          .hasMessageContaining("is not a replica");
    }
    assertThatThrownBy(() -> link.send("other", "a", "there:p/a"))
        .hasMessageContaining("is the replica of p/a");
    try (TestBed second = new TestBed(root.resolve("second")).withPool().withDisk("a", MIB)) {
      assertThatThrownBy(() -> new ReplicaLink(second, there).send("a"))
          .hasMessageContaining("in another pool");
    }
    assertThat(there.read("a", 0)).isEqualTo(2);
    assertThat(there.varve.snapshots().list(at("own-clone"))).isEmpty();
  }
}
