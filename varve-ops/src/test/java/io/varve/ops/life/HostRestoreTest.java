// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.api.recovery.HostRestoreState.FAILED;
import static io.varve.api.recovery.HostRestoreState.PRESENT;
import static io.varve.api.recovery.HostRestoreState.RESTORED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Role;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.ShowPolicy;
import io.varve.api.recovery.HostRestoreState;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreHostBuilder;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.recovery.Drill;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.view.Internals;
import io.varve.ops.auth.Caller;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.Restic;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What the restore of a host selects from a backup host.
final class HostRestoreTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private Site site;

  @BeforeEach
  void start() throws IOException {
    site = new Site(root, 1);
  }

  @AfterEach
  void stop() throws IOException {
    site.close();
  }

  private static Guest protect(Host host, String vm, String disk) throws IOException {
    Guest guest = Guest.create(host, "main", vm, vm, List.of(disk));
    host.call(
        ProtectionOperations.PROTECT, ProtectVm.of(vm).keep("3d").to(List.of(Site.VAULT)).build());
    return guest;
  }

  private static RestoreHostBuilder to(Host host) {
    return RestoreHost.of(Site.VAULT, "main").libvirt(host.libvirt.uri());
  }

  private RestoredHost restore(RestoreHostBuilder request) {
    return site.kvm1.withHiddenPool(
        () -> site.kvm2.call(RestoreOperations.RESTORE_HOST, request.build()));
  }

  private List<String> setting(String vm, ProtectionSetting name) {
    return site.kvm2.call(ProtectionOperations.SHOW_POLICY, new ShowPolicy(vm)).settings().stream()
        .filter(each -> each.setting() == name)
        .flatMap(each -> each.values().stream())
        .toList();
  }

  @Test
  void anEarlierStateComesBackAndKeepsWhatWasSetSince() throws IOException {
    Guest web = protect(site.kvm1, "web", "root");
    GuestState early = web.state;
    Instant before =
        site.kvm1.varve.vms().show("web").snapshots().getLast().created().plusSeconds(60);
    site.upkeep(site.kvm1);
    web.write("vda", 1, 7);
    web.snapshot("later");
    protect(site.kvm1, "young", "young");
    site.upkeep(site.kvm1);

    RestoredHost result = restore(to(site.kvm2).before(before));
    assertThat(result.ok()).isFalse();
    assertThat(result.vms().getLast().steps())
        .extracting(HostRestoreStep::code)
        .containsExactly("snapshot-not-found");
    assertThat(restore(to(site.kvm2).before(before).except(List.of("young"))).ok()).isTrue();
    assertThat(SimulatedLibvirt.at(result.vms().getFirst().restored().address()).read())
        .isEqualTo(early);
    assertThat(setting("web", ProtectionSetting.KEEP)).containsExactly("3d");
    assertThat(setting("web", ProtectionSetting.TO)).isEmpty();

    site.kvm2.call(ProtectionOperations.PROTECT, ProtectVm.of("web").keep("5d").build());
    assertThat(restore(to(site.kvm2).takeOver(true)).ok()).isTrue();
    assertThat(setting("web", ProtectionSetting.KEEP)).containsExactly("5d");
    assertThat(setting("web", ProtectionSetting.TO)).containsExactly(Site.VAULT);
    assertThat(site.upkeep(site.kvm1).ok()).as("the old host is superseded").isFalse();
  }

  @Test
  void anEarlierRetentionDeletesNoBackupThatALaterOneHasKept() throws IOException {
    String usb = "repo::usb";
    Map<String, String> repository =
        Map.of(
            "repository", "usb", "location", root.resolve("usb").toString(), "password", "secret");
    DriveBed.call(site.kvm1, BackupOperations.ADD_REPOSITORY, repository);
    Guest web = Guest.create(site.kvm1, "main", "web", "web", List.of("web"));
    site.kvm1.call(
        ProtectionOperations.PROTECT,
        ProtectVm.of("web").keep("2h").destKeep("2h").to(List.of(usb)).build());
    Instant before =
        site.kvm1.varve.vms().show("web").snapshots().getLast().created().plusSeconds(60);
    for (int hour = 1; hour <= 4; hour++) {
      web.write("vda", 1, hour);
      site.upkeep(site.kvm1);
      site.kvm1.call(ProtectionOperations.PROTECT, ProtectVm.of("web").destKeep("24h").build());
    }
    DriveBed.call(site.kvm2, BackupOperations.ADD_REPOSITORY, repository);
    ListBackups list = new ListBackups("usb", null, null);
    List<String> kept =
        site.kvm2.call(BackupOperations.LIST, list).backups().stream()
            .map(StoredBackup::snapshot)
            .toList();
    assertThat(kept).hasSize(5);

    RestoredHost result =
        restore(
            RestoreHost.of(usb, "main")
                .libvirt(site.kvm2.libvirt.uri())
                .before(before)
                .takeOver(true));
    site.upkeep(site.kvm2);

    assertThat(result.ok()).as("%s", result).isTrue();
    assertThat(site.kvm2.call(BackupOperations.LIST, list).backups())
        .extracting(StoredBackup::snapshot)
        .containsAll(kept);
    assertThat(setting("web", ProtectionSetting.DEST_KEEP)).containsExactly("all");
  }

  @Test
  void theBackupOfARestoredVmDoesNotDisplaceTheOneThatItCameFrom() throws IOException {
    try (DriveBed bed = new DriveBed(Files.createDirectory(root.resolve("lost")))) {
      Path drive = bed.mountPoint.resolve("usb");
      bed.add("repo::usb", drive, false);
      Guest lost = Guest.create(bed.host, "main", "web", "web", List.of("web"));
      bed.protect(ProtectVm.of("web").keep("2d").to(List.of("repo::usb")));
      // The restore selects the scheduled backup, although a manual one follows it.
      Instant before =
          bed.host.varve.vms().show("web").snapshots().getLast().created().plusSeconds(60);
      bed.pass(Duration.ofMinutes(5));
      lost.write("vda", 1, 9);
      DriveBed.call(
          bed.host, BackupOperations.CREATE, Map.of("repository", "usb", "what", "vm:web"));
      List<String> originals = backups(bed.host);
      bed.pass(Duration.ofMinutes(5));
      Host next = bed.newHost("kvm2");
      DriveBed.call(
          next,
          BackupOperations.ADD_REPOSITORY,
          Map.of("repository", "usb", "location", drive.toString(), "password", Restic.PASSWORD));

      RestoredHost result =
          next.call(
              RestoreOperations.RESTORE_HOST,
              RestoreHost.of("repo::usb", "main")
                  .libvirt(next.libvirt.uri())
                  .before(before)
                  .takeOver(true)
                  .build());

      assertThat(next.warnings).anyMatch(each -> each.contains("timer"));
      assertThat(backups(next)).hasSize(3).containsAll(originals);
      Guest web = Guest.restored(next, "main", result.vms().getFirst().restored());
      for (int day = 1; day <= 2; day++) {
        web.write("vda", 1, day);
        bed.pass(Duration.ofDays(1));
        next.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
      }
      assertThat(backups(next)).hasSize(2).doesNotContainAnyElementsOf(originals);
    }
  }

  private static List<String> backups(Host host) {
    return host.call(BackupOperations.LIST, new ListBackups("usb", null, null)).backups().stream()
        .map(StoredBackup::snapshot)
        .toList();
  }

  @Test
  void aGroupGetsItsScheduledSnapshotsTogetherAgain() throws IOException {
    List<String> vms = List.of("app", "db");
    for (String vm : vms) {
      Guest.create(site.kvm1, "main", vm, vm, List.of(vm));
    }
    DriveBed.call(
        site.kvm1,
        ProtectionOperations.PROTECT_GROUP,
        Map.of("vms", vms, "keep", "3h", "to", List.of(Site.VAULT)));

    for (HostRestoreVm vm : restore(to(site.kvm2)).vms()) {
      Guest.restored(site.kvm2, "main", vm.restored()).write("vda", 1, 7);
    }
    site.upkeep(site.kvm2);

    assertThat(site.kvm2.varve.vms().show("db").snapshots().getLast().group())
        .containsExactlyInAnyOrderElementsOf(vms);
  }

  @Test
  void aSourceWithSeveralHostsNeedsAChoice() throws IOException {
    protect(site.kvm1, "web", "web");
    protect(site.kvm2, "db", "db");
    RestoreHost all = RestoreHost.of(Site.VAULT, "vault").libvirt(site.nas.libvirt.uri()).build();
    assertThatThrownBy(() -> site.nas.call(RestoreOperations.RESTORE_HOST, all))
        .isInstanceOfSatisfying(
            ApiException.class, e -> assertThat(e.problem().status()).isEqualTo(400));
    assertThat(restore(to(site.kvm2).fromHost(List.of("kvm1"))).vms())
        .filteredOn(vm -> vm.state() == RESTORED)
        .extracting(HostRestoreVm::name)
        .containsExactly("web");
  }

  @Test
  void theUserChoosesBetweenVmsOfOneName() throws IOException {
    protect(site.kvm1, "web", "first").delete();
    Guest second = protect(site.kvm1, "web", "second");
    assertThat(restore(to(site.kvm2)).vms())
        .extracting(HostRestoreVm::state)
        .containsExactly(FAILED, FAILED);
    site.restore(site.kvm2, "main", "web#" + second.id(), null);
    RestoredHost result = restore(to(site.kvm2));
    assertThat(result.vms()).extracting(HostRestoreVm::state).containsExactly(PRESENT);
    assertThat(setting("web", ProtectionSetting.KEEP)).containsExactly("3d");
  }

  @Test
  void aLaterNamesakeDoesNotBlockAnEarlierState() throws IOException {
    Guest first = protect(site.kvm1, "web", "first");
    Instant before =
        site.kvm1.varve.vms().show("web").snapshots().getLast().created().plusSeconds(60);
    first.delete();
    site.upkeep(site.kvm1);
    protect(site.kvm1, "web", "second");

    assertThat(restore(to(site.kvm2).before(before)).vms())
        .extracting(HostRestoreVm::state)
        .containsExactlyInAnyOrder(RESTORED, FAILED);
    assertThat(restore(to(site.kvm2).before(before)).ok()).isTrue();
  }

  @Test
  void aDiskWithoutAVmIsRestoredOnce() {
    site.kvm1.varve.disks().create("main", "iso", DiskSpec.of(1 << 20));
    site.kvm1.call(
        CopyOperations.SEND,
        new SendDisks("disk:iso", Site.VAULT, false, false, null, false, false));
    for (HostRestoreState expected : List.of(RESTORED, PRESENT)) {
      assertThat(restore(to(site.kvm2)).vms())
          .extracting(HostRestoreVm::state)
          .containsExactly(expected);
    }
  }

  @Test
  void aVmOfThisHostDoesNotCountForItsLostNamesake() throws IOException {
    protect(site.kvm1, "web", "first");
    protect(site.kvm2, "web", "second");

    RestoredHost result = restore(to(site.kvm2).fromHost(List.of("kvm1")));

    assertThat(result.ok()).isFalse();
    assertThat(result.vms())
        .extracting(HostRestoreVm::host, HostRestoreVm::state)
        .containsExactlyInAnyOrder(tuple("kvm1", FAILED), tuple("kvm2", PRESENT));
  }

  @Test
  void theOwnVmsOfThisHostAreLeftAlone() throws IOException {
    protect(site.kvm1, "web", "web");
    protect(site.kvm2, "db", "db");

    assertThat(restore(to(site.kvm2).fromHost(List.of("kvm1"))).vms())
        .filteredOn(vm -> vm.name().equals("db"))
        .singleElement()
        .satisfies(vm -> assertThat(vm.steps()).isEmpty());
  }

  @Test
  void aDamagedVmFailsTheRestoreOfItsHost() throws IOException {
    protect(site.kvm1, "db", "db");
    Guest web = protect(site.kvm1, "web", "web");
    for (Rot each : Rot.inStates(site.nas, "vault", web.domain.uuid)) {
      each.flip();
    }

    assertThat(restore(to(site.kvm2).fromHost(List.of("kvm1"))).vms())
        .extracting(HostRestoreVm::name, HostRestoreVm::state)
        .containsExactly(tuple("db", RESTORED), tuple("web", FAILED));
  }

  /// The first run has replaced the settings in the source.
  @Test
  void aRepeatedTakeOverAddsTheDestinationThatWasMissing() throws IOException {
    site.kvm1.varve.pools().create(PoolSpec.virtual("usb", root.resolve("old")));
    protect(site.kvm1, "web", "web");
    site.kvm1.call(
        ProtectionOperations.PROTECT, ProtectVm.of("web").to(List.of(Site.VAULT, "usb")).build());
    site.upkeep(site.kvm1);
    assertThat(restore(to(site.kvm2).takeOver(true)).ok()).isFalse();

    site.kvm2.varve.pools().create(PoolSpec.virtual("usb", root.resolve("new")));

    assertThat(restore(to(site.kvm2).takeOver(true)).ok()).isTrue();
    assertThat(setting("web", ProtectionSetting.TO)).containsExactly(Site.VAULT, "usb");
    assertThat(site.kvm2.folder.resolve("home/host-restore")).isEmptyDirectory();
  }

  @Test
  void theRuleDoesNotTakeOverAVmWithoutSettings() throws IOException {
    Guest.create(site.kvm1, "main", "web", "web", List.of("web"));
    site.kvm1.call(
        new Caller("bob", Role.OPERATOR, Set.of(), Channel.COMMAND),
        CopyOperations.SEND,
        new SendDisks("vm:web", "fast", false, false, null, false, false));
    site.kvm2.call(
        ProtectionOperations.PROTECT_HOST,
        ApiJson.mapper()
            .convertValue(
                Map.of(
                    "libvirt",
                    site.kvm2.libvirt.uri(),
                    "pool",
                    "main",
                    "keep",
                    "1h",
                    "to",
                    List.of("kvm1:fast")),
                ProtectHost.class));

    assertThat(restore(RestoreHost.of("kvm1:fast", "main").libvirt(site.kvm2.libvirt.uri())).vms())
        .flatExtracting(HostRestoreVm::steps)
        .extracting(HostRestoreStep::code)
        .containsExactly("settings-not-found");
    site.upkeep(site.kvm2);

    assertThat(setting("web", ProtectionSetting.TO)).isEmpty();
  }

  @Test
  void aDiskThatHasLeftItsVmIsRestoredOnItsOwn() throws IOException {
    Guest web = protect(site.kvm1, "web", "web");
    web.addDisk("data");
    web.send(false);
    web.write("vdb", 0, 5);
    web.removeDisk("vdb");
    web.send(false);
    site.kvm1.call(
        CopyOperations.SEND,
        new SendDisks("disk:data", Site.VAULT, false, false, null, false, false));

    for (HostRestoreState expected : List.of(RESTORED, PRESENT)) {
      assertThat(restore(to(site.kvm2)).vms())
          .extracting(HostRestoreVm::name, HostRestoreVm::state)
          .containsExactly(tuple("data", expected), tuple("web", expected));
    }
  }

  @Test
  void theReplicationOfAPoolLeavesOutTheDisksOfADrill() throws IOException {
    protect(site.kvm1, "web", "web");
    List<List<String>> replicated = new ArrayList<>();
    Drill.Vm web =
        new Drill.Vm(
            new Verifications.Spec("main", "web", null, Duration.ZERO, null, List.of(), null),
            false,
            new Drill.Source() {
              @Override
              public Restores.Spec select() {
                return Restores.Spec.of(Site.VAULT, "web", "main")
                    .libvirt(site.kvm1.libvirt.uri())
                    .build();
              }

              @Override
              public Restores.Transport transport(Restores.Spec restore) {
                return site.direct();
              }
            });

    Internals.of(site.kvm1.varve)
        .verifications()
        .drill(
            new Drill(Site.VAULT, "main", site.kvm1.libvirt.uri(), null, List.of(web), true),
            _ -> replicated.add(site.kvm1.varve.copies().disks("pool:main")));

    assertThat(replicated).containsExactly(List.of("main/web"));
  }
}
