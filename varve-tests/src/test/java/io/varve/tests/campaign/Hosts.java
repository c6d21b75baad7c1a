// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Await;
import io.varve.testkit.ThreeHosts;
import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/// The three hosts of the campaign, each with its server. Any thread may send requests.
final class Hosts implements Closeable {
  static final List<Integer> ALL = List.of(1, 2, 3);
  static final String API_SOCKET = "/run/varve/varve-api.sock";
  static final String SERVER = "serve";
  private static final String VARVE = System.getProperty("varve.home") + "/bin/varve";

  /// Far beyond what any step takes, even on an overloaded machine. The emulated kernels of NFS
  /// take several minutes to migrate a guest.
  static final Duration PATIENCE =
      Duration.ofMinutes("nfs".equals(System.getProperty("varve.store")) ? 20 : 8);

  private static final Pattern TRANSIENT =
      Pattern.compile(
          "quorum|unreachable|does not (respond|answer)|is (alive|down)|[Tt]ry again|being taken"
              + " over");

  final ThreeHosts bed;
  final ThreeHosts.Store store =
      ThreeHosts.Store.valueOf(System.getProperty("varve.store", "ceph").toUpperCase(Locale.ROOT));
  final History history = new History();
  final Timings timings = new Timings();
  final Path folder;
  private final Map<Integer, String> programs = new ConcurrentHashMap<>();
  private boolean libvirt;

  Hosts(Path folder, Duration lifetime) throws IOException {
    this.folder = folder;
    this.bed = ThreeHosts.start(Checkout.root(), folder, store, lifetime);
  }

  static List<Integer> except(int host) {
    return ALL.stream().filter(each -> each != host).toList();
  }

  /// Runs a shell command, and records it. Only `varve` is ours; `qemu-img` must be QEMU's.
  ToolRun shell(int host, String command) throws IOException {
    String script = "exec 2>&1; varve() { COLUMNS=100 \"$0\" \"$@\"; }; cd \"$1\"; " + command;
    history.note("h%d$ %s".formatted(host, command));
    ToolRun run =
        ToolRun.of(
            bed.command(host, "bash", "-c", script, program(host), folder.toString()), PATIENCE);
    history.note("h%d: exit %d: %s%n%s".formatted(host, run.exit(), command, run.out().strip()));
    return run;
  }

  /// Sends a request to a host's server. That costs far less than starting a command.
  ///
  /// @param body JSON with single quotes; empty for none
  ToolRun api(int host, String method, String path, String body) throws IOException {
    ToolRun run = ToolRun.of(curl(host, method, path, body), PATIENCE);
    if (!method.equals("GET")) {
      history.note(
          "h%d: %s %s %s: %s"
              .formatted(
                  host,
                  method,
                  path,
                  body,
                  run.exit() == 0 ? "done" : run.out() + run.err().strip()));
    }
    return run;
  }

  private List<String> curl(int host, String method, String path, String body) {
    List<String> curl = bed.command(host, "curl", "-sS", "--fail-with-body", "-X", method);
    curl.addAll(List.of("--unix-socket", API_SOCKET, "http://varve/api/v1" + path));
    if (!body.isEmpty()) {
      curl.addAll(List.of("-H", "Content-Type: application/json", "-d", body.replace('\'', '"')));
    }
    return curl;
  }

  /// A `POST` that must succeed in the end. Returns its result.
  JsonNode post(int host, String path, String body) throws IOException {
    return JsonMapper.shared().readTree(patiently(() -> api(host, "POST", path, body)).ok().out());
  }

  /// Returns the seconds that a `POST` takes, without the start of `curl`.
  double timePost(int host, String path, String body) throws IOException {
    List<String> curl = curl(host, "POST", path, body);
    curl.addAll(List.of("-w", "%{stderr}%{time_total}"));
    return Double.parseDouble(patiently(() -> ToolRun.of(curl, PATIENCE)).ok().err());
  }

  /// A `GET` that must succeed in the end.
  JsonNode read(int host, String path) throws IOException {
    return JsonMapper.shared().readTree(patiently(() -> api(host, "GET", path, "")).ok().out());
  }

  /// Returns a raw copy of a layer's content, as QEMU reads it. The next call overwrites it.
  Path convert(int host, String file) throws IOException {
    Path raw = folder.resolve("converted.raw");
    bed.run(host, "qemu-img", "convert", "-T", "none", "-f", "qcow2", file, raw.toString()).ok();
    return raw;
  }

  /// The result of a `GET`; a missing node if it failed.
  JsonNode get(int host, String path) throws IOException {
    ToolRun run = api(host, "GET", path, "");
    return JsonMapper.shared().readTree(run.exit() == 0 ? run.out() : "");
  }

  interface Condition {
    boolean holds() throws IOException;
  }

  void await(String what, Condition condition) throws IOException {
    Await.until(what, PATIENCE, condition::holds);
  }

  interface Request {
    ToolRun send() throws IOException;
  }

