// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A guest writes to two disks through hourly runs of `upkeep`, with replication, a running clone
/// and incremental backups, and is never restarted. `-Dvarve.iterations=N` runs N hours with the
/// retention of the guide.
@Tag("libvirt")
class UptimeIT {
  private static final int HOURS = Integer.getInteger("varve.iterations", 32);
  private static final boolean LONG = HOURS > 100;
  private static final int MOST_KEPT = LONG ? 35 : 5;

  /// Merged layers before a refresh is due, the active layer, and snapshots outside the schedule.
  private static final int OTHER_LAYERS = 24 + 1 + 3;

  private final AtomicReference<Duration> ahead = new AtomicReference<>(Duration.ZERO);

  /// The guest's last write in each snapshot, when it was first read.
  private final Map<String, Long> states = new HashMap<>();

  private LibvirtDaemon daemon;
  private RefreshBed bed;
  private int backups;

  @Test
  void everythingStaysBoundedAndEveryStateIsRight() throws IOException {
    try (LibvirtDaemon started = LibvirtDaemon.startWithoutHook();
        RefreshBed opened = new RefreshBed(started)) {
      daemon = started;
      bed = opened;
      setUp();
      Cli timer =
          new Cli(bed.host.folder.resolve("home"), Map.of(), () -> Instant.now().plus(ahead.get()));
      Path qemu =
          Path.of(
              "/proc",
              Files.readString(daemon.images().resolveSibling("run/libvirt/qemu/run/web.pid"))
                  .strip());
      long memory = residentMib(qemu);
      long layers = 0;
      int refreshes = 0;
      for (int hour = 1; hour <= HOURS; hour++) {
        ahead.set(Duration.ofHours(hour));
        assertThat(timer.ok("upkeep").err()).doesNotContain("keeps deleted layers");
        long before = layers;
        layers = bed.liveLayers("web");
        refreshes += layers < before ? 1 : 0;
        assertThat(layers).isLessThanOrEqualTo(2L * (MOST_KEPT + OTHER_LAYERS));
        assertThat(bed.usedMib()).isLessThan(2L * 4 * (MOST_KEPT + 4) + 30);
        assertThat(residentMib(qemu)).isLessThan(memory + 200);
        if (hour % (LONG ? 100 : 16) == 0 || hour == HOURS) {
          checkStates();
          backUp();
          System.out.printf(
              "hour %d: %d refreshes, %d layers, %d MiB used, QEMU %d MiB%n",
              hour, refreshes, layers, bed.usedMib(), residentMib(qemu));
        }
      }
      assertThat(refreshes).isPositive();
      daemon.console("web").awaitProgress();
      bed.assertVmReads("copy", 5);
      bed.host.virsh("destroy web; destroy copy");
      GuestNumbers.requireWhole(bed.host.folder, bed.file("own/web"), bed.file("own/log"));
    }
  }

  private void setUp() throws IOException {
    bed.ok("disk resize own/web 4M --shrink --yes");
    bed.ok("disk create own/log 4M");
    for (Path file : bed.layerFiles()) {
      LibvirtDaemon.give(file);
    }
    daemon.defineGuest("web", "ring=1024 nap=100000 life=20000", bed.file("web"), bed.file("log"));
    bed.host.add("web");
    bed.host.virsh("start", "web");
    daemon.console("web").awaitProgress();
    bed.ok("vm snapshot web@template");
    bed.ok("clone fast web@template copy");
    bed.start("copy");
    bed.write("copy", 5, 0, 1);
    bed.ok("vm delete web@template --yes");
    String keep = LONG ? "24h,7d,4w" : "3h,2d";
    bed.ok("schedule set vm:web --keep " + keep);
    bed.ok("replica send vm:web p --follow");
    bed.ok("schedule set p --keep " + keep);
    backUp();
  }

  private static long residentMib(Path process) throws IOException {
    return Long.parseLong(Files.readString(process.resolve("statm")).split(" ")[1]) / 256;
  }

  /// Each snapshot is complete, atomic across the disks, unchanged, and equal to its replica.
  private void checkStates() throws IOException {
    for (String pool : List.of("own", "p")) {
      List<String> names =
          Pattern.compile("auto-[-0-9]+")
              .matcher(bed.ok("snapshot list -H " + pool + "/web").out())
              .results()
              .map(MatchResult::group)
              .distinct()
              .toList();
      assertThat(names).hasSizeBetween(3, MOST_KEPT + 1);
      for (String name : names) {
        long last =
            GuestNumbers.requireWhole(
                bed.host.folder, bed.file(pool + "/web@" + name), bed.file(pool + "/log@" + name));
        assertThat(last).as(name).isPositive().isEqualTo(states.computeIfAbsent(name, _ -> last));
      }
    }
  }

  /// QEMU copies the blocks that changed since the last checkpoint. On top of the earlier backups
  /// they must give a complete state.
  private void backUp() throws IOException {
    Path target = bed.host.folder.resolve("backup" + backups);
    String since = backups == 0 ? "" : "<incremental>c%d</incremental>".formatted(backups - 1);
    Path backup =
        Files.writeString(
            bed.host.folder.resolve("backup.xml"),
            """
            <domainbackup>%s<disks>
              <disk name='vda' type='file'><target file='%s'/><driver type='qcow2'/></disk>
            </disks></domainbackup>
            """
                .formatted(since, target));
    Path checkpoint =
        Files.writeString(
            bed.host.folder.resolve("checkpoint.xml"),
            "<domaincheckpoint><name>c%d</name></domaincheckpoint>".formatted(backups));
    bed.host.virsh("backup-begin", "web", backup.toString(), checkpoint.toString());
    while (bed.host.virsh("domjobinfo", "web").contains("Backup")) {
      daemon.console("web").awaitProgress();
    }
    if (backups > 0) {
      QemuTools.require()
          .img("rebase", "-u", "-F", "qcow2", "-b", "backup" + (backups - 1), target.toString())
          .ok();
    }
    long newest = states.values().stream().reduce(1L, Math::max);
    assertThat(GuestNumbers.requireWhole(bed.host.folder, target)).isGreaterThanOrEqualTo(newest);
    backups++;
  }
}
