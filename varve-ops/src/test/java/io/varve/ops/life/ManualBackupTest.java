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
import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotView;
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
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A backup that a person asked for is not displaced by another of the same day.
class ManualBackupTest {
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
    bed.pool("main", "a");
    bed.pool("usb");
    libvirt = new SimulatedLibvirt.Daemon(folder.resolve("libvirt"), UUID::randomUUID);
    shop = libvirt.define("shop", null);
    Files.writeString(shop.variables, "variables");
    shop.files.put("vda", bed.varve().disks().path(DiskAddress.parse("main/a")));
    bed.varve().vms().add("shop", shop.address);
  }

  @AfterEach
  void close() throws IOException {
    libvirt.close();
    bed.close();
  }

  private void protect(String keep, String destKeep, String to) {
    if (to.equals(REPOSITORY)) {
      String location = folder.resolve("repository").toString();
      bed.call(
          BackupOperations.ADD_REPOSITORY,
          AddRepository.of("safe", location).password("password").build());
    }
    bed.call(
        ProtectionOperations.PROTECT,
        ProtectVm.of("shop").keep(keep).destKeep(destKeep).to(List.of(to)).build());
  }

  private void work(Duration time) throws IOException {
    now = now.plus(time);
    shop.write("vda", 0, ++writes);
  }

  private void upkeepAfter(Duration time) throws IOException {
    work(time);
    assertThat(bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).ok()).isTrue();
  }

  private String send(String to) {
    SendDisks request = new SendDisks("vm:shop", to, false, false, null, false, false);
    return bed.call(CopyOperations.SEND, request).copies().getFirst().snapshot();
  }

  private String workAndSend(String to) throws IOException {
    work(Duration.ofMinutes(5));
    return send(to);
  }

  private List<String> stored(String place) {
    return place.equals(REPOSITORY)
        ? bed.call(BackupOperations.LIST, new ListBackups("safe", null, null)).backups().stream()
            .map(StoredBackup::snapshot)
            .toList()
        : bed.varve().snapshots().list(DiskAddress.parse(place + "/a")).stream()
            .map(SnapshotView::name)
            .toList();
  }

  @ParameterizedTest
  @ValueSource(strings = {"usb", REPOSITORY})
  void thoseOfOneDayExpireTogether(String to) throws IOException {
    protect("2d", "2d", to);
    String before = workAndSend(to);
    String after = workAndSend(to);
    upkeepAfter(Duration.ofHours(1));
    assertThat(stored("main")).contains(before, after);

    upkeepAfter(Duration.ofDays(1));
    assertThat(stored(to)).contains(before, after);
    assertThat(stored("main")).doesNotContain(before, after);

    upkeepAfter(Duration.ofDays(1));
    upkeepAfter(Duration.ofMinutes(5));
    assertThat(stored(to)).hasSize(2).doesNotContain(before, after);
  }

  @ParameterizedTest
  @ValueSource(strings = {"usb", REPOSITORY})
  void hourlySnapshotsDisplaceNoneOfAnUnchangedVm(String to) throws IOException {
    protect("1h", "1h", to);
    String manual = send(to);
    for (int hour = 0; hour < 3; hour++) {
      upkeepAfter(Duration.ofHours(1));
    }
    assertThat(stored(to)).contains(manual);
  }

  @Test
  void theCommandsOwnRetentionCountsEach() throws IOException {
    List<String> kept = List.of();
    protect("7d", "7d", REPOSITORY);
    for (int i = 0; i < 2; i++) {
      work(Duration.ofMinutes(5));
      CreateBackups request =
          new CreateBackups("safe", "vm:shop", false, false, "7d", null, false, null);
      kept =
          List.of(
              bed.call(BackupOperations.CREATE, request).backups().getFirst().backup().snapshot());
    }
    assertThat(stored(REPOSITORY)).hasSize(2).containsAll(kept);
  }

  @Test
  void upkeepsOwnTransfersDisplaceEachOtherButNoManualOne() throws IOException {
    protect("2w", "2w", REPOSITORY);
    upkeepAfter(Duration.ofMinutes(5));
    String manual = send(REPOSITORY);
    for (int i = 0; i < 3; i++) {
      upkeepAfter(Duration.ofMinutes(5));
    }
    assertThat(stored(REPOSITORY)).hasSize(3).contains(manual);
  }

  @Test
  void aScriptDoesNotFillTheChainOfTheVm() throws IOException {
    protect("7d", "7d", "usb");
    for (int i = 0; i < 7; i++) {
      workAndSend("usb");
    }
    assertThat(stored("main")).hasSizeLessThanOrEqualTo(6);
    assertThat(stored("usb")).hasSize(8);
  }
}
