// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.scrub.Scrub;
import io.varve.api.scrub.ScrubOperations;
import io.varve.engine.DiskAddress;
import io.varve.ops.life.SimulatedSsh.Cut;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Single histories from the range of [VmLifeModelTest].
final class RestoredStateTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private Site site;
  private Guest web;

  @BeforeEach
  void create() throws IOException {
    site = new Site(root, 1);
    web = Guest.create(site.kvm1, "main", "web", "web", List.of("web"));
    web.write("vda", 0, 1);
    web.snapshot("first");
  }

  @AfterEach
  void close() throws IOException {
    site.close();
  }

  @Test
  void aTransferThatBreaksAfterARevertDoesNotSetTheReplicaBack() throws IOException {
    web.write("vda", 0, 2);
    web.send(false);
    GuestState replicated = web.state;
    web.revert("first");
    web.write("vda", 0, 3);

    site.ssh.cut(new Cut("state", 0));
    assertThat(site.upkeep(site.kvm1).exitCode()).isEqualTo(1);
    assertThat(site.trial("web", null)).isEqualTo(replicated);

    assertThat(site.upkeep(site.kvm1).exitCode()).isZero();
    assertThat(site.trial("web", null)).isEqualTo(web.state);
  }

  /// The restored snapshots count for the new schedule, so none may be due.
  @Test
  void protectingARestoredVmTakesTheReplicaFromItsFormerHostAtOnce() throws IOException {
    ProtectVm protect = ProtectVm.of("web").keep("3h").to(List.of("nas:vault")).build();
    web.write("vda", 1, 1);
    site.kvm1.call(ProtectionOperations.PROTECT, protect);
    Guest restored = site.restore(site.kvm2, "main", "web", null);
    GuestState replicated = restored.state;
    restored.write("vda", 0, 2);

    assertThat(site.kvm2.call(ProtectionOperations.PROTECT, protect).ok()).isTrue();

    web.write("vda", 0, 3);
    assertThat(site.upkeep(site.kvm1).exitCode()).isEqualTo(1);
    assertThat(site.trial("web", null)).isEqualTo(replicated);
    assertThat(site.upkeep(site.kvm2).exitCode()).isZero();
    assertThat(site.trial("web", null)).isEqualTo(restored.state);
  }

  @Test
  void aCopyFailsBackFromItsOwnReplicaOnly() throws IOException {
    web.send(false);
    Guest copy = site.restore(site.kvm2, "main", "web", "shop");
    copy.send(false);
    Guest moved = site.restore(site.kvm1, "main", "shop", null);
    moved.write("vda", 7, 2);
    moved.send(false);

    assertThatThrownBy(() -> site.failBack(copy, "web")).hasMessageContaining("in common");
    site.failBack(copy, "shop");
    assertThat(copy.state).isEqualTo(moved.state);
  }

  @Test
  void aFailbackFindsAVmThatHasDetachedTheOnlyCommonDisk() throws IOException {
    web.addDisk("data");
    web.send(false);
    Guest moved = site.restore(site.kvm2, "main", "web", null);
    moved.removeDisk("vda");
    moved.write("vdb", 7, 2);
    moved.send(false);
    web.removeDisk("vdb");

    site.failBack(web, "web");
    assertThat(web.state).isEqualTo(moved.state);
  }

  @Test
  void retentionOnTheBackupHostKeepsWhatAFailbackNeeds() throws IOException {
    Guest db = Guest.create(site.kvm1, "main", "db", "db", List.of("db"));
    site.nas.call(
        ScheduleOperations.SET,
        new SetSchedule("pool:vault", "1d", null, "100", null, null, null, null));
    db.send(false);
    Guest moved = site.restore(site.kvm2, "main", "db", null);
    runForDays(moved);

    site.failBack(db, "db");
    assertThat(db.state).isEqualTo(moved.state);

    // Only the latest handover costs a snapshot.
    DiskAddress replica = DiskAddress.disk("vault", "db");
    UUID first = site.nas.varve.snapshots().list(replica).getFirst().id();
    runForDays(db);
    assertThat(site.nas.varve.snapshots().list(replica)).noneMatch(each -> each.id().equals(first));
    site.failBack(moved, "db");
    assertThat(moved.state).isEqualTo(db.state);
  }

  private void runForDays(Guest guest) throws IOException {
    for (int day = 1; day <= 3; day++) {
      site.pass(Duration.ofHours(23));
      guest.write("vda", day, guest.host == site.kvm1 ? 8 : 9);
      assertThat(guest.send(false).failed()).isEmpty();
      assertThat(site.upkeep(site.nas).exitCode()).isZero();
    }
  }

  @Test
  void anUnreadableReplicaMattersOnlyWhileItsDiskBelongsToTheVm() throws IOException {
    web.addDisk("data");
    web.write("vda", 0, 2);
    web.send(false);
    Rot.inSnapshots(site.nas, DiskAddress.parse("vault/web")).stream()
        .filter(each -> each.offset() == 0)
        .toList()
        .getLast()
        .flip();
    assertThatThrownBy(() -> site.trial("web", null)).hasMessageContaining("cannot be read");

    web.removeDisk("vda");
    web.write("vdb", 0, 3);
    web.send(false);
    site.forgetTrials();
    assertThat(site.trial("web", null)).isEqualTo(web.state);
  }

  @Test
  void aFailbackIgnoresDamageOfTheReplicaInDataThatThisHostHas() throws IOException {
    web.send(false);
    Rot rot = Rot.inSnapshots(site.nas, DiskAddress.parse("vault/web")).getLast();
    Guest moved = site.restore(site.kvm2, "main", "web", null);
    moved.write("vda", 7, 2);
    moved.send(false);
    rot.flip();
    site.nas.call(
        ScrubOperations.SCRUB, new Scrub("vault", null, "0", false, false, null, false, false));

    site.failBack(web, "web");
    assertThat(web.state).isEqualTo(moved.state);
  }

  @Test
  void aFailbackRefusesToBuildOnDamagedLocalData() throws IOException {
    web.send(false);
    Guest moved = site.restore(site.kvm2, "main", "web", null);
    moved.write("vda", 7, 2);
    moved.send(false);
    Rot.inSnapshots(site.kvm1, web.address("vda")).getLast().flip();
    Path active = web.domain.files.get("vda");

    assertThatThrownBy(() -> site.failBack(web, "web")).hasMessageContaining("is damaged");
    assertThat(web.domain.files).containsValue(active);

    site.kvm1.call(
        ScrubOperations.SCRUB, new Scrub("main", null, "0", false, true, null, false, false));
    site.failBack(web, "web");
    assertThat(web.state).isEqualTo(moved.state);
  }
}
