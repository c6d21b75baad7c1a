// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.text.PointInTime;
import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Times and durations on the command line.
class TimesTest {
  @TempDir Path folder;
  private Instant now = Instant.parse("2026-12-21T10:05:07.250Z");
  private Cli varve;
  private TestVm vm;

  @BeforeEach
  void start() throws IOException {
    varve = new Cli(folder.resolve("home"), Map.of(), () -> now);
    ok("pool create main " + folder.resolve("main"));
    ok("disk create main/root 1M");
    vm = new TestVm("times", Path.of(ok("disk path root").out().strip()));
    ok("vm add shop " + vm.address());
  }

  @AfterEach
  void end() throws IOException {
    vm.end();
  }

  private Cli.Result ok(String line, String... more) {
    return varve.ok(
        Stream.concat(Stream.of(line.split(" ")), Stream.of(more)).toArray(String[]::new));
  }

  private String printed(Duration fromNow) {
    return PointInTime.text(now.plus(fromNow), ZoneId.systemDefault(), ChronoUnit.MINUTES);
  }

  @Test
  void aBareMIsRefusedIfItDeletesAndOtherwiseWarns() {
    ok("vm snapshot shop@a");
    for (String line :
        List.of(
            "snapshot set root@a --expires",
            "snapshot find --older-than",
            "snapshot delete root --dry-run --older-than",
            "snapshot delete root@a --dry-run --grace",
            "pool set main --undelete-for",
            "schedule set main --keep 7d --every",
            "scrub main --every",
            "job wait --timeout")) {
      assertThat(varve.run((line + " 1m").split(" ")).err())
          .as(line)
          .containsOnlyOnce(
              line.matches(".*(find|--every|--timeout).*")
                  ? "warning: 1m means 1 minute"
                  : "is ambiguous");
      assertThat(varve.run((line + " 1min").split(" ")).err()).as(line).doesNotContain("means");
      assertThat(ok(line, "1mo").err()).as(line).doesNotContain("means");
    }
    assertThat(ok("snapshot find --json --older-than 1m").json().get("warnings")).hasSize(1);
    assertThat(ok("snapshot find --json --older-than 1h30m").json().has("warnings")).isFalse();
  }

  @Test
  void aRetentionKeepsItsStoredForm() {
    varve.refused(2, "schedule", "set", "main", "--keep", "1m");
    assertThat(ok("schedule set main --keep 30min").err()).contains("warning", "the last 30");
    assertThat(ok("schedule set main --keep 7d,12m").err()).doesNotContain("month");
    Cli.Result set = ok("schedule set main --json --at 2am --keep", "3 and 7d and 12mo");
    assertThat(set.json().findValue("keep").asString()).isEqualTo("3,7d,12mo");
    assertThat(set.json().findValue("at").asString()).isEqualTo("02:00");
    ok("schedule set main --at 02:00:00");
    varve.refused(2, "schedule", "set", "main", "--at", "02:00:30");
  }

  @Test
  void theResultingTimeIsPrinted() {
    String month = printed(Duration.ofDays(30));
    assertThat(ok("snapshot create root@a --expires 1mo").out()).contains("expires " + month);
    assertThat(ok("vm snapshot shop@b --expires 1mo").out()).contains("expires " + month);
    assertThat(ok("token create t --role viewer --expires 1mo").err()).contains(month);
    for (String line : List.of("snapshot find", "snapshot delete root --dry-run")) {
      assertThat(ok(line + " --older-than 3d").err()).contains(printed(Duration.ofDays(-3)));
    }
  }

  @Test
  void aListedTimeSelectsItsStateInAReplicaAndABackup() throws IOException {
    ok("pool create vault " + folder.resolve("vault"));
    Path password = Files.writeString(folder.resolve("password"), "secret");
    ok("repo add usb %s/usb --password-file %s".formatted(folder, password));
    for (int millis : List.of(300, 20_000, 90_000, 0)) {
      ok("vm snapshot shop@s" + millis);
      ok("backup create vm:shop usb --no-snapshot --keep all");
      now = now.plusMillis(millis);
    }
    ok("replica send vm:shop vault --no-snapshot");

    Cli other = new Cli(folder.resolve("other"), Map.of(), () -> now);
    other.ok("pool", "create", "fresh", folder + "/fresh");
    other.ok("repo", "add", "usb", folder + "/usb", "--password-file", password.toString());
    other.ok("pool", "rescan", folder + "/vault");
    for (Map.Entry<String, Integer> list :
        Map.of("backup list usb -H", 2, "vm show shop --timeline -H", 1).entrySet()) {
      List<String> rows = ok(list.getKey()).out().lines().toList();
      assertThat(rows).hasSize(4);
      for (String row : rows) {
        String[] cells = row.split("\t", -1);
        for (String source : List.of("repo::usb", "vault")) {
          Cli.Result plan =
              other.run(
                  "vm",
                  "restore",
                  source,
                  "--all",
                  "--pool",
                  "fresh",
                  "--dry-run",
                  "--json",
                  "--before",
                  cells[list.getValue()]);
          assertThat(plan.out())
              .as("%s in %s: %s", row, source, plan.err())
              .contains("\"snapshot\" : \"" + cells[0].replaceFirst(".*@", "") + "\"");
        }
      }
    }
  }
}
