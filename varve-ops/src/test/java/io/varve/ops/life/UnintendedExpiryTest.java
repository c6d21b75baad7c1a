// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectHostBuilder;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Commands that do not ask for a shorter retention delete no backup.
final class UnintendedExpiryTest {
  private static final String REPO = "repo::usb";

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private DriveBed bed;
  private Guest web;
  private int writes;

  @BeforeEach
  void open() throws IOException {
    bed = new DriveBed(folder);
    web = Guest.create(bed.host, "main", "web", "web", List.of("root"));
    web.write("vda", 0, 1);
    bed.add(REPO, bed.mountPoint, false);
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
  }

  private void history(String destKeep, int days) throws IOException {
    bed.protect(
        ProtectVm.of("web").keep("1d").destKeep(destKeep).to(List.of(REPO)).away(List.of("30d")));
    for (int day = 0; day < days; day++) {
      web.write("vda", 1, ++writes);
      bed.pass(Duration.ofDays(1));
      bed.upkeep();
    }
  }

  private void backUpAfter(Duration time) throws IOException {
    bed.pass(time);
    web.write("vda", 1, ++writes);
    DriveBed.call(bed.host, BackupOperations.CREATE, Map.of("repository", "usb", "what", "vm:web"));
  }

  private List<String> backups() {
    return bed
        .host
        .call(BackupOperations.LIST, new ListBackups("usb", null, null))
        .backups()
        .stream()
        .map(StoredBackup::snapshot)
        .toList();
  }

  @Test
  void theCommandThatARestoreSuggestsKeepsTheLongerRetention() throws IOException {
    history("30d", 3);
    DriveBed.call(bed.host, ProtectionOperations.UNPROTECT, Map.of("vm", "web"));
    ProtectHostBuilder rule = ProtectHost.of().keep("1d").destKeep("2d").to(List.of(REPO));
    bed.host.call(
        ProtectionOperations.PROTECT_HOST,
        rule.libvirt(bed.host.libvirt.uri()).pool("main").build());
    List<String> before = backups();
    assertThat(before).hasSize(4);

    Host other = bed.newHost("kvm2");
    bed.add(other, REPO, bed.mountPoint, false);
    other.call(
        RestoreOperations.RESTORE,
        RestoreVm.of(REPO + "/web").pool("main").libvirt(other.libvirt.uri()).build());
    List<String> warnings = other.warnings;
    String destKeep = warnings.toString().contains("--dest-keep 2d") ? "2d" : null;
    other.call(
        ProtectionOperations.PROTECT,
        ProtectVm.of("web").to(List.of(REPO)).destKeep(destKeep).build());

    assertThat(backups()).containsAll(before);
    assertThat(warnings).anyMatch(each -> each.endsWith("varve vm protect web --to " + REPO));
  }

  @Test
  void aLargerNumberDeletesNoManualBackup() throws IOException {
    history("2", 0);
    for (int i = 0; i < 5; i++) {
      backUpAfter(Duration.ofMinutes(10));
    }
    List<String> before = backups();

    bed.protect(ProtectVm.of("web").destKeep("3"));

    assertThat(backups()).containsAll(before);
  }

  @ParameterizedTest
  @ValueSource(ints = {400, -400})
  void aMisdatedManualBackupStaysForItsDay(int days) throws IOException {
    history("1d", 1);
    backUpAfter(Duration.ofDays(days));
    List<String> before = backups();

    backUpAfter(Duration.ofDays(-days).plusMinutes(10));
    assertThat(backups()).containsAll(before);

    backUpAfter(Duration.ofDays(1));
    assertThat(backups()).filteredOn(name -> name.startsWith("copy-")).hasSize(1);
  }

  @Test
  void aDestinationThatWasRemovedForgetsWhatWasNamed() throws IOException {
    history("30d", 3);
    bed.add("repo::nas", folder.resolve("nas"), false);
    Files.move(bed.mountPoint, folder.resolve("shelf"));
    Files.createDirectory(bed.mountPoint);
    bed.protect(ProtectVm.of("web").destKeep("2d"));
    bed.protect(ProtectVm.of("web").to(List.of("repo::nas")));
    Files.delete(bed.mountPoint);
    Files.move(folder.resolve("shelf"), bed.mountPoint);
    DriveBed.call(
        bed.host,
        BackupOperations.CREATE,
        Map.of("repository", "usb", "what", "vm:web", "keep", "90d"));
    List<String> before = backups();

    bed.protect(ProtectVm.of("web").to(List.of("repo::nas", REPO)));

    assertThat(backups()).containsAll(before);
  }
}
