// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.cli.Main;
import io.varve.cli.Terminal;
import io.varve.ops.io.Tool;
import io.varve.testkit.Await;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Shards;
import io.varve.testkit.ToolRun;
import io.varve.testkit.Tools;
import io.varve.tests.PrivateLibvirt;
import io.varve.tests.cli.Cli;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

@Tag("libvirt")
@Shards(2)
@Timeout(600)
class SelfTestIT {
  private static final String IMAGES = "/var/lib/libvirt/images";
  private static final String VARVE = System.getProperty("varve.home") + "/bin/varve";

  @TempDir Path folder;

  /// Runs in place of a command, and returns its exit code.
  private interface Fault {
    int run(Terminal terminal, String line) throws IOException;
  }

  private final Map<String, Callable<String>> checks = new HashMap<>();
  private String faultyCommand = "-";
  private Fault fault;

  private int run(Terminal terminal, String... arguments) {
    String line = String.join(" ", arguments);
    try {
      return line.startsWith(faultyCommand) ? fault.run(terminal, line) : real(terminal, line);
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  private static int real(Terminal terminal, String line) {
    return Main.run(terminal, line.split(" "));
  }

  private static int doNothing(Terminal terminal, String line) {
    terminal.out().println("{}");
    terminal.flush();
    return 0;
  }

  private void fails(String check, String command, Fault with, String finding) {
    faultyCommand = command;
    fault = with;
    assertThatThrownBy(checks.get(check)::call)
        .isInstanceOf(CheckFailure.class)
        .hasMessageContaining(finding);
    faultyCommand = "-";
  }

  private void passes(String check) throws Exception {
    checks.get(check).call();
  }

  /// Each check runs with a command that misbehaves, and then with the real one. The other test
  /// makes `start` fail, and `WorkspaceTest` the clean-up.
  @Test
  void eachCheckCanFail() throws Exception {
    try (LibvirtDaemon libvirt = LibvirtDaemon.startAsRoot()) {
      Virsh virsh =
          new Virsh(Tool.at(Tools.require("virsh")), libvirt.uri(), Duration.ofSeconds(60));
      try (Workspace workspace = Workspace.create(libvirt.images(), virsh, Map.of())) {
        new Checks(this::run, virsh, workspace, Accelerator.TCG, _ -> {})
            .all()
            .forEach(check -> checks.put(check.name(), check.body()));
        Cli varve = new Cli(workspace.resolve("home"));
        failSnapshots(workspace, varve);
        failCopies(workspace, varve, virsh);
      }
    }
  }

  private void failSnapshots(Workspace workspace, Cli varve) throws Exception {
    String vm = workspace.name();
    passes("start");
    fails("adopt", "vm adopt", SelfTestIT::doNothing, "disk export");
    passes("adopt");

    passes("snapshot");
    Fault outdated = (terminal, line) -> real(terminal, line.replaceFirst("@s\\d", "@adopted"));
    fails("delete", "vm delete", SelfTestIT::doNothing, "freed 0 B");
    fails("snapshot", "disk export", outdated, "were written");
    passes("delete");

    fails("merge", "pool collect", SelfTestIT::doNothing, "frozen layers");
    List<FileChannel> held = new ArrayList<>();
    for (Path layer : files(workspace.resolve("pool/layers"))) {
      held.add(FileChannel.open(layer));
    }
    fails("merge", "-", null, "still hold");
    for (FileChannel layer : held) {
      layer.close();
    }
    passes("merge");

    Fault later = (terminal, line) -> real(terminal, line.replace("@s1", "@s2"));
    fails("revert", "vm revert", later, "booted from block");
    varve.ok("vm", "start", vm);
    passes("revert");
  }

  private void failCopies(Workspace workspace, Cli varve, Virsh virsh) throws Exception {
    String vm = workspace.name();
    String clone = vm + "-clone";
    Fault damagedClone =
        (terminal, line) -> {
          int code = real(terminal, line.replace(" --start", ""));
          varve.ok("disk", "write", clone, "1M", "--pattern", "7", "--length", "128K");
          varve.ok("vm", "start", clone);
          return code;
        };
    fails("clone", "vm clone", damagedClone, "the guest read damaged blocks");
    varve.ok("vm", "snapshot", clone + "@damaged");
    Fault damagedSnapshot =
        (terminal, line) -> real(terminal, line.replace("@s1", "-clone@damaged") + " --timeout 3s");
    fails("boot-test", "vm verify", damagedSnapshot, "vm verify");

    Fault lostData =
        (terminal, line) -> {
          Path data = workspace.resolve("repository/data");
          Path moved = Files.move(data, data.resolveSibling("moved"));
          int code = real(terminal, line);
          Files.move(moved, data);
          return code;
        };
    fails("backup", "backup check", lostData, "backup check");
    Fault otherState =
        (terminal, _) -> real(terminal, "vm clone %s@s1 %<s-restored --start --json".formatted(vm));
    fails("restore", "vm restore", otherState, "booted from block");
    Fault stopsGuest =
        (terminal, line) -> {
          virsh.must("destroy", vm + "-direct");
          return doNothing(terminal, line);
        };
    fails("direct", "vm protect", stopsGuest, "domblkstat");
  }

  /// One host serves all cases, because libvirt takes long to probe QEMU.
  @Test
  void leavesASystemLibvirtAsItWasHoweverItEnds() throws Exception {
    try (PrivateLibvirt host = new PrivateLibvirt(folder)) {
      host.sh(
          """
          mkdir -p %s
          echo "<domain type='qemu'><name>payroll</name><memory>65536</memory>
            <os><type>hvm</type></os></domain>" | virsh define /dev/stdin
          """
              .formatted(IMAGES));
      String before = traces(host);

      Process killed = startAndAwaitAdoption(host);
      assertThat(host.sh(VARVE + " self-test --clean-up --json")).contains("\"removed\" : 0");
      killed.children().forEach(ProcessHandle::destroyForcibly);
      Await.until("the watchdog cleans up", () -> traces(host).equals(before));

      Process interrupted = startAndAwaitAdoption(host);
      long pid = interrupted.children().findFirst().orElseThrow().pid();
      ToolRun.of(List.of("kill", "-INT", Long.toString(pid))).ok();
      assertThat(interrupted.waitFor()).isEqualTo(130);
      assertThat(traces(host)).isEqualTo(before);

      assertAHangingGuestFails(host);
      assertThat(traces(host)).isEqualTo(before);

      String passed = host.sh("umask 077; " + VARVE + " self-test --accel tcg --json");
      JsonNode report = JsonMapper.shared().readTree(passed);
      assertThat(results(report)).hasSize(12).containsOnly("passed");
      assertThat(report.at("/host/qemuUser").asString()).isEqualTo("another user");
      assertThat(report.get("host").toString()).doesNotContain("unknown");
      assertThat(passed).doesNotContain("/", "payroll", "varve-self-test");
      assertThat(traces(host)).isEqualTo(before);
    }
  }

  private void assertAHangingGuestFails(PrivateLibvirt host) throws IOException {
    ToolRun run =
        host.run(
            """
            mkdir /srv/bin
            cat >/srv/bin/virsh <<'END'
            #!/bin/sh
            [ "$4" != start ] || set -- "$@" --paused
            exec %s "$@"
            END
            chmod +x /srv/bin/virsh
            PATH=/srv/bin:$PATH %s self-test --accel tcg --timeout 6s --json
            """
                .formatted(Tools.require("virsh"), VARVE));
    assertThat(run.exit()).as(run.err()).isOne();
    assertThat(results(JsonMapper.shared().readTree(run.out())))
        .startsWith("failed", "skipped")
        .endsWith("skipped", "passed");
    assertThat(run.out()).contains("timed out").doesNotContain("/");
  }

  private Process startAndAwaitAdoption(PrivateLibvirt host) throws IOException {
    Path out = folder.resolve("out");
    // A test runner in the background ignores SIGINT, and its children inherit that.
    Process process =
        new ProcessBuilder(
                host.command("exec env --default-signal " + VARVE + " self-test --accel tcg"))
            .redirectErrorStream(true)
            .redirectOutput(out.toFile())
            .start();
    Await.until(
        "the adoption", Duration.ofMinutes(2), () -> Files.readString(out).contains("\nadopt"));
    assertThat(out).content().doesNotContain("failed");
    return process;
  }

  /// The domains, and everything that a run could leave behind, including the default home.
  private static String traces(PrivateLibvirt host) throws IOException {
    return host.sh(
        """
        virsh list --all --name
        virsh dumpxml payroll
        ls -A %s
        find /var/lib/varve /var/lib/libvirt/varve/* /var/log/libvirt/qemu/* 2>/dev/null || true
        cat /proc/[0-9]*/cmdline 2>/dev/null | grep -ac 'self-tes[t]' || true
        """
            .formatted(IMAGES));
  }

  private static List<String> results(JsonNode report) {
    return report.get("checks").valueStream().map(check -> check.get("result").asString()).toList();
  }

  private static List<Path> files(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.toList();
    }
  }
}
