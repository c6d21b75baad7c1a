// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Observer;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotView;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.Restic;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A restore is paused while another host applies the retention, and restic prunes.
final class ReadHoldsTest {
  private static final String REPOSITORY = "repo::usb";

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private Site site;
  private final List<Guest> guests = new ArrayList<>();
  private final AtomicBoolean paused = new AtomicBoolean();

  @BeforeEach
  void start() throws IOException {
    site = new Site(root, 1);
  }

  @AfterEach
  void stop() throws IOException {
    site.close();
  }

  private void prepare(String to) {
    if (to.equals(REPOSITORY)) {
      Map<String, String> repository =
          Map.of("repository", "usb", "location", root + "/usb", "password", Restic.PASSWORD);
      DriveBed.call(site.kvm1, BackupOperations.ADD_REPOSITORY, repository);
      DriveBed.call(site.kvm2, BackupOperations.ADD_REPOSITORY, repository);
    } else {
      Keep keep = Keep.parse("1h");
      site.nas
          .varve
          .schedules()
          .set(new Schedule(ScheduleSubject.pool("vault"), keep, Cadence.of(keep), 100, false));
    }
  }

  private GuestState protect(String vm, List<String> disks, String to) throws IOException {
    Guest guest = Guest.create(site.kvm1, "main", vm, vm, disks);
    guest.write("vda", 1, 100 + guests.size());
    guests.add(guest);
    site.kvm1.call(
        ProtectionOperations.PROTECT, ProtectVm.of(vm).keep("1h").to(List.of(to)).build());
    return guest.state;
  }

  private void passAnHour(int value) throws IOException {
    for (Guest guest : guests) {
      guest.write("vda", 1, value);
    }
    site.pass(Duration.ofHours(1));
    for (Host host : List.of(site.kvm1, site.nas)) {
      UpkeepReport report =
          host.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false), Observer.NONE);
      assertThat(report.ok()).as("%s", report).isTrue();
    }
  }

  /// @param forget also delete the old backups with restic, which knows no holds
  private void expireOnce(boolean forget) {
    try {
      if (!paused.getAndSet(true)) {
        passAnHour(7);
        if (forget) {
          Restic restic = new Restic(root + "/usb");
          restic.run("forget", "--keep-last", "1", "--prune", "--max-unused", "0").ok();
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private List<String> stored(String place) {
    return place.equals(REPOSITORY)
        ? site
            .kvm1
            .call(BackupOperations.LIST, new ListBackups("usb", null, null))
            .backups()
            .stream()
            .map(StoredBackup::snapshot)
            .toList()
        : site.nas.varve.snapshots().list(DiskAddress.parse("vault/b")).stream()
            .map(SnapshotView::name)
            .toList();
  }

  @ParameterizedTest
  @ValueSource(strings = {Site.VAULT, REPOSITORY})
  void whatARestoreReadsExpiresOnlyAfterIt(String place) throws IOException {
    prepare(place);
    GuestState expected = protect("web", List.of("a", "b"), place);

    RestoredVm restored =
        site.kvm2.call(
            RestoreOperations.RESTORE,
            RestoreVm.of(place + "/web")
                .pool("main")
                .as("copy")
                .libvirt(site.kvm2.libvirt.uri())
                .build(),
            (_, _, _) -> expireOnce(false));

    site.ssh.settle();
    assertThat(paused).isTrue();
    assertThat(SimulatedLibvirt.at(restored.address()).read().disks()).isEqualTo(expected.disks());
    assertThat(stored(place)).hasSize(2).contains(restored.snapshot());
    passAnHour(8);
    assertThat(stored(place)).hasSize(1);
  }

  /// Four VMs are restored at a time, so the fifth has not begun when the first ends.
  @ParameterizedTest
  @ValueSource(strings = {Site.VAULT, REPOSITORY})
  void aHostRestoreHoldsItsWholePlan(String place) throws IOException {
    prepare(place);
    List<GuestState> expected = new ArrayList<>();
    for (String vm : List.of("a", "b", "c", "d", "e")) {
      expected.add(protect(vm, List.of(vm), place));
    }
    Instant before =
        site.kvm1.varve.vms().show("e").snapshots().getLast().created().plusSeconds(60);

    RestoredHost result =
        site.kvm2.call(
            RestoreOperations.RESTORE_HOST,
            RestoreHost.of(place, "main").before(before).libvirt(site.kvm2.libvirt.uri()).build(),
            new Observer() {
              @Override
              public void progress(String phase, long doneBytes, long totalBytes) {}

              @Override
              public void event(Record event) {
                if (event instanceof HostRestoreVm) {
                  expireOnce(place.equals(REPOSITORY));
                }
              }
            });

    site.ssh.settle();
    assertThat(paused).isTrue();
    assertThat(result.ok()).as("%s", result).isTrue();
    for (HostRestoreVm vm : result.vms()) {
      assertThat(SimulatedLibvirt.at(vm.restored().address()).read())
          .isEqualTo(expected.removeFirst());
    }
  }
}
