// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.hook.HookEvent;
import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.protection.ShowPolicy;
import io.varve.api.protection.Status;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.testkit.Restic;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Two small file systems alternate weekly at one mount point, under daily backups of a disk that
/// writes several times their size. Nothing but upkeep runs.
@Tag("slow")
class DriveRotationTest {
  private static final int MIB = 1 << 20;
  private static final int DISK = 4 * MIB;
  private static final int DRIVE = 32 * MIB;
  private static final Duration DAY = Duration.ofDays(1);
  private static final List<String> NAMES = List.of("a", "b");

  @TempDir Path folder;
  private final Random random = new Random(85);
  private final List<ScratchFileSystem> drives = new ArrayList<>();

  /// The disk's content when each drive was last updated.
  private final Map<Integer, byte[]> copied = new HashMap<>();

  private final byte[] content = new byte[DISK];
  private final AtomicBoolean mounted = new AtomicBoolean();
  private DriveBed bed;
  private Guest shop;
  private Path location;
  private int removals;

  @BeforeEach
  void open() throws IOException {
    for (String name : NAMES) {
      drives.add(ScratchFileSystem.tmpfs(folder.resolve(name), DRIVE));
    }
    bed = new DriveBed(folder);
    location = bed.mountPoint.resolve("vms");
    shop = Guest.create(bed.host, "main", "shop", "shop", List.of("root"));
    bed.host.varve.disks().resize(shop.address("vda"), DISK, false);
  }

  @AfterEach
  void close() throws IOException {
    unmount();
    if (bed != null) {
      bed.close();
    }
    for (ScratchFileSystem drive : drives) {
      drive.close();
    }
  }

  private void mount(int drive) throws IOException {
    unmount();
    assertThat(bed.mountPoint).isEmptyDirectory();
    ToolRun.of(List.of("mount", "--bind", drives.get(drive).root() + "", bed.mountPoint + "")).ok();
    mounted.set(true);
  }

  private void unmount() {
    try {
      if (mounted.getAndSet(false)) {
        ToolRun.of(List.of("umount", "--lazy", bed.mountPoint.toString())).ok();
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private long free(int drive) {
    return drives.get(drive).root().toFile().getUsableSpace();
  }

  private void write(int offset, int length) throws IOException {
    byte[] data = new byte[length];
    random.nextBytes(data);
    System.arraycopy(data, 0, content, offset, length);
    try (Chain chain = shop.domain.open("vda", ChainOptions.readWrite(OpenGate.anyPlainFile()))) {
      chain.write(GuestOffset.of(offset), ByteBuffer.wrap(data));
      chain.flush();
    }
  }

  private void upkeepIsClean(String when) {
    UpkeepReport report = bed.upkeep();
    assertThat(report.exitCode()).as("%s: %s", when, report).isZero();
    assertThat(report.findings()).as(when).noneMatch(AttentionItem::urgent);
  }

  private void statusIsGreen(String when) {
    Status status = bed.status();
    assertThat(status.ok()).as("%s: %s", when, status.attention()).isTrue();
  }

  /// Removes the drive as soon as an upkeep has written a part of its data.
  private void removeDuringWrite(int drive, String when) throws IOException {
    long before = free(drive);
    bed.onClock =
        () -> {
          if (free(drive) < before - MIB / 2) {
            unmount();
          }
        };
    upkeepIsClean(when + ", removed during a write");
    bed.onClock = () -> {};
    removals += mounted.get() ? 0 : 1;
    mount(drive);
    statusIsGreen(when + ", connected again");
    bed.pass(Duration.ofMinutes(15));
  }

  @Test
  void repositoriesTakeTurnsForAQuarter() throws IOException {
    rotate("repo::", 13);
  }

  @Test
  void poolsTakeTurns() throws IOException {
    rotate("", 3);
  }

  /// @param kind the prefix of the destinations
  private void rotate(String kind, int weeks) throws IOException {
    // Skips the test without restic.
    new Restic(location.toString()).run("version").ok();
    write(0, DISK);
    for (int drive : List.of(1, 0)) {
      mount(drive);
      bed.add(kind + NAMES.get(drive), location, true);
    }
    bed.protect(
        ProtectVm.of("shop")
            .keep("3d")
            .destKeep("3d")
            .to(NAMES.stream().map(name -> kind + name).toList())
            .away(List.of("14d")));

    int drive = 0;
    for (int day = 1; day < 7 * weeks; day++) {
      String when = "day " + day;
      write(random.nextInt(DISK / MIB) * MIB, MIB);
      if (day % 7 == 0) {
        drive = 1 - drive;
        mount(drive);
        statusIsGreen(when + ", after the swap");
      }
      bed.pass(DAY);
      if (day % 11 == 3) {
        removeDuringWrite(drive, when);
      }
      upkeepIsClean(when);
      if (day % 7 == 6) {
        statusIsGreen(when + ", before the swap");
      }
      assertThat(free(drive)).as(when).isGreaterThan(DRIVE / 16);
      copied.put(drive, content.clone());
    }
    assertThat(removals).isGreaterThanOrEqualTo(weeks / 2);
    assertThat(bed.log(HookEvent.FAILURE)).isEmptyFile();

    // The other drive has been away for a week already.
    for (int day = 0; day < 6; day++) {
      bed.pass(DAY);
      upkeepIsClean("away for " + (8 + day) + " days");
    }
    bed.pass(DAY.multipliedBy(2));
    bed.upkeep();
    assertThat(bed.host.problems())
        .singleElement()
        .matches(item -> item.code() == FindingCode.DESTINATION_AWAY)
        .extracting(AttentionItem::subject)
        .isEqualTo(kind + NAMES.get(1 - drive));

    for (int each = 0; each < NAMES.size(); each++) {
      mount(each);
      assertThat(restoredOnNewHost(kind, NAMES.get(each))).isEqualTo(copied.get(each));
      if (!kind.isEmpty()) {
        new Restic(location.toString()).run("check", "--read-data").ok();
      }
    }
  }

  private byte[] restoredOnNewHost(String kind, String name) throws IOException {
    Host spare = bed.newHost("spare-" + name);
    if (kind.isEmpty()) {
      spare.varve.pools().rescan(location);
    } else {
      spare.call(
          BackupOperations.ADD_REPOSITORY,
          AddRepository.of(name, location.toString()).password(Restic.PASSWORD).build());
    }
    RestoredHost host =
        bed.host.withHiddenPool(() ->
            DriveBed.call(
                spare,
                RestoreOperations.RESTORE_HOST,
                Map.of(
                    "source",
                    kind + name,
                    "pool",
                    "main",
                    "libvirt",
                    spare.libvirt.uri(),
                    "takeOver",
                    true)));
    RestoredVm vm = host.vms().getFirst().restored();
    assertThat(vm).as("%s", host).isNotNull();
    assertThat(spare.call(ProtectionOperations.SHOW_POLICY, new ShowPolicy("shop")).settings())
        .as("%s", host)
        .contains(new PolicySetting(ProtectionSetting.AWAY, List.of("14d"), SettingOrigin.VM));
    byte[] restored = new byte[DISK];
    try (Chain chain =
        SimulatedLibvirt.at(vm.address())
            .open("vda", ChainOptions.readOnly(OpenGate.anyPlainFile()))) {
      chain.read(GuestOffset.of(0), ByteBuffer.wrap(restored));
    }
    return restored;
  }
}
