// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Schedules of VMs that run, and of images on external storage.
class ScheduleVmTest {
  @TempDir Path folder;
  private Instant now = Instant.parse("2026-12-21T10:05:00Z");
  private Cli varve;
  private TestVm vm;

  @BeforeEach
  void start() throws IOException {
    varve = new Cli(folder.resolve("home"), Map.of(), () -> now);
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "main/root", "1M");
    varve.ok("disk", "create", "main/logs", "1M");
    varve.ok("disk", "create", "main/other", "1M");
    vm = new TestVm("scheduled", file("root"), file("logs"));
    varve.ok("vm", "add", "shop", vm.address());
  }

  @AfterEach
  void end() throws IOException {
    vm.end();
  }

  private Path file(String disk) {
    return Path.of(varve.ok("disk", "path", disk).out().strip());
  }

  private String found() {
    return varve
        .ok("snapshot", "find", "-H")
        .out()
        .lines()
        .map(line -> line.split("\t")[0])
        .toList()
        .toString();
  }

  private void hour() {
    varve.ok("upkeep");
    now = now.plus(Duration.ofHours(1));
  }

  @Test
  void allDisksOfAVmAreTakenAsOne() {
    varve.ok("schedule", "set", "vm:shop", "--keep", "2h", "--quiesce");
    for (int i = 0; i < 4; i++) {
      hour();
    }
    assertThat(found()).isEqualTo("[VM shop@auto-2026-12-21-1205, VM shop@auto-2026-12-21-1305]");
    assertThat(
            varve.ok("vm", "show", "shop", "--json").json().at("/snapshots/0/reached").asString())
        .isEqualTo("quiesced");
    assertThat(varve.ok("schedule", "list", "-H").out()).startsWith("VM shop\t2h\t1h\t2\t4\t");
  }

  @Test
  void aFreezeThatLapsesFailsTheScheduleAndKeepsTheSnapshot() {
    varve.ok("schedule", "set", "vm:shop", "--keep", "2h", "--quiesce");
    vm.lapseFreezes();
    Cli.Result upkeep = varve.run("upkeep");
    assertThat(upkeep.code()).isEqualTo(1);
    assertThat(upkeep.out()).contains("only crash-consistent");
    assertThat(found()).isEqualTo("[VM shop@auto-2026-12-21-1005]");
    varve.ok("vm", "snapshot", "shop@auto-2026-12-21-1005-quiesced", "--quiesce");
  }

  @Test
  void twoHostsGetComputeSnapshotsOnlyOnRequest() {
    varve.ok("pool", "add-host", "main", "one");
    varve.ok("pool", "add-host", "main", "two");
    varve.ok("schedule", "set", "vm:shop", "--keep", "2h");
    assertThat(varve.run("upkeep").out()).contains("witness");
    assertThat(found()).isEqualTo("[]");
    assertThat(varve.ok("vm", "snapshot", "shop@a").out()).contains("compute snapshot");
  }

  @Test
  void anExpiredSnapshotStaysOnAllDisksWhileOneHoldsIt() {
    varve.ok("vm", "snapshot", "shop@u", "--expires", "30min");
    varve.ok("snapshot", "hold", "root@u");
    hour();
    hour();
    varve.ok("snapshot", "show", "logs@u");
    varve.ok("snapshot", "release", "root@u");
    hour();
    assertThat(found()).isEqualTo("[]");
  }

  @Test
  void theFreezeTimeoutReachesTheVm() {
    varve.ok("vm", "snapshot", "shop@one", "--quiesce");
    assertThat(vm.lastOrder().freezeTimeoutOrDefault()).hasSeconds(60);
    varve.ok("vm", "snapshot", "shop@two", "--quiesce", "--freeze-timeout", "5s");
    assertThat(vm.lastOrder().freezeTimeout()).hasSeconds(5);
    assertThat(
            varve.run("vm", "snapshot", "shop@x", "--no-quiesce", "--freeze-timeout", "5s").err())
        .contains("requires --quiesce");
    assertThat(varve.run("vm", "snapshot", "shop@x", "--quiesce", "--freeze-timeout", "2h").err())
        .contains("1s to 1h");

    varve.ok("schedule", "set", "vm:shop", "--keep", "2h", "--quiesce", "--freeze-timeout", "3min");
    varve.ok("schedule", "set", "vm:shop", "--keep", "3h");
    hour();
    assertThat(vm.lastOrder().freezeTimeout()).hasMinutes(3);
  }

  @Test
  void aDiskAndItsVmOfOneNameAreOneThing() throws IOException {
    TestVm other = new TestVm("other", file("other"));
    try {
      varve.ok("vm", "add", "other", other.address());
      varve.ok("schedule", "set", "other", "--keep", "2h");
      assertThat(varve.ok("schedule", "list", "-H").out()).startsWith("disk main/other\t");
      // A VM with further disks is another thing.
      varve.ok("vm", "remove", "shop");
      varve.ok("vm", "add", "root", vm.address());
      assertThat(varve.run("schedule", "set", "root", "--keep", "2h").err()).contains("vm:root");
    } finally {
      other.end();
    }
  }

  @Test
  void aPoolsScheduleTakesTheDisksOfAVmTogether() {
    varve.ok("schedule", "set", "main", "--keep", "2h");
    hour();
    assertThat(found())
        .contains("VM shop@auto-2026-12-21-1005", "main/other@auto-2026-12-21-1005")
        .doesNotContain("main/root");
  }

  private long count(String disk) {
    return varve
        .ok("snapshot", "list", "-H", disk)
        .out()
        .lines()
        .filter(line -> line.split("\t")[1].startsWith("auto-"))
        .count();
  }

  /// Three snapshots that the VM's schedule keeps and the pool's would not.
  private void threeHoursOfHistory() {
    varve.ok("schedule", "set", "main", "--keep", "1h", "--stop-at", "100");
    varve.ok("schedule", "set", "vm:shop", "--keep", "30h", "--stop-at", "100");
    for (int i = 0; i < 3; i++) {
      hour();
    }
  }

  @Test
  void excludingOneDiskKeepsTheScheduleOfTheVm() {
    threeHoursOfHistory();
    varve.ok("schedule", "set", "main/logs", "--keep", "none");
    hour();
    assertThat(count("root")).isEqualTo(4);
    assertThat(count("logs")).isEqualTo(3);
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 64})
  void aDamagedVmRecordStopsOnlyThatVmAndLosesNoHistory(int zeros) throws IOException {
    threeHoursOfHistory();
    Files.write(folder.resolve("home/vms/shop"), new byte[zeros]);
    varve.ok("disk", "write", "other", "0", "--pattern", "1", "--length", "4K");

    Cli.Result upkeep = varve.run("upkeep", "--json");

    assertThat(upkeep.code()).isEqualTo(1);
    assertThat(upkeep.json().at("/ok").asBoolean()).isFalse();
    assertThat(upkeep.json().at("/events/0/cure").asString()).contains("varve vm add shop");
    assertThat(found()).contains("main/other@auto-2026-12-21-1305");
    vm.end();
    varve.ok("vm", "remove", "shop");
    assertThat(varve.ok("upkeep").out()).contains("VM shop", "suspended");
    varve.ok("schedule", "remove", "vm:shop");
    hour();
    assertThat(found())
        .contains("main/root@auto-2026-12-21-1005", "main/logs@auto-2026-12-21-1105");
  }

  @Test
  void aDamagedVmRecordCanBeAddedAgain() throws IOException {
    threeHoursOfHistory();
    Files.write(folder.resolve("home/vms/shop"), new byte[] {-1});
    assertThat(varve.ok("vm", "list").out()).contains("shop");
    varve.ok("vm", "add", "shop", vm.address());
    hour();
    assertThat(count("root")).isEqualTo(4);
  }

  @Test
  void anUnreadableVmScheduleStopsNoPool() throws IOException {
    threeHoursOfHistory();
    Files.writeString(
        folder.resolve("home/vms/shop"), "schedule=junk\n", StandardOpenOption.APPEND);
    varve.ok("disk", "write", "other", "0", "--pattern", "1", "--length", "4K");

    Cli.Result upkeep = varve.run("upkeep");

    assertThat(upkeep.code()).isEqualTo(1);
    assertThat(upkeep.out())
        .contains("! VM shop: its schedule cannot be read", "main/other: took", "1 job");
    assertThat(count("root")).as("the pool's rule would keep one").isEqualTo(3);
  }

  @Test
  void aVmInTwoPoolsIsTakenWholeByTheUpkeepOfOne() throws IOException {
    varve.ok("pool", "create", "fast", folder.resolve("fast").toString());
    varve.ok("disk", "create", "fast/wal", "1M");
    TestVm two = new TestVm("two", file("other"), file("wal"));
    try {
      varve.ok("vm", "add", "db", two.address());
      varve.ok("schedule", "set", "fast", "--keep", "1h", "--quiesce", "--stop-at", "100");
      hour();
      assertThat(count("other")).as("its pool has no schedule").isZero();
      varve.ok("schedule", "set", "vm:db", "--keep", "30h", "--stop-at", "100");
      for (int i = 0; i < 2; i++) {
        varve.ok("upkeep", "fast");
        now = now.plus(Duration.ofHours(1));
      }
      assertThat(count("other")).isEqualTo(2);
      assertThat(count("wal")).isEqualTo(3);
    } finally {
      two.end();
    }
  }

  @Test
  void imagesOnExternalStorageHaveSchedulesToo() throws IOException {
    Files.createDirectories(folder.resolve("san"));
    varve.ok("pool", "create", "san", folder.resolve("san").toString(), "--kind", "external");
    varve.ok("disk", "create", "san/db", "1M");
    varve.ok("schedule", "set", "san", "--keep", "2h");
    for (int i = 0; i < 4; i++) {
      varve.ok("disk", "write", "db", "0", "--pattern", "" + i, "--length", "64K");
      hour();
    }
    assertThat(found()).isEqualTo("[san/db@auto-2026-12-21-1205, san/db@auto-2026-12-21-1305]");
    assertThat(folder.resolve("san")).isDirectoryNotContaining("glob:**upkeep*");
  }
}