  /// On an overloaded machine leases expire and pools seem to hang without any fault. Repeats a
  /// request for as long as it is refused for such a reason, and returns its last result.
  ToolRun patiently(Request request) throws IOException {
    List<ToolRun> runs = new ArrayList<>();
    await(
        "a request that is not refused for the time being",
        () -> {
          ToolRun run = request.send();
          runs.add(run);
          return run.exit() == 0
              || run.out().contains("takeover-incomplete")
              || !TRANSIENT.matcher(run.out()).find();
        });
    return runs.getLast();
  }

  void startServer(int host) throws IOException {
    String path = "PATH=" + folder.resolve("bin") + ":" + System.getenv("PATH");
    bed.spawn(host, SERVER, "env", path, program(host), "serve", "--listen", "/run/varve");
  }

  /// Stops a command of [ThreeHosts#spawn] in order.
  void stop(int host, String name) throws IOException {
    assertThat(bed.signal(host, name, "TERM")).isTrue();
    await(name + " to exit", () -> !bed.signal(host, name, "0"));
  }

  /// Selects the release of a host's commands, and of its next server.
  ///
  /// @param installation null for the one under test
  void install(int host, @Nullable String installation) {
    programs.compute(host, (_, _) -> installation == null ? null : installation + "/bin/varve");
  }

  private String program(int host) {
    return programs.getOrDefault(host, VARVE);
  }

  /// Makes `systemctl is-system-running` print `stopping` for a host's server, until its next boot.
  void beginShutdown(int host) throws IOException {
    Path systemctl = Files.createDirectories(folder.resolve("bin")).resolve("systemctl");
    if (Files.notExists(systemctl)) {
      Files.writeString(systemctl, "#!/bin/sh\ntest -e /run/stopping && echo stopping\n");
      Files.setPosixFilePermissions(systemctl, PosixFilePermissions.fromString("rwx------"));
    }
    bed.run(host, "touch", "/run/stopping").ok();
  }

  void awaitServer(int host) throws IOException {
    await("the server of h" + host, () -> !get(host, "/cluster").isMissingNode());
  }

  /// Waits until every host sees all three, and can read the pool.
  void awaitCluster() throws IOException {
    for (int host : ALL) {
      await(
          "h" + host + " to see all hosts",
          () ->
              get(host, "/cluster")
                      .path("members")
                      .valueStream()
                      .filter(member -> member.path("alive").asBoolean())
                      .count()
                  == ALL.size());
      await("h" + host + " to read the pool", () -> !get(host, "/pools/main").isMissingNode());
    }
  }

  /// True if another host has a quorum, and sees that this one's lease has expired.
  boolean isDown(int host, int seenBy) throws IOException {
    JsonNode status = get(seenBy, "/cluster");
    return status.path("quorum").asBoolean(false)
        && !status.path("members").path(host - 1).path("alive").asBoolean();
  }

  /// Waits for the end of a host's lease, and requests its takeover.
  ToolRun takeOver(int victim, int by, String body) throws IOException {
    await("the lease of h" + victim + " to expire", () -> isDown(victim, by));
    return patiently(() -> api(by, "POST", "/hosts/h" + victim + "/takeover", body));
  }

  /// Waits until a host has told the others the pool's takeover setting.
  void awaitTakeoverMode(int host, String mode) throws IOException {
    String plan = "/hosts/h" + host + "/takeover";
    await(
        "h" + host + " to report the setting",
        () -> get(host, plan).at("/pools/0/mode").asString("").equals(mode));
  }

  /// Starts libvirtd on all hosts, now and after each reboot.
  void startLibvirt() throws IOException {
    libvirt = true;
    for (int host : ALL) {
      bed.startLibvirt(host);
    }
  }

  /// Undoes [ThreeHosts#kill].
  void boot(int host) throws IOException {
    bed.boot(host);
    if (libvirt) {
      bed.startLibvirt(host);
    }
    startServer(host);
  }

  /// Keeps the history, logs and thread dumps after a failure, and returns their directory.
  Path saveEvidence() throws IOException {
    Path kept = Files.createTempDirectory("varve-campaign-");
    history.save(kept.resolve("history"));
    for (int host : ALL) {
      Path log = bed.directory(host).resolve(SERVER + ".log");
      if (Files.exists(log)) {
        Files.copy(log, kept.resolve("h" + host + ".log"));
        Files.writeString(kept.resolve("h" + host + ".threads"), threads(host));
      }
    }
    return kept;
  }

  /// Shows whether a server hangs in the file system or in its own code. For one that does not run,
  /// it is the error.
  private String threads(int host) {
    String script =
        """
        exec 2>&1; pid=$(cat "$1.pid"); ps -Lo tid,stat,wchan:32,comm -p "$pid" || exit
        timeout 30 "$0/bin/jcmd" "$pid" Thread.dump_to_file -overwrite "$1.dump" && cat "$1.dump"
        """;
    String server = bed.directory(host).resolve(SERVER).toString();
    try {
      ToolRun run = bed.run(host, "sh", "-c", script, System.getProperty("java.home"), server);
      return run.out() + run.err();
    } catch (IOException | ToolRun.TimedOut e) {
      return e.toString();
    }
  }

  @Override
  public void close() throws IOException {
    bed.close();
  }
}
