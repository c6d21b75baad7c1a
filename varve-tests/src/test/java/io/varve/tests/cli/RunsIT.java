// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Role;
import io.varve.api.run.ListNights;
import io.varve.api.run.ListRuns;
import io.varve.api.run.NameRun;
import io.varve.api.run.NightState;
import io.varve.api.run.Nights;
import io.varve.api.run.Run;
import io.varve.api.run.RunOperations;
import io.varve.api.run.RunState;
import io.varve.api.run.RunVm;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.ops.auth.Caller;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.Await;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The runs of disks without VMs, as commands, the audit log, the metrics and tokens see them.
class RunsIT {
  @TempDir Path folder;
  private volatile Instant now =
      LocalDate.now(ZoneId.systemDefault())
          .atTime(12, 0)
          .atZone(ZoneId.systemDefault())
          .toInstant();
  private Cli cli;

  private Cli.Result run(String command) {
    return cli.run(command.split(" "));
  }

  private String ok(String command) {
    return cli.ok(command.split(" ")).out();
  }

  private int upkeepIn(int minutes) {
    now = now.plus(Duration.ofMinutes(minutes));
    return run("upkeep").code();
  }

  private void change(String disk) {
    ok(
        "disk write %s 0 --pattern 0x%02x --length 1M"
            .formatted(disk, 1 + now.getEpochSecond() / 60 % 251));
  }

  @BeforeEach
  void protect() throws IOException {
    cli = new Cli(folder.resolve("home"), Map.of(), () -> now);
    Path password = Files.writeString(folder.resolve("password"), "secret");
    for (String name : List.of("main", "other")) {
      ok("pool create %s %s".formatted(name, folder.resolve(name)));
      ok(
          "repo add %s %s --password-file %s"
              .formatted(name, folder.resolve("repo-" + name), password));
      ok("disk create %s/web 64M".formatted(name));
      ok("schedule set %s/web --keep 7d --stop-at 100".formatted(name));
      ok("backup create disk:%s/web %<s --follow".formatted(name));
    }
    upkeepIn(1);
  }

  private Run last() {
    return ApiJson.read(ok("runs last --json"), Run.class);
  }

