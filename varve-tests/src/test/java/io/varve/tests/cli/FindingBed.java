// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.Fix;
import io.varve.catalog.SqliteCatalog;
import io.varve.cli.Terminal;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.ops.cluster.Membership;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/// The host of a [FindingRow]: the pools `p` and `other`, a failure hook and a clock.
final class FindingBed implements AutoCloseable {
  private static final Pattern DISK_PATH = Pattern.compile("\\$\\(varve disk path (\\S+)\\)");

  final LibvirtDaemon daemon;
  final LibvirtBed libvirt;
  final Path folder;
  final Path home;
  final Path hookLog;
  final Cli cli;

  /// The byte that each disk or snapshot must start with after the fix.
  final Map<String, Integer> contents = new TreeMap<>();

  private final Deque<Closeable> resources = new ArrayDeque<>();
  private final Map<Path, Path> hidden = new HashMap<>();

  /// The clock starts tomorrow morning, so that no period of a schedule ends by itself.
  private volatile Duration offset =
      Duration.between(
          Instant.now(),
          LocalDate.now(ZoneId.systemDefault())
              .plusDays(1)
              .atTime(6, 0)
              .atZone(ZoneId.systemDefault())
              .toInstant());

  private final InstantSource clock = () -> Instant.now().plus(offset);

  FindingBed(LibvirtDaemon daemon) throws IOException {
    this.daemon = daemon;
    libvirt = new LibvirtBed(daemon);
    folder = libvirt.folder;
    home = folder.resolve("home");
    hookLog = Files.createFile(folder.resolve("hook.log"));
    cli = new Cli(home, Map.of(), clock);
    LibvirtDaemon.give(folder.resolve("pool/layers"));
    pool("other");
    cli.ok("hook", "set", "log", "--on", "failure", "--command", "/bin/cat >>" + hookLog);
  }

  /// Runs a command that must succeed. Its words are separated by spaces.
  String ok(String command) {
    return cli.ok(command.split(" ")).out();
  }

  /// Its exit code depends on the damage.
  void upkeep() {
    cli.run("upkeep");
  }

  /// Records a recent upkeep of `p`, so that work which a row leaves there is no finding of its
  /// own.
  void simulateCron() throws IOException {
    Files.writeString(home.resolve("last-upkeep.p"), clock.instant() + "\n");
  }

  void passHours(int hours) {
    offset = offset.plusHours(hours);
  }

  LocalDate today() {
    return LocalDate.ofInstant(clock.instant(), ZoneId.systemDefault());
  }

  /// For a server that compares the time with its own.
  void useRealTime() {
    offset = Duration.ZERO;
  }

  void atEnd(Closeable resource) {
    resources.push(resource);
  }

  void pool(String name) {
    ok("pool create " + name + " " + folder.resolve(name));
  }

  /// Adds the repository `store`.
  void repository(String location) throws IOException {
    ok("repo add store " + location + " --password-file " + secret("correct-horse"));
  }

  void repository() throws IOException {
    repository(folder + "/store");
  }

  Path secret(String text) throws IOException {
    return Files.writeString(Files.createTempFile(folder, "secret", ""), text);
  }

  void write(String disk, int value) {
    ok("disk write %s 0 --pattern 0x%02x --length 64K".formatted(disk, value));
    contents.put(disk, value);
  }

  /// Creates `p/lab`, without a VM. It contains 1 in `@first`, and 2 now.
  void disk() {
    ok("disk create p/lab 8M");
    write("p/lab", 1);
    ok("snapshot create p/lab@first");
    write("p/lab", 2);
  }

  /// Registers a VM with a disk of its name, which contains 1.
  void vm(String name) throws IOException {
    libvirt.define(
        name,
        "<os><bios useserial='yes'/></os><devices>%s<serial type='pty'/></devices>"
            .formatted(libvirt.diskXml(name, "vda")));
    write("p/" + name, 1);
  }

  /// @param to `vault`, `repo::store` or `none`
  void protect(String to, String... vms) throws IOException {
    if (to.equals("vault")) {
      pool(to);
    } else if (to.equals("repo::store")) {
      repository();
    }
    for (String vm : vms) {
      vm(vm);
      ok(
          "vm protect "
              + vm
              + " --keep 7d --to "
              + to
              + (to.equals("vault") ? " --dest-keep all" : ""));
    }
  }

  Path snapshotFile(String address) throws IOException {
    try (Varve engine = Varve.open(config())) {
      return engine.snapshots().show(DiskAddress.parse(address)).file();
    }
  }

  /// Moves a file or directory away, until [#unhide].
  void hide(Path file) throws IOException {
    hidden.put(file, Files.move(file, folder.resolve("hidden-" + hidden.size())));
  }

  void unhide() throws IOException {
    for (Map.Entry<Path, Path> each : hidden.entrySet()) {
      Files.move(each.getValue(), each.getKey(), StandardCopyOption.REPLACE_EXISTING);
    }
    hidden.clear();
  }

  EngineConfig config() throws IOException {
    return EngineConfig.of(home, SqliteCatalog.ofHome(home)).withClock(clock);
  }

  Dispatcher dispatcher(Varve engine) {
    return new Dispatcher(
        new Dispatcher.Environment(() -> engine, home, clock, System.getenv(), Membership.NONE));
  }

  /// Runs the command as a shell would, and confirms if it asks.
  void follow(Fix fix) throws IOException {
    String command = fix.command();
    assertThat(command).as(fix.description()).isNotNull();
    if (!command.startsWith("varve ")) {
      shell(DISK_PATH.matcher(command).replaceAll(disk -> libvirt.file(disk.group(1)).toString()));
      return;
    }
    String[] words =
        shell(command.replaceFirst("varve", "printf '%s\n'")).lines().toArray(String[]::new);
    if (words[0].equals("serve")) {
      atEnd(new TypedServer(cli, home, words)::close);
      return;
    }
    Cli.Result result =
        cli.run("y\n".getBytes(StandardCharsets.UTF_8), new Terminal.Tty(true, false, true), words);
    assertThat(result.code()).as("%s: %s%s", command, result.out(), result.err()).isZero();
  }

  static String shell(String command) throws IOException {
    return ToolRun.of(List.of("sh", "-c", command)).ok().out();
  }

  /// Follows the fix of the consequence that is left once its cause has gone.
  void followNext() throws IOException {
    follow(new FindingReporters(this, null).status().getFirst().fix());
  }

  /// Follows the last alternative of each further finding, for a removal of several steps.
  void giveUpTheRest() throws IOException {
    for (int step = 0; step < 4; step++) {
      List<AttentionItem> items = new FindingReporters(this, null).status();
      if (items.isEmpty()) {
        return;
      }
      assertThat(items).hasSize(1);
      assertThat(items.getFirst().alternatives()).as("%s", items).isNotEmpty();
      follow(items.getFirst().alternatives().getLast());
    }
  }

  /// Starts the VM, and checks that it has opened its disk.
  void assertStarts(String vm) throws IOException {
    libvirt.start(vm);
    assertThat(libvirt.virsh("domblklist", vm)).contains(libvirt.file("p/" + vm).toString());
  }

  void assertContents() throws IOException {
    for (String vm : libvirt.virsh("list", "--name").strip().lines().toList()) {
      libvirt.virsh("destroy", vm);
    }
    contents.forEach((disk, value) ->
        assertThat(cli.ok("disk", "read", disk, "0", "256").bytes())
            .as(disk)
            .containsOnly(value.byteValue()));
  }

  @Override
  public void close() throws IOException {
    try (libvirt) {
      for (Closeable each : resources) {
        each.close();
      }
    }
  }
}
