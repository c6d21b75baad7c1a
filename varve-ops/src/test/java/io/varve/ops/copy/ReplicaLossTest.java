// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Role;
import io.varve.api.copy.AcceptLoss;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ListReplicas;
import io.varve.api.copy.Replica;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.VerifyReplicas;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.ops.OpsBed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// An upkeep with nothing new to send notices what the receiver has lost.
class ReplicaLossTest {
  @TempDir Path folder;
  private OpsBed bed;

  @BeforeEach
  void replicate() throws IOException {
    bed = new OpsBed(folder);
    bed.pool("main", "shop");
    bed.pool("usb");
    for (String name : List.of("first", "second")) {
      bed.write("main/shop", 4096L * name.length(), 512);
      bed.varve().snapshots().create(DiskAddress.parse("main/shop"), name, SnapshotKindChoice.AUTO);
    }
    bed.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", true, false, null, false, false));
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void upkeep() {
    bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
  }

  private List<DestinationLosses.Loss> losses(String... pools) {
    return DestinationLosses.list(bed.contextOf(OpsBed.token(Role.OPERATOR, pools)));
  }

  private Replica replica() {
    return bed.call(CopyOperations.LIST, new ListReplicas(null, null, null)).copies().getFirst();
  }

  private void deleteSnapshot(String address) {
    bed.varve().snapshots().delete(List.of(DiskAddress.parse(address)));
  }

  @ParameterizedTest
  @ValueSource(strings = {"disk", "snapshot", "pool"})
  void aLossIsSentAgainAndStaysUntilItIsAccepted(String lost) throws IOException {
    switch (lost) {
      case "disk" -> bed.varve().disks().delete(DiskAddress.parse("usb/shop"), true);
      case "snapshot" -> deleteSnapshot("usb/shop@second");
      default -> {
        bed.varve().pools().forget("usb", true);
        Files.move(folder.resolve("usb"), folder.resolve("former"));
        bed.pool("usb");
      }
    }
    upkeep();
    upkeep();
    assertThat(bed.call(CopyOperations.VERIFY, new VerifyReplicas("main/shop", "usb", true)).ok())
        .isTrue();
    assertThat(losses())
        .singleElement()
        .satisfies(loss -> {
          assertThat(loss.destination()).isEqualTo("usb");
          assertThat(loss.disks()).containsExactly("main/shop");
        });
    assertThat(losses("main")).isEmpty();
    assertThat(losses("usb")).isEmpty();
    bed.call(OpsBed.token(Role.OPERATOR, "usb"), CopyOperations.ACCEPT_LOSS, new AcceptLoss("usb"));
    assertThat(losses("main", "usb")).hasSize(1);

    assertThat(bed.call(CopyOperations.ACCEPT_LOSS, new AcceptLoss("usb")).accepted()).hasSize(1);
    upkeep();
    assertThat(losses()).isEmpty();
  }

  @Test
  void olderSnapshotsMayBeDeletedAndAContactDoesNotChangeTheAge() {
    deleteSnapshot("usb/shop@first");
    upkeep();
    assertThat(losses()).isEmpty();
    assertThat(replica().baseCreated())
        .isEqualTo(bed.varve().snapshots().show(DiskAddress.parse("main/shop@second")).created())
        .isBefore(replica().last());
  }

  @Test
  void anUnmountedPoolIsAFailureAndNoLoss() throws IOException {
    Files.move(folder.resolve("usb"), folder.resolve("unmounted"));
    upkeep();
    assertThat(replica().problem()).isNotNull();
    assertThat(losses()).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aMissingLayerFailsTheTransfer(boolean ofDeletedSnapshot) throws IOException {
    DiskAddress first = DiskAddress.parse("usb/shop@first");
    Path file = bed.varve().snapshots().show(first).file();
    if (ofDeletedSnapshot) {
      // The clone prevents the merge.
      bed.varve().clones().fast(first, "clone");
      deleteSnapshot("usb/shop@first");
    }
    Files.delete(file);
    upkeep();
    assertThat(replica().problem()).contains(file.getFileName().toString());
  }
}