  private <Q extends Record, R> R call(Caller caller, Operation<Q, R> operation, Q request)
      throws IOException {
    Path home = folder.resolve("home");
    try (Varve engine = Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)))) {
      return new Dispatcher(new Dispatcher.Environment(() -> engine, home, () -> now, Map.of()))
          .client(caller)
          .call(operation, request, Observer.NONE)
          .result();
    }
  }

  private List<NightState> nights(String vm) throws IOException {
    return call(Caller.trusted("ann", Channel.COMMAND), RunOperations.NIGHTS, new ListNights(null))
        .vms()
        .stream()
        .filter(row -> row.name().equals(vm))
        .flatMap(row -> row.nights().stream())
        .map(Nights.Night::state)
        .toList();
  }

  @Test
  void anIdleUpkeepAddsNothing() {
    String before = ok("audit --json") + ok("runs --json");
    assertThat(upkeepIn(15)).isZero();
    assertThat(ok("audit --json") + ok("runs --json")).isEqualTo(before);
  }

  @Test
  void aFailedNightHasOneOutcome() throws IOException {
    List.of("main/web", "other/web").forEach(this::change);
    Path away = Files.move(folder.resolve("repo-other"), folder.resolve("unplugged"));
    assertThat(upkeepIn(24 * 60)).isEqualTo(1);

    assertThat(ok("audit --limit 1")).contains("keepUp", "failed");
    assertThat(ok("audit")).contains("backup to repo::main").doesNotContain("replication");
    assertThat(ok("metrics"))
        .contains(
            "varve_vm_run_failed{vm=\"other/web\"} 1", "varve_vm_run_failed{vm=\"main/web\"} 0");
    assertThat(ok("runs")).contains("1 failed (other/web), 1 backed up");
    Run run = last();
    assertThat(run.state()).isEqualTo(RunState.FAILED);
    assertThat(run.vms().getFirst().readBytes()).isEqualTo(1 << 20);
    assertThat(run.vms().getFirst().storedBytes()).isBetween(1L, 64L << 10);
    assertThat(ok("runs " + run.id().substring(0, 8)))
        .contains("! other/web: not backed up to repo::other");
    assertThat(nights("other/web")).endsWith(NightState.FAILED);
    assertThat(nights("main/web")).endsWith(NightState.BACKED_UP);
    long lines = ok("runs").lines().count();
    upkeepIn(15);
    upkeepIn(15);
    assertThat(ok("runs")).hasLineCount(Math.toIntExact(lines + 1));

    Caller tenant = new Caller("bot", Role.OPERATOR, Set.of("main"), Channel.NETWORK);
    Run visible = call(tenant, RunOperations.SHOW, new NameRun(run.id()));
    assertThat(visible.state()).isEqualTo(RunState.SUCCEEDED);
    assertThat(
            List.of(
                    visible,
                    call(tenant, RunOperations.LIST, new ListRuns(null, null)),
                    call(tenant, RunOperations.NIGHTS, new ListNights(null)))
                .toString())
        .contains("main/web")
        .doesNotContain("other");
    assertThatThrownBy(() -> call(tenant, RunOperations.CANCEL, new NameRun(run.id())))
        .hasMessageContaining("another user");

    Files.move(away, folder.resolve("repo-other"));
    assertThat(upkeepIn(15)).isZero();
    assertThat(nights("other/web")).endsWith(NightState.WARNINGS);
    assertThat(ok("metrics")).contains("varve_vm_run_failed{vm=\"other/web\"} 0");
  }

  @Test
  void theAuditLogFollowsTheExitCode() throws IOException {
    change("main/web");
    ok("backup create disk:main/web main --no-snapshot");
    assertThat(ok("audit --limit 1")).contains("succeeded with warnings");
    ok("backup create disk:main/web main");
    assertThat(ok("audit --limit 1")).endsWith("succeeded\n");
    FindingBed.shell("rm -rf %s/repo-main/data/*".formatted(folder));
    assertThat(run("backup check main").code()).isEqualTo(1);
    assertThat(ok("audit --limit 1")).contains("checkBackups", "failed");
  }

  @Test
  void aCatalogThatCannotBeOpenedReachesTheHooks() throws IOException {
    cli.ok("hook", "set", "log", "--on", "failure", "--match", "*", "--command", "cat >>log");
    Files.delete(folder.resolve("home/catalog.db"));
    Files.createDirectory(folder.resolve("home/catalog.db"));
    assertThat(upkeepIn(15)).isEqualTo(1);
    assertThat(folder.resolve("home/log")).content().contains("catalog.db");
    assertThat(last().state()).isEqualTo(RunState.FAILED);
  }

  /// Returns a process whose backup is uploading, and would take minutes.
  private Process startSlowBackup() throws IOException {
    FindingBed.shell("head -c 48M /dev/urandom >" + folder.resolve("data"));
    ok("disk import --format raw main/big " + folder.resolve("data"));
    List<String> command = new ArrayList<>(KillCliIT.program());
    command.addAll(
        List.of(
            "backup",
            "create",
            "disk:main/big",
            "main",
            "--rate",
            "128K",
            "--home",
            folder + "/home"));
    Process process =
        new ProcessBuilder(command)
            .redirectErrorStream(true)
            .redirectOutput(folder.resolve("output").toFile())
            .start();
    Await.until(
        "progress",
        () -> {
          assertThat(process.isAlive()).as(Files.readString(folder.resolve("output"))).isTrue();
          return last().vms().stream().anyMatch(vm -> vm.progress() != null);
        });
    assertThat(ok("runs last")).containsPattern("main/big +running, \\d+ %");
    return process;
  }

  @Test
  void aRunOfAnotherProcessIsCancelled() throws Exception {
    Process process = startSlowBackup();
    try {
      assertThat(ok("runs last --cancel")).contains("stopping");
      assertThat(process.waitFor(2, TimeUnit.MINUTES)).isTrue();
    } finally {
      process.destroyForcibly();
    }
    assertThat(process.exitValue()).isNotZero();
    assertThat(last().state()).isEqualTo(RunState.CANCELLED);
    assertThat(last().vms()).extracting(RunVm::state).containsExactly(RunState.CANCELLED);
    assertThat(ok("audit --limit 1")).contains("cancelled");
  }

  @Test
  void aKilledRunIsInterruptedAndMovesToTheAuditLog() throws Exception {
    startSlowBackup().destroyForcibly().waitFor();
    Run run = last();
    assertThat(run.state()).isEqualTo(RunState.INTERRUPTED);
    assertThat(run.vms()).extracting(RunVm::state).containsExactly(RunState.INTERRUPTED);
    upkeepIn(1);
    upkeepIn(1);
    assertThat(ApiJson.read(ok("runs --json " + run.id()), Run.class)).isEqualTo(run);
    assertThat(ok("audit")).containsOnlyOnce("failed: interrupted");
    assertThat(folder.resolve("home/running").toFile().list()).containsExactly("lock");
  }
}
