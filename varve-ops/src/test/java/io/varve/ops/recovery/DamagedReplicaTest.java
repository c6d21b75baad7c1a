// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.recovery;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.VerifyReplicas;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreRequest;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.recovery.ZeroedRange;
import io.varve.api.relocate.MoveDisk;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.scrub.Scrub;
import io.varve.api.scrub.ScrubOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.ops.OpsBed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DamagedReplicaTest {
  private static final String HEADER = "QFI";
  private static final String DATA = "\7".repeat(512);

  @TempDir Path folder;
  private OpsBed bed;

  @BeforeEach
  void replicate() throws IOException {
    bed = new OpsBed(folder);
    bed.pool("main", "shop");
    bed.pool("usb");
    bed.pool("new");
    long offset = 0;
    for (String name : List.of("first", "second")) {
      bed.write("main/shop", offset, 1 << 16);
      bed.varve().snapshots().create(DiskAddress.parse("main/shop"), name, SnapshotKindChoice.AUTO);
      offset += 1 << 20;
    }
    bed.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", false, false, null, false, false));
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void damage(String snapshot, String content) throws IOException {
    Path file = bed.varve().snapshots().show(DiskAddress.parse("usb/shop@" + snapshot)).file();
    byte[] bytes = Files.readAllBytes(file);
    bytes[new String(bytes, StandardCharsets.ISO_8859_1).indexOf(content)] = 8;
    assertThat(file.toFile().setWritable(true)).isTrue();
    Files.write(file, bytes);
  }

  private RestoredVm restore(@Nullable String snapshot) {
    return restore(snapshot, "new", false);
  }

  private RestoredVm restore(@Nullable String snapshot, String pool, boolean allowDamage) {
    return bed.call(
        RestoreOperations.RESTORE,
        RestoreVm.of("usb/shop")
            .snapshot(snapshot)
            .pool(pool)
            .disksOnly(true)
            .allowDamage(allowDamage)
            .build());
  }

  private void rot(String snapshot) throws IOException {
    Scrub scrub = new Scrub("usb", null, "0", false, false, null, false, false);
    bed.call(ScrubOperations.SCRUB, scrub);
    damage(snapshot, DATA);
    bed.call(ScrubOperations.SCRUB, scrub);
  }

  private void failRestoreAt(String snapshot) throws IOException {
    rot(snapshot);
    assertThatThrownBy(() -> restore(null))
        .isInstanceOfSatisfying(
            ApiException.class, e -> assertThat(e.is("corrupt-image")).isTrue());
  }

  private void send() {
    bed.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", false, false, null, false, false));
  }

  private byte[] restoredBlock(long offset) {
    ByteBuffer block = ByteBuffer.allocate(1 << 16);
    try (DiskSession disk = bed.varve().data().open(DiskAddress.parse("new/shop"), false)) {
      disk.read(offset, block);
    }
    return block.array();
  }

  private void move(String from, String to) {
    bed.call(RelocateOperations.MOVE_DISK, new MoveDisk(from, "shop", to, false, false));
  }

  private void rename(String disk, String name) {
    bed.varve().disks().rename(DiskAddress.parse(disk), name);
  }

  @Test
  void verifyFailsIfTheCurrentSnapshotIsUnreadable() throws IOException {
    damage("second", HEADER);
    assertThat(bed.call(CopyOperations.VERIFY, new VerifyReplicas("main/shop", null, false)).ok())
        .isFalse();
  }

  @Test
  void verifyingAllFailsIfASnapshotOnASideBranchIsUnreadable() throws IOException {
    bed.varve().snapshots().revertAndDiscard(DiskAddress.parse("main/shop@first"));
    bed.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", false, false, null, false, false));
    damage("second", HEADER);
    assertThat(bed.call(CopyOperations.VERIFY, new VerifyReplicas("main/shop", null, false)).ok())
        .isTrue();
    assertThat(
            bed.call(CopyOperations.VERIFY, new VerifyReplicas("main/shop", null, true)).toString())
        .contains("snapshot=second", "cannot be read", "ok=false");
  }

  @Test
  void aReplicaWithoutAReadableSnapshotIsReportedAsDamaged() throws IOException {
    damage("second", HEADER);
    damage("first", HEADER);
    assertThatThrownBy(() -> restore(null)).hasMessageContaining("cannot be read");
  }

  @Test
  void anOlderSnapshotIsRestoredOnlyOnRequest() throws IOException {
    damage("second", HEADER);
    assertThatThrownBy(() -> restore(null)).hasMessageContaining("cannot be read");
    restore("first");
    assertThat(bed.varve().snapshots().list(DiskAddress.parse("new/shop"))).hasSize(1);
  }

  @Test
  void abortKeepsADiskThatTheRestoreDidNotCreate() throws IOException {
    failRestoreAt("first");
    bed.varve().disks().create("new", "other", DiskSpec.of(1 << 20));
    assertThatThrownBy(() -> rename("new/other", "shop")).hasMessageContaining("needs the name");
    assertThatThrownBy(() -> move("main", "new")).hasMessageContaining("needs the name");
    bed.varve().disks().create("new", "shop", DiskSpec.of(1 << 20));
    bed.call(RestoreOperations.ABORT, new RestoreRequest("shop", null));
    assertThat(bed.varve().disks().list("new")).hasSize(2);
  }

  @Test
  void anIncompleteDiskKeepsItsNameUntilAbortDeletesIt() throws IOException {
    failRestoreAt("second");
    bed.pool("spare");
    assertThatThrownBy(() -> rename("new/shop", "other")).hasMessageContaining("is incomplete");
    assertThatThrownBy(() -> move("new", "spare")).hasMessageContaining("is incomplete");
    bed.call(RestoreOperations.ABORT, new RestoreRequest("shop", null));
    assertThat(bed.varve().disks().list("new")).isEmpty();
  }

  @Test
  void restoresOfOneNameAreToldApartByTheirPools() throws IOException {
    failRestoreAt("second");
    bed.pool("spare");
    assertThatThrownBy(() -> restore(null, "spare", false)).hasMessageContaining("is damaged");

    assertThatThrownBy(() -> bed.call(RestoreOperations.ABORT, new RestoreRequest("shop", null)))
        .hasMessageContaining("new, spare");
    bed.call(RestoreOperations.ABORT, new RestoreRequest("shop", "spare"));

    assertThat(bed.varve().disks().list("spare")).isEmpty();
    assertThat(bed.varve().disks().list("new")).hasSize(1);
  }

  @Test
  void damageInAnAbandonedBranchCostsOnlyThatBranch() throws IOException {
    bed.varve().snapshots().revertAndDiscard(DiskAddress.parse("main/shop@first"));
    send();
    rot("second");
    RestoredVm restored = restore(null);
    assertThat(restored.lost()).containsExactly("shop@second");
    assertThat(restored.failedPart(RestoreVm.of("usb/shop").build()).detail())
        .contains("shop@second");
    assertThat(restored.snapshots()).containsExactly("first");
    assertThat(restoredBlock(0)).containsOnly(7);
  }

  @Test
  void aDamagedBlockThatWasOverwrittenCostsOnlyTheOlderSnapshots() throws IOException {
    bed.write("main/shop", 0, 1 << 16);
    send();
    rot("first");
    assertThat(restore(null).lost()).containsExactly("shop@first", "shop@second");
    assertThat(restoredBlock(0)).containsOnly(7);
    assertThat(restoredBlock(1 << 20)).containsOnly(7);
  }

  @Test
  void aDamagedSnapshotIsRestoredOnRequestWithItsRanges() throws IOException {
    failRestoreAt("second");
    assertThat(restore(null, "new", true).disks().getFirst().damaged())
        .containsExactly(new ZeroedRange(1 << 20, 1 << 16));
    assertThat(restoredBlock(0)).containsOnly(7);
    assertThat(restoredBlock(1 << 20)).containsOnly(0);
  }

  @Test
  void aSalvagedSnapshotIsNoBaseForItsIntactChild() throws IOException {
    bed.write("main/shop", 0, 1 << 16);
    bed.varve()
        .snapshots()
        .create(DiskAddress.parse("main/shop"), "third", SnapshotKindChoice.AUTO);
    send();
    rot("first");
    assertThat(restore("second", "new", true).snapshots()).containsExactly("second", "third");
    assertThat(restoredBlock(0)).containsOnly(0);
    bed.varve().snapshots().revertAndDiscard(DiskAddress.parse("new/shop@third"));
    assertThat(restoredBlock(0)).containsOnly(7);
    assertThat(restoredBlock(1 << 20)).containsOnly(7);
  }
}
