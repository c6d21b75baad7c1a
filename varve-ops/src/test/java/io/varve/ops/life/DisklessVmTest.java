// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListBackups;
import io.varve.api.protection.HostProtection;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoreVmBuilder;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.system.AttentionItem;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A domain without disks has its definition and firmware state backed up and restored.
final class DisklessVmTest {
  private static final String USB = "repo::usb";
  private static final String VAULT = "nas:vault";

  @TempDir Path folder;

  @TempDir(factory = MemoryFolder.class)
  Path drive;

  private SetUpBed bed;
  private SimulatedDomain pxe;
  private Host next;

  private static final class Crash extends Error {
    private static final long serialVersionUID = 1;
  }

  @BeforeEach
  void open() throws IOException {
    bed = new SetUpBed(folder, drive);
    pxe = bed.define("pxe");
    next = bed.drives.newHost("kvm2");
    bed.drives.add(USB, drive.resolve("usb"), false);
    bed.drives.add(next, USB, drive.resolve("usb"), false);
    bed.drives.add(bed.drives.newHost("nas"), "vault", drive.resolve("vault"), false);
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
  }

  private void protect() {
    bed.drives.protect(ProtectVm.of(bed.address("pxe")).pool("main").keep("3d").to(List.of(USB)));
  }

  private int backups() {
    return bed.host
        .call(BackupOperations.LIST, new ListBackups("usb", null, null))
        .backups()
        .size();
  }

  private static RestoreVmBuilder single(Host on) {
    return RestoreVm.of(USB + "/pxe").pool("main").libvirt(on.libvirt.uri());
  }

  @ParameterizedTest
  @ValueSource(strings = {USB, VAULT, "backup"})
  void theRuleCoversItAndAHostRestoreBringsItBack(String source) throws IOException {
    Map<String, Object> rule =
        Map.of("pool", "main", "keep", "3d", "to", List.of(source), "testBoot", "1d");
    HostProtection covered = bed.rule(rule);
    assertThat(covered.ok()).as("%s", covered).isTrue();
    pxe.memory = 7;
    Files.writeString(pxe.variables, "enrolled keys");
    bed.nextDay();
    bed.nextDay();
    if (source.equals("backup")) {
      next.varve.pools().rescan(drive.resolve("backup"));
    }

    RestoreHost request =
        RestoreHost.of(source, "main").libvirt(next.libvirt.uri()).takeOver(true).build();
    RestoredHost result = next.call(RestoreOperations.RESTORE_HOST, request);

    assertThat(result.ok()).as("%s", result).isTrue();
    assertThat(next.libvirt.find("pxe").read()).isEqualTo(pxe.read());
    assertThat(next.problems()).isEmpty();
    assertThat(next.call(RestoreOperations.RESTORE_HOST, request).ok()).isTrue();
  }

  @Test
  void itComesBackFromItsMirrorAfterTheLossOfTheSystemDrive() throws IOException {
    protect();
    Host reinstalled = bed.drives.newHost("kvm3");
    bed.drives.add(reinstalled, USB, drive.resolve("usb"), false);
    reinstalled.varve.pools().forget("main", true);
    reinstalled.varve.pools().rescan(bed.host.folder.resolve("main"));
    GuestState saved = pxe.read();
    pxe.stored().delete();
    Files.delete(pxe.variables);

    RestoredHost result = reinstalled.call(RestoreOperations.RESTORE_HOST, all(reinstalled));

    assertThat(result.ok()).as("%s", result).isTrue();
    assertThat(reinstalled.libvirt.find("pxe").read()).isEqualTo(saved);
    assertThat(reinstalled.problems()).isEmpty();
  }

  @Test
  void theLossOfItsMirrorLeavesItsNewerFirmwareState() throws IOException {
    protect();
    Files.writeString(pxe.variables, "newer");
    LossBed.delete(bed.host.folder.resolve("main"));

    RestoredHost result = bed.host.call(RestoreOperations.RESTORE_HOST, all(bed.host));

    assertThat(result.ok()).as("%s", result).isTrue();
    assertThat(pxe.variables).hasContent("newer");
    bed.nextDay();
  }

  private static RestoreHost all(Host on) {
    return RestoreHost.of(USB, "main").libvirt(on.libvirt.uri()).takeOver(true).build();
  }

  @Test
  void onlyAChangeGetsABackupAndStatusReportsOneThatFails() throws IOException {
    protect();
    bed.nextDay();
    assertThat(backups()).isEqualTo(1);
    pxe.memory = 7;
    bed.nextDay();
    assertThat(backups()).isEqualTo(2);

    Files.writeString(pxe.variables, "enrolled keys");
    Files.move(drive.resolve("usb"), drive.resolve("shelf"));
    bed.drives.pass(Duration.ofDays(1));
    bed.drives.upkeep();
    assertThat(bed.host.problems()).extracting(AttentionItem::kind).isNotEmpty();
  }

  @Test
  void aRestoreReplacesItsStateOnlyOnRequest() throws IOException {
    protect();
    GuestState saved = pxe.read();
    Files.writeString(pxe.variables, "broken");

    assertThatThrownBy(() -> bed.host.call(RestoreOperations.RESTORE, single(bed.host).build()))
        .isInstanceOfSatisfying(
            ApiException.class, e -> assertThat(e.problem().code()).isEqualTo("vm-exists"));
    assertThatThrownBy(
            () -> bed.host.call(RestoreOperations.RESTORE, single(bed.host).as("copy").build()))
        .hasMessageContaining("has no disks");
    assertThat(pxe.variables).hasContent("broken");

    bed.host.call(RestoreOperations.RESTORE, single(bed.host).toOriginal(true).build());
    assertThat(pxe.read()).isEqualTo(saved);
    pxe.stored().delete();
    Files.delete(pxe.variables);
    assertThat(bed.host.problems()).isNotEmpty();
    bed.host.call(RestoreOperations.RESTORE, single(bed.host).replace(true).build());
    assertThat(bed.host.libvirt.find("pxe").read()).isEqualTo(saved);
    bed.nextDay();
  }

  @Test
  void aRestoreContinuesAfterEachStep() throws IOException {
    protect();
    List<String> done = new ArrayList<>();
    next.steps =
        (operation, step) -> {
          if (operation.equals("restore") && !done.contains(step)) {
            done.add(step);
            throw new Crash();
          }
        };
    for (boolean complete = false; !complete; ) {
      try {
        next.call(RestoreOperations.RESTORE, single(next).build());
        complete = true;
      } catch (Crash _) {
        assertThat(done).hasSizeLessThan(30);
      }
    }

    assertThat(done).contains("register", "define");
    DriveBed.call(next, ProtectionOperations.PROTECT, Map.of("vm", "pxe", "to", List.of(USB)));
    assertThat(next.libvirt.find("pxe").read()).isEqualTo(pxe.read());
    assertThat(next.problems()).isEmpty();
  }

  @Test
  void aDiskThatItGetsLaterIsBackedUpAndMustNotVanishSilently() throws IOException {
    protect();
    SimulatedDomain donor = bed.define("donor", "vda");
    pxe.files.putAll(donor.files);
    donor.stored().delete();
    pxe.write("vda", 1, 9);
    bed.nextDay();
    assertThat(bed.restore(USB + "/pxe", null)).isEqualTo(pxe.read().disks());

    pxe.files.clear();
    bed.drives.pass(Duration.ofDays(1));
    bed.drives.upkeep();
    assertThat(bed.host.problems()).isNotEmpty();
    assertThat(bed.restore(USB + "/pxe", null)).containsKey("vda");
  }
}
