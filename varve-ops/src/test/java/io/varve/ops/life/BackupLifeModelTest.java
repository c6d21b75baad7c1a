// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreateBackups;
import io.varve.api.backup.CreatedBackups;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ForgetReplicas;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.UnprotectVm;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.system.SystemRequest;
import io.varve.engine.DiskAddress;
import io.varve.ops.io.Folders;
import io.varve.testkit.Effort;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.Seed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The life of a VM that is protected by a repository, and that moves between two hosts by
/// restores. Each backup must restore to the state that the VM had when it was written, with its
/// definition and UEFI variables. `-Dvarve.iterations=N` runs N lives.
final class BackupLifeModelTest {
  private static final String REPO = "offsite";
  private static final String PLACE = "repo::" + REPO;
  private static final int STEPS = Effort.scale(40);

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final List<String> log = new ArrayList<>();

  /// By the id of the backup.
  private final Map<String, GuestState> states = new HashMap<>();

  private Site site;
  private Guest guest;
  private int serial;

  @Test
  void everyBackupRestoresTheStateThatItWasTakenFrom() throws IOException {
    long first = Seed.forTest("backups").value();
    for (long life = 0; life < Long.getLong("varve.iterations", 1); life++) {
      Seed seed = new Seed(first + life);
      Path folder = root.resolve(Long.toString(life));
      try (Site opened = begin(folder, seed)) {
        site = opened;
        RandomGenerator random = seed.random(1);
        for (int i = 0; i < STEPS; i++) {
          step(random);
        }
        backUp();
        for (StoredBackup backup : backups()) {
          drill(backup);
        }
      } catch (IOException | RuntimeException | AssertionError e) {
        throw new AssertionError(String.join("\n", log) + "\nreproduce with " + seed + ": " + e, e);
      }
      Folders.delete(folder);
    }
  }

  @Test
  void theFixForAFailedBackupBacksUpTheWholeVm() throws IOException {
    try (Site opened = begin(root, Seed.forTest("fix"))) {
      Path unmounted = Files.move(root.resolve("repository"), root.resolve("unmounted"));
      assertThat(opened.upkeep(guest.host).exitCode()).isOne();
      Files.move(unmounted, root.resolve("repository"));
      assertThat(guest.host.call(ProtectionOperations.STATUS, new SystemRequest()).attention())
          .filteredOn(item -> item.message().contains(PLACE))
          .isNotEmpty()
          .allMatch(item -> item.fix().toString().contains("varve backup create vm:web offsite"));
    }
  }

  @Test
  @Tag("slow")
  void aHostThatReturnsAfterARestoreLeavesTheBackupsAlone() throws IOException {
    try (Site opened = begin(root, Seed.forTest("return"))) {
      site = opened;
      Guest former = guest;
      guest = restore(opened.kvm2, "web", null, null);
      backUp();
      List<StoredBackup> before = backups();
      assertThat(opened.upkeep(former.host).exitCode()).isOne();
      assertThat(backups()).isEqualTo(before);

      former.host.call(
          BackupOperations.CREATE,
          new CreateBackups(REPO, "vm:web", false, false, null, null, true, null));
      assertThat(opened.upkeep(former.host).exitCode()).isZero();
      assertThatThrownBy(this::backUp).hasMessageContaining("was restored elsewhere");
    }
  }

  private Site begin(Path folder, Seed seed) throws IOException {
    log.clear();
    states.clear();
    Site opened = new Site(folder, seed.value());
    for (Host host : List.of(opened.kvm1, opened.kvm2)) {
      String location = folder.resolve("repository").toString();
      host.call(
          BackupOperations.ADD_REPOSITORY,
          AddRepository.of(REPO, location).password("password").build());
    }
    guest = Guest.create(opened.kvm1, "main", "web", "web", List.of("root", "data"));
    guest.host.call(
        ProtectionOperations.PROTECT, ProtectVm.of("web").keep("3h").to(List.of(PLACE)).build());
    assertThat(backups()).singleElement().extracting(StoredBackup::keep).isEqualTo("3h");
    states.put(backups().getFirst().id(), guest.state);
    return opened;
  }

  private void step(RandomGenerator random) throws IOException {
    List<String> devices = List.copyOf(guest.disks.keySet());
    String device = devices.get(random.nextInt(devices.size()));
    int choice = random.nextInt(16);
    log.add("step %d on %s of %s".formatted(choice, device, guest));
    switch (choice) {
      case 0 -> guest.edit(++serial);
      case 1 -> guest.grow(device);
      case 2 -> {
        if (devices.size() < 3) {
          guest.addDisk("disk" + ++serial);
        } else {
          DiskAddress disk = guest.address(device);
          guest.removeDisk(device);
          guest.host.call(CopyOperations.FORGET, new ForgetReplicas("disk:" + disk, PLACE));
        }
      }
      case 3 -> guest.snapshot("s" + ++serial);
      case 4 -> {
        List<String> names = List.copyOf(guest.snapshots.keySet());
        if (!names.isEmpty()) {
          guest.revert(names.get(random.nextInt(names.size())));
        }
      }
      case 5 -> guest.rename("vm" + ++serial);
      case 6 -> guest.renameDisk(device, "disk" + ++serial);
      case 7 -> {
        assertThat(site.upkeep(guest.host).exitCode()).isZero();
        states.put(newest().id(), guest.state);
      }
      case 8, 9 -> backUp();
      case 10 -> failOver();
      default -> {
        int cells = guest.state.disks().get(device).size();
        guest.write(device, random.nextInt(cells), random.nextInt(3) == 0 ? 0 : 1 + ++serial % 250);
        guest.setVariables(++serial);
      }
    }
  }

  private List<StoredBackup> backups() {
    return guest.host.call(BackupOperations.LIST, new ListBackups(REPO, null, null)).backups();
  }

  private StoredBackup newest() {
    return Collections.max(backups(), Comparator.comparing(StoredBackup::time));
  }

  private void backUp() throws IOException {
    CreatedBackups result =
        guest.host.call(
            BackupOperations.CREATE,
            new CreateBackups(REPO, "vm:" + guest.name, true, false, "4,3h", null, false, null));
    assertThat(result.failed()).isEmpty();
    states.put(newest().id(), guest.state);
    drill(newest());
  }

  private Guest restore(Host host, String vm, String backup, String as) throws IOException {
    return Guest.restored(
        host,
        "main",
        host.call(
            RestoreOperations.RESTORE,
            RestoreVm.of(PLACE + "/" + vm)
                .snapshot(backup)
                .pool("main")
                .as(as)
                .libvirt(host.libvirt.uri())
                .build()));
  }

  private void drill(StoredBackup backup) throws IOException {
    log.add("drill of " + backup);
    Guest copy = restore(site.other(guest.host), backup.name(), backup.id(), "drill" + ++serial);
    assertThat(copy.state.withUuid(guest.state.uuid())).isEqualTo(states.get(backup.id()));
    copy.delete();
  }

  private void failOver() throws IOException {
    backUp();
    Guest former = guest;
    UUID id = former.id();
    former.host.call(ProtectionOperations.UNPROTECT, new UnprotectVm(former.name, false));
    former.delete();
    guest = restore(site.other(former.host), former.name, null, null);
    assertThat(guest.state).isEqualTo(former.state);
    assertThat(guest.id()).isEqualTo(id);
    backUp();
  }
}
