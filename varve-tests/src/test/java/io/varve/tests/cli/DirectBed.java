// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.VmOperations;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Membership;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Restic;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/// The domains of a [MirrorBed] with direct backups. restic restores what they have stored.
final class DirectBed implements AutoCloseable {
  static final int MIB = 1 << 20;

  final MirrorBed vms;
  final FindingBed host;

  /// Adds the repository `usb`.
  DirectBed(LibvirtDaemon daemon) throws IOException {
    vms = new MirrorBed(daemon);
    host = vms.host;
    addRepository("usb");
  }

  void addRepository(String name) throws IOException {
    vms.ok(
        "repo add %s %s --password-file %s"
            .formatted(name, host.folder.resolve(name), host.secret(Restic.PASSWORD)));
  }

  /// Leaves the host as a new one is.
  void removePools() {
    vms.ok("pool forget p --yes");
    vms.ok("pool forget other --yes");
  }

  /// Sets up the README's backups.
  String protectAll() {
    return vms.ok(
        "vm protect --all --direct --keep 7d --at 02:00 --quiesce --to repo::usb --libvirt "
            + vms.daemon.uri());
  }

  /// Starts a domain whose one raw disk is filled with random data.
  Path startWithData(String vm, String file, int mebibytes) throws IOException {
    Path image = vms.image(file, "-f raw %s 0");
    FindingBed.shell("head -c %dM /dev/urandom >%s".formatted(mebibytes, image));
    vms.define(VirtInstall.BIOS, vm, MirrorBed.disk(image, "vda"));
    vms.virsh("start --paused " + vm);
    return image;
  }

  String protect(String vm, String options) {
    return vms.ok(
        "vm protect %s --direct --pool p --keep 7d --to repo::usb %s"
            .formatted(vms.address(vm), options));
  }

  /// Runs the next night's upkeep, and returns its output.
  String night() {
    host.passHours(24);
    return vms.ok("upkeep");
  }

  long qemuPid(String vm) throws IOException {
    return Long.parseLong(
        Files.readString(
                vms.daemon.images().resolveSibling("run/libvirt/qemu/run/%s.pid".formatted(vm)))
            .strip());
  }

  /// What the domain's QEMU has read so far, according to the kernel.
  long bytesRead(String vm) throws IOException {
    return Long.parseLong(
        Files.readAllLines(Path.of("/proc/%d/io".formatted(qemuPid(vm))))
            .getFirst()
            .replace("rchar: ", ""));
  }

  /// Runs an action before each occurrence of one step of an operation.
  static StepHook at(String operation, String step, Closeable action) {
    return (current, name) -> {
      if (current.equals(operation) && name.equals(step)) {
        try {
          action.close();
        } catch (IOException e) {
          throw new AssertionError(e);
        }
      }
    };
  }

  /// Runs an action only at the `number`th call.
  static Closeable atCall(int number, Closeable action) {
    AtomicInteger calls = new AtomicInteger();
    return () -> {
      if (calls.incrementAndGet() == number) {
        action.close();
      }
    };
  }

  private static SnapshotVm snapshot(String vm, String name) {
    return new SnapshotVm(vm, name, false, null, false, null, null, false, null, false, null);
  }

  <Q extends Record, R> R call(StepHook hook, Operation<Q, R> operation, Q request)
      throws IOException {
    try (Varve varve = Varve.open(host.config().withSteps(hook))) {
      return host.dispatcher(varve)
          .client(Caller.trusted("ann", Channel.COMMAND))
          .call(operation, request, Observer.NONE)
          .result();
    }
  }

  /// Takes a named backup with an action at one of its steps, and returns its notes.
  String backUp(String vm, String name, String step, Closeable action) throws IOException {
    return String.join(
        " ",
        call(at("direct-backup", step, action), VmOperations.SNAPSHOT, snapshot(vm, name))
            .troubles());
  }

  /// Takes and checks a backup, during which a running VM writes. Returns its notes.
  String backUp(String vm, String name, String... repositories) throws IOException {
    List<byte[]> expected = vms.contents(vm);
    String definition = host.libvirt.stored(vm);
    String notes = backUp(vm, name, "instant", vms.isOff(vm) ? () -> {} : () -> vms.write(vm));
    for (String repository : repositories.length == 0 ? List.of("usb") : List.of(repositories)) {
      MirrorBed.assertEqual(restored(repository, vm, name), expected);
    }
    assertThat(host.libvirt.stored(vm)).isEqualTo(definition);
    return notes;
  }

