// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreateBackups;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.SetSchedule;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Keep;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.ops.OpsBed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// What happens between two runs of a schedule never costs a scheduled backup or replica.
class AdditionalBackupTest {
  private static final String REPOSITORY = "repo::safe";

  @TempDir Path folder;
  private Instant now =
      LocalDateTime.of(2026, 3, 2, 6, 0).atZone(ZoneId.systemDefault()).toInstant();
  private OpsBed bed;
  private SimulatedLibvirt.Daemon libvirt;
  private SimulatedDomain shop;
  private int writes;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder, () -> now);
    bed.pool("main", "a", "b");
    bed.pool("usb");
    libvirt = new SimulatedLibvirt.Daemon(folder.resolve("libvirt"), UUID::randomUUID);
    shop = libvirt.define("shop", null);
    Files.writeString(shop.variables, "variables");
  }

  @AfterEach
  void close() throws IOException {
    libvirt.close();
    bed.close();
  }

  /// @return the name of the first scheduled snapshot
  private String protect(int disks, String keep, String to) {
    for (String disk : List.of("a", "b").subList(0, disks)) {
      shop.files.put("vd" + disk, bed.varve().disks().path(DiskAddress.parse("main/" + disk)));
    }
    bed.varve().vms().add("shop", shop.address);
    if (to.equals(REPOSITORY)) {
      String location = folder.resolve("repository").toString();
      bed.call(
          BackupOperations.ADD_REPOSITORY,
          AddRepository.of("safe", location).password("password").build());
    }
    protectAgain(keep, to);
    return snapshots("main/a").getFirst();
  }

  private void protectAgain(String keep, String to) {
    ProtectVm request = ProtectVm.of("shop").keep(keep).to(List.of(to)).build();
    assertThat(bed.call(ProtectionOperations.PROTECT, request).ok()).isTrue();
  }

  private void work(Duration time) throws IOException {
    now = now.plus(time);
    shop.write("vda", 0, ++writes);
  }

  private void work() throws IOException {
    work(Duration.ofMinutes(15));
  }

  private void upkeep() {
    assertThat(bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).ok()).isTrue();
  }

  private String backUp() {
    CreateBackups request =
        new CreateBackups("safe", "vm:shop", false, false, null, null, false, null);
    return bed.call(BackupOperations.CREATE, request).backups().getFirst().backup().snapshot();
  }

  private List<String> snapshots(String disk) {
    return bed.varve().snapshots().list(DiskAddress.parse(disk)).stream()
        .map(SnapshotView::name)
        .toList();
  }

  private List<String> backups() {
    return bed.call(BackupOperations.LIST, new ListBackups("safe", null, null)).backups().stream()
        .map(StoredBackup::snapshot)
        .toList();
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 2})
  @Tag("slow")
  void upkeepTakesNoSnapshotAfterManualOnes(int disks) throws IOException {
    String scheduled = protect(disks, "7d", REPOSITORY);
    work();
    bed.varve().vms().snapshot("shop", "before-upgrade", VmSnapshotSpec.PLAIN);
    work();
    upkeep();
    protectAgain("7d", REPOSITORY);
    bed.varve().snapshots().create(DiskAddress.parse("main/a"), "disk", SnapshotKindChoice.AUTO);
    work();
    upkeep();

    assertThat(snapshots("main/a")).containsExactly(scheduled, "before-upgrade", "disk");
    assertThat(backups()).containsExactly(scheduled, "before-upgrade");
  }

  @Test
  void upkeepWaitsForTheScheduleAfterTheVmWasOffForDays() throws IOException {
    String scheduled = protect(1, "7d", "usb");
    now = now.plus(Duration.ofDays(3));
    upkeep();
    work();
    upkeep();

    assertThat(snapshots("usb/a")).containsExactly(scheduled);
  }

  @Test
  void aDiskSnapshotThatTheScheduleFindsUnchangedStillReachesTheReplica() throws IOException {
    protect(2, "7d", "usb");
    work();
    bed.varve().snapshots().create(DiskAddress.parse("main/a"), "disk", SnapshotKindChoice.AUTO);
    now = now.plus(Duration.ofDays(1));
    upkeep();

    assertThat(snapshots("usb/b")).hasSize(2);
  }

  @Test
  @Tag("slow")
  void manualBackupsStayUntilTheirDayHasLeftTheRetention() throws IOException {
    String first = protect(1, "2d", REPOSITORY);
    bed.varve().snapshots().rename(DiskAddress.parse("main/a@" + first), "good");
    upkeep();
    work();
    String earlier = backUp();
    work();
    String manual = backUp();
    work();
    upkeep();
    assertThat(backups()).containsExactly("good", earlier, manual);

    work(Duration.ofDays(1));
    upkeep();
    assertThat(backups()).hasSize(4).startsWith("good", earlier, manual);

    work(Duration.ofDays(1));
    upkeep();
    assertThat(backups()).hasSize(3).contains("good").doesNotContain(earlier, manual);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  @Tag("slow")
  void scheduledSnapshotsAreBackedUpAfterAnOutage(boolean byHand) throws IOException {
    protect(2, "7d", REPOSITORY);
    Path away = Files.move(folder.resolve("repository"), folder.resolve("away"));
    for (int day = 0; day < 2; day++) {
      work(Duration.ofDays(1));
      assertThat(bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).ok()).isFalse();
    }
    Files.move(away, folder.resolve("repository"));
    work();
    if (byHand) {
      backUp();
    } else {
      bed.varve().vms().snapshot("shop", "broken", VmSnapshotSpec.PLAIN);
    }
    upkeep();

    assertThat(backups()).hasSize(4).isEqualTo(snapshots("main/a"));
  }

  @Test
  void aRevertToYesterdayKeepsTodaysBackup() throws IOException {
    String yesterday = protect(1, "7d", REPOSITORY);
    work(Duration.ofDays(1));
    upkeep();
    String today = backups().getLast();
    work();
    bed.varve().vms().revert("shop", yesterday, VmRevertSpec.DISCARD);
    upkeep();

    assertThat(backups()).containsExactly(today, yesterday);
  }

  @Test
  void aManualTransferNeverExpiresAScheduledSnapshotOfTheReplica() throws IOException {
    String scheduled = protect(1, "7d", "usb");
    bed.call(
        ScheduleOperations.SET,
        new SetSchedule("pool:usb", "7d", null, "100", null, null, null, null));
    for (int i = 0; i < 2; i++) {
      work();
      bed.call(
          CopyOperations.SEND, new SendDisks("vm:shop", "usb", false, false, null, false, false));
    }
    upkeep();

    assertThat(snapshots("usb/a")).hasSize(3).startsWith(scheduled);
    assertThat(snapshots("main/a")).hasSize(3).startsWith(scheduled);
  }

  @Test
  void aManualBackupOutlivesALaterScheduledOneOfItsDay() {
    List<Instant> backups = List.of(now.minusSeconds(90), now);
    assertThat(
            Keep.parse("7d").past(backups, now::equals, time -> time, now, ZoneId.systemDefault()))
        .isEmpty();
  }
}
