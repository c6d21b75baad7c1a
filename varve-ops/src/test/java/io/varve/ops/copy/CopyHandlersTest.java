// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.Role;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ForgetReplicas;
import io.varve.api.copy.ListReplicas;
import io.varve.api.copy.Replica;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.Transfers;
import io.varve.api.pool.PoolOperations;
import io.varve.api.pool.RescanFolder;
import io.varve.api.relocate.MoveDisk;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.engine.DiskAddress;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CopyHandlersTest {
  @TempDir Path folder;
  private OpsBed bed;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder);
    bed.pool("main", "shop");
    bed.pool("usb");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Transfers follow(Caller caller, String to) {
    return bed.call(
        caller,
        CopyOperations.SEND,
        new SendDisks("main/shop", to, true, false, null, false, false));
  }

  @Test
  void anOperatorReplicatesToALocalPoolButNotThroughSsh() {
    Caller operator = OpsBed.token(Role.OPERATOR);
    assertThat(follow(operator, "usb").copies()).hasSize(1);
    // The source does not exist, so ssh would not be started even if the check were missing.
    assertThatThrownBy(() ->
            bed.call(
                operator,
                CopyOperations.SEND,
                new SendDisks("none", "localhost:main", false, false, null, false, false)))
        .hasMessageContaining("an ssh target requires the role admin");
    assertThatThrownBy(() ->
            bed.call(
                operator, CopyOperations.FORGET, new ForgetReplicas("main/shop", "localhost:main")))
        .hasMessageContaining("an ssh target requires the role admin");
  }

  @Test
  void aHomeThatTakesOverAPoolLearnsThatItDoesNotReplicateIt() throws IOException {
    follow(OpsBed.ADMIN, "usb");
    try (OpsBed other = new OpsBed(folder.resolve("other"))) {
      other.call(PoolOperations.RESCAN_FOLDER, new RescanFolder(folder.resolve("main").toString()));
      assertThat(other.call(CopyOperations.LIST, new ListReplicas("shop", null, null)).copies())
          .extracting(Replica::follows, Replica::followedElsewhere)
          .containsExactly(tuple(false, true));
      assertThat(other.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).events())
          .anyMatch(event -> event.text().endsWith("varve replica send main/shop usb --follow"));
    }
  }

  @Test
  void aRefusedRequestStoresNoReplication() {
    bed.pool("taken", "shop");

    assertThat(OpsBed.refusal(() -> follow(OpsBed.ADMIN, "taken"))).isEqualTo("disk-exists");

    assertThat(bed.varve().copies().followed()).isEmpty();
  }

  @Test
  void upkeepDoesNotFollowADiskOutOfThePoolsOfItsCreator() {
    bed.pool("other");
    follow(OpsBed.token(Role.OPERATOR, "main", "usb"), "usb");
    RunUpkeep upkeep = new RunUpkeep(null, false);
    bed.write("main/shop", 0, 512);
    assertThat(bed.call(ScheduleOperations.UPKEEP, upkeep).ok()).isTrue();
    DiskAddress replica = DiskAddress.parse("usb/shop");
    assertThat(bed.varve().snapshots().list(replica)).hasSize(2);

    bed.call(RelocateOperations.MOVE_DISK, new MoveDisk("main", "shop", "other", false, false));
    bed.write("other/shop", 512, 512);

    assertThat(bed.call(ScheduleOperations.UPKEEP, upkeep).ok()).isFalse();
    assertThat(bed.varve().snapshots().list(replica)).hasSize(2);
  }

  @Test
  void aCallerCannotMakeUpkeepWriteIntoAPoolThatItMayNotUse() {
    assertThatThrownBy(() -> follow(OpsBed.token(Role.OPERATOR, "main"), "usb"))
        .hasMessageContaining("no access to pool 'usb'");
    assertThat(bed.varve().copies().followed()).isEmpty();
  }

  @Test
  void aReplicationThatLapsedHereIsNotAttributedToAnotherHome() {
    bed.pool("fast");
    bed.call(
        CopyOperations.SEND, new SendDisks("pool:main", "usb", true, false, null, false, false));
    bed.varve().relocations().moveDisk(DiskAddress.parse("main/shop"), "fast", false, false);
    assertThat(bed.varve().copies().list().getFirst().followedElsewhere()).isFalse();
    assertThat(bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).ok()).isFalse();
    bed.call(CopyOperations.FORGET, new ForgetReplicas("fast/shop", "usb"));
    assertThat(bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).ok()).isTrue();
  }
}