  /// Runs the backup `@killed` in a process that dies at the `number`th occurrence of a step.
  void killBackup(String vm, String step, int number) throws IOException {
    kill("direct-backup", step, number, VmOperations.SNAPSHOT, snapshot(vm, "killed"));
    vms.awaitWatchdog(vm);
  }

  /// Like [#killBackup], and the watchdog dies too.
  void killBackupAndWatchdog(String vm, String step, int number) throws IOException {
    kill("direct-backup", step, number, VmOperations.SNAPSHOT, snapshot(vm, "killed"), true);
  }

  /// Runs a request in a process that dies at the `number`th occurrence of a step.
  <Q extends Record> void kill(
      String action, String step, int number, Operation<Q, ?> operation, Q request)
      throws IOException {
    kill(action, step, number, operation, request, false);
  }

  private <Q extends Record> void kill(
      String action,
      String step,
      int number,
      Operation<Q, ?> operation,
      Q request,
      boolean withChildren)
      throws IOException {
    ToolRun run =
        ToolRun.of(
            List.of(
                System.getProperty("java.home") + "/bin/java",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "--enable-native-access=ALL-UNNAMED",
                "-cp",
                System.getProperty("java.class.path"),
                Dying.class.getName(),
                host.home.toString(),
                action,
                step,
                String.valueOf(number),
                operation.id(),
                ApiJson.compact(request),
                String.valueOf(withChildren)));
    assertThat(run.exit()).as(run.err()).isEqualTo(9);
  }

  static final class Dying {
    private Dying() {}

    public static void main(String[] arguments) throws IOException {
      Path home = Path.of(arguments[0]);
      StepHook hook =
          at(
              arguments[1],
              arguments[2],
              atCall(
                  Integer.parseInt(arguments[3]),
                  () -> {
                    if (Boolean.parseBoolean(arguments[6])) {
                      ProcessHandle.current().descendants().forEach(ProcessHandle::destroyForcibly);
                    }
                    Runtime.getRuntime().halt(9);
                  }));
      try (Varve varve =
          Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)).withSteps(hook))) {
        Dispatcher dispatcher =
            new Dispatcher(
                new Dispatcher.Environment(
                    () -> varve, home, InstantSource.system(), System.getenv(), Membership.NONE));
        call(
            dispatcher,
            dispatcher.operations().stream()
                .filter(each -> each.id().equals(arguments[4]))
                .findFirst()
                .orElseThrow(),
            arguments[5]);
      }
    }

    private static <Q extends Record> void call(
        Dispatcher dispatcher, Operation<Q, ?> operation, String request) {
      dispatcher
          .client(Caller.trusted("ann", Channel.COMMAND))
          .call(operation, ApiJson.read(request, operation.requestType()), Observer.NONE);
    }
  }

  private Stream<JsonNode> backups(String repository, String vm) {
    return host.cli
        .ok("backup", "list", repository, "--json")
        .json()
        .get("backups")
        .valueStream()
        .filter(each -> each.get("name").asString().equals(vm));
  }

  /// The names of a VM's backups, oldest first.
  List<String> names(String repository, String vm) {
    return backups(repository, vm).map(each -> each.get("snapshot").asString()).toList();
  }

  Restic restic(String repository) {
    return new Restic(host.folder.resolve(repository).toString());
  }

  /// The disks of a backup, as restic restores them.
  List<byte[]> restored(String repository, String vm, String name) throws IOException {
    JsonNode backup =
        backups(repository, vm)
            .filter(each -> each.get("snapshot").asString().equals(name))
            .findFirst()
            .orElseThrow();
    Path target = Files.createTempDirectory(host.folder, "restored");
    restic(repository)
        .run("restore", "--no-lock", backup.get("id").asString(), "--target", target.toString())
        .ok();
    List<byte[]> disks = new ArrayList<>();
    for (String file :
        backup.get("files").valueStream().map(JsonNode::asString).sorted().toList()) {
      disks.add(Files.readAllBytes(target.resolve(file)));
      Files.delete(target.resolve(file));
    }
    return disks;
  }

  void assertNewestIsCurrent(String repository, String vm) throws IOException {
    MirrorBed.assertEqual(
        restored(repository, vm, names(repository, vm).getLast()), vms.contents(vm));
  }

  /// The space that a directory below the test's folder takes.
  long allocated(String directory) throws IOException {
    return Long.parseLong(
        FindingBed.shell("du -sB1 %s | cut -f1".formatted(host.folder.resolve(directory))).strip());
  }

  @Override
  public void close() throws IOException {
    vms.close();
  }
}
