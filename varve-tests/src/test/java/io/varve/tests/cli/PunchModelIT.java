// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.testkit.Effort;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;

/// Random writes, snapshots and deletes under a libvirt VM. The file system fills up, and Varve and
/// QEMU are killed while holes are punched. No retained state may change.
@Tag("libvirt")
class PunchModelIT {
  private static final int BLOCK = 4096;
  private static final int BLOCKS = 1024;
  private static final List<String> STEPS =
      List.of("merge/look", "merge/flush", "merge/punch", "merge/discarded");

  private enum Fault {
    NONE,
    FULL,
    KILL_VARVE,
    KILL_QEMU,
    KILL_BOTH
  }

  private final byte[] disk = new byte[BLOCK * BLOCKS];
  private final Map<String, byte[]> snapshots = new LinkedHashMap<>();
  private final List<String> history = new ArrayList<>();
  private RefreshBed bed;
  private RandomGenerator random;
  private int punches;

  @SeededTest(1)
  void noRetainedStateChanges(RandomGenerator seeded) throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.startWithoutHook();
        RefreshBed opened = new RefreshBed(daemon)) {
      bed = opened;
      random = seeded;
      bed.ok("disk resize web 4M --shrink --yes");
      bed.start("web");
      int rounds = Effort.scale(Fault.values().length);
      for (int round = 0; round < rounds; round++) {
        while (snapshots.size() < 3) {
          snapshot();
        }
        write();
        delete(Fault.values()[round % Fault.values().length]);
        verify();
        if (random.nextInt(4) == 0) {
          String command = random.nextBoolean() ? "upkeep" : "pool collect own";
          history.add(command);
          bed.ok(command);
        }
      }
      assertThat(punches).isPositive();
      bed.ok("scrub own");
      bed.host.virsh("destroy", "web");
      bed.ok("upkeep");
      verify();
      assertThat(bed.layerFiles()).as("%s", history).hasSize(snapshots.size() + 1);
      bed.ok("scrub own");
      bed.ok("doctor own --fix");
    }
  }

  /// Overlapping ranges that are not aligned to clusters.
  private void write() throws IOException {
    for (int i = 0; i < 2; i++) {
      int at = random.nextInt(BLOCKS / 2) * BLOCK;
      int length = random.nextInt(1, BLOCKS / 2) * BLOCK;
      int pattern = random.nextInt(5) == 0 ? 0 : random.nextInt(1, 256);
      history.add("write %d at %d+%d".formatted(pattern, at, length));
      bed.io("web", "write %s %d %d".formatted(pattern == 0 ? "-z" : "-P " + pattern, at, length));
      Arrays.fill(disk, at, at + length, (byte) pattern);
    }
    bed.io("web", "flush");
  }

  private void snapshot() throws IOException {
    write();
    String name = "s" + history.size();
    history.add("snapshot " + name);
    bed.ok("vm snapshot web@" + name);
    snapshots.put(name, disk.clone());
  }

  private void delete(Fault fault) throws IOException {
    String name = List.copyOf(snapshots.keySet()).get(random.nextInt(snapshots.size()));
    String at = STEPS.get(random.nextInt(STEPS.size()));
    history.add("delete %s with %s at %s".formatted(name, fault, at));
    snapshots.remove(name);
    Path filler = fault == Fault.FULL ? bed.store.fill() : null;
    bed.run(
        varve -> deleteAndRun(varve, name),
        step -> {
          punches += step.equals("merge/discarded") ? 1 : 0;
          if (step.equals(at)
              && (fault == Fault.KILL_QEMU || fault == Fault.KILL_BOTH)
              && bed.state("web").equals("running")) {
            bed.killQemu("web");
          }
          return step.equals(at) && (fault == Fault.KILL_VARVE || fault == Fault.KILL_BOTH);
        });
    if (filler != null) {
      Files.delete(filler);
    }
    if (!bed.state("web").equals("running")) {
      bed.host.virsh("start", "web");
    }
  }

  private static void deleteAndRun(Varve varve, String name) {
    varve.snapshots().delete(DiskAddress.disk("own", "web").at(name));
    varve.jobs().runAll("own");
  }

  private void verify() throws IOException {
    assertContent(bed.file("web"), disk);
    for (Map.Entry<String, byte[]> each : snapshots.entrySet()) {
      assertContent(bed.file("web@" + each.getKey()), each.getValue());
    }
    for (Path file : bed.layerFiles()) {
      // A kill may leak clusters, which is exit status 3.
      assertThat(QemuTools.require().img("check", "-U", file.toString()).exit())
          .as("%s", history)
          .isIn(0, 3);
    }
  }

  private void assertContent(Path file, byte[] expected) throws IOException {
    Path raw = bed.host.folder.resolve("read.raw");
    QemuTools.require().img("convert", "-U", "-O", "raw", file.toString(), raw.toString()).ok();
    assertThat(Arrays.mismatch(Files.readAllBytes(raw), expected)).as("%s", history).isEqualTo(-1);
  }
}
