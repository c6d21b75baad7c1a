// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ScratchFileSystem;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A week passes on a host with a schedule and a copy that follows, and then its disk fills up. All
/// that a person types is typed; the clock is the test's.
@Tag("slow")
class WeekIT {
  private static final long MIB = 1 << 20;

  /// A Monday.
  private Instant now = Instant.parse("2026-12-21T00:05:00Z");

  private Cli varve;

  private List<String> snapshots(String disk) {
    return varve
        .ok("snapshot", "find", "-H", disk)
        .out()
        .lines()
        .map(line -> line.split("\t")[0])
        .toList();
  }

  private Cli.Result upkeep() {
    Cli.Result result = varve.run("upkeep");
    assertThat(result.code()).as(result.out() + result.err()).isNotEqualTo(1);
    return result;
  }

  @Test
  void aWeekPasses(@TempDir Path folder) throws Exception {
    try (ScratchFileSystem store = ScratchFileSystem.tmpfs(folder, 256 * MIB)) {
      varve = new Cli(store.root().resolve("home"), Map.of(), () -> now);
      varve.ok("pool", "create", "main", store.root().resolve("main").toString());
      varve.ok("pool", "create", "usb", store.root().resolve("usb").toString());
      varve.ok("disk", "create", "main/web", "64M");
      varve.ok("disk", "create", "main/idle", "64M");
      varve.ok("schedule", "set", "main", "--keep", "6h,3d,1w");
      varve.ok("schedule", "set", "usb", "--keep", "7d");
      varve.ok("replica", "send", "main", "usb", "--follow");
      varve.ok("snapshot", "create", "main/web@upgrade", "--expires", "3d");
      for (int hours = 0; hours < 7 * 24; hours += 3) {
        String at = (hours * 64 % 4096) + "K";
        varve.ok("disk", "write", "main/web", at, "--pattern", "" + hours, "--length", "64K");
        assertThat(upkeep().code()).isZero();
        now = now.plus(Duration.ofHours(3));
      }
      // The newest of six hours, of three days, and of a week; what both sides have is one of them.
      assertThat(snapshots("main/web"))
          .containsExactly(
              "main/web@auto-2026-12-25-2105",
              "main/web@auto-2026-12-26-2105",
              "main/web@auto-2026-12-27-0605",
              "main/web@auto-2026-12-27-0905",
              "main/web@auto-2026-12-27-1205",
              "main/web@auto-2026-12-27-1505",
              "main/web@auto-2026-12-27-1805",
              "main/web@auto-2026-12-27-2105");
      assertThat(snapshots("main/idle")).as("nothing was written to it").hasSizeLessThan(3);
      // Seven days, the manual snapshot, and that of the first transfer, which counts separately.
      varve.ok("upkeep", "usb");
      assertThat(snapshots("usb/web"))
          .hasSize(9)
          .contains("usb/web@upgrade", "usb/web@copy-2026-12-21-000500");
      assertThat(varve.ok("disk", "read", "usb/web", "0", "64M").bytes())
          .isEqualTo(varve.ok("disk", "read", "main/web", "0", "64M").bytes());
      // The next snapshot is overdue by now, which is no problem of the files.
      assertThat(varve.ok("doctor").out()).contains("layers checked").doesNotContain("wrong");
      fill(store);
    }
  }

  private void fill(ScratchFileSystem store) throws Exception {
    List<String> before = snapshots("main/web");
    Path rest = store.fill();
    varve.run("disk", "write", "main/web", "0", "--pattern", "9", "--length", "64K");
    Cli.Result full = upkeep();
    assertThat(full.code()).as(full.out()).isEqualTo(3);
    assertThat(full.out()).contains("! main/web: no snapshot: pool main is 100% full");
    assertThat(varve.ok("schedule", "list").out()).contains("no snapshots are taken");
    assertThat(snapshots("main/web")).isEqualTo(before);
    Files.delete(rest);
    varve.ok("disk", "write", "main/web", "0", "--pattern", "9", "--length", "64K");
    assertThat(upkeep().code()).isZero();
    assertThat(snapshots("main/web")).contains("main/web@auto-2026-12-28-0005");
  }
}
