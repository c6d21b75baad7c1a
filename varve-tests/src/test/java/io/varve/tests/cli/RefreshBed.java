// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import tools.jackson.databind.json.JsonMapper;

/// Running libvirt domains whose pool `own` has a file system to itself. Requests go through their
/// disk devices, as a guest's would. Each domain has one disk of the same name.
final class RefreshBed implements AutoCloseable {
  static final int MIB = 1 << 20;

  final LibvirtBed host;
  final Cli cli;
  final ScratchFileSystem store;
  private final LibvirtDaemon daemon;
  private String device = "/machine/peripheral/virtio-disk0/virtio-backend";

  private static final class Killed extends Error {
    private static final long serialVersionUID = 1L;
  }

  /// Called before each step. Returns true to kill Varve there.
  interface Fault {
    boolean at(String step) throws IOException;
  }

  RefreshBed(LibvirtDaemon daemon) throws IOException {
    this.daemon = daemon;
    host = new LibvirtBed(daemon);
    cli = host.cli;
    store = ScratchFileSystem.tmpfs(host.folder, 400 * MIB);
    ok("pool create own " + store.root().resolve("own"));
    ok("disk create own/web 128M");
  }

  Cli.Result ok(String command) {
    return cli.ok(command.split(" "));
  }

  List<Path> layerFiles() throws IOException {
    try (Stream<Path> files = Files.list(store.root().resolve("own/layers"))) {
      return files.toList();
    }
  }

  void start(String vm) throws IOException {
    start(vm, "<devices>" + LibvirtBed.diskXml(host.file(vm), "vda") + "</devices>");
  }

  /// @param elements see [LibvirtBed#define]
  void start(String vm, String elements) throws IOException {
    for (Path file : layerFiles()) {
      LibvirtDaemon.give(file);
    }
    host.define(vm, elements);
    host.virsh("start", vm);
    if (!elements.contains("dev='vda'")) {
      String blocks = host.virsh("qemu-monitor-command", vm, "query-block");
      device = JsonMapper.shared().readTree(blocks).findValue("qdev").asString();
    }
  }

  void write(String vm, int pattern, int atMib, int mib) throws IOException {
    io(vm, "write -P %d %dM %dM".formatted(pattern, atMib, mib));
    io(vm, "flush");
  }

  void io(String vm, String command) throws IOException {
    assertThat(
            host.virsh(
                "qemu-monitor-command",
                vm,
                "--hmp",
                "qemu-io -d %s \"%s\"".formatted(device, command)))
        .isBlank();
  }

  /// Kills a domain's QEMU without letting it flush, and waits until libvirt has noticed.
  void killQemu(String vm) throws IOException {
    Path pid = daemon.images().resolveSibling("run/libvirt/qemu/run/" + vm + ".pid");
    ProcessHandle.of(Long.parseLong(Files.readString(pid).strip())).orElseThrow().destroyForcibly();
    long start = System.nanoTime();
    while (!state(vm).equals("shut off")) {
      assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(Duration.ofMinutes(1));
    }
  }

  /// Makes deletes merge and refresh at once, as they do near the limit on layers, if the chain has
  /// more than two.
  void mergeAtOnce() {
    ok("pool set own --compact-depth 2");
  }

  /// Reads one MiB for each pattern through the running QEMU, which prints to the domain's log.
  void assertVmReads(String vm, int... patterns) throws IOException {
    assertVmReadsAt(0, vm, patterns);
  }

  void assertVmReadsAt(int firstMib, String vm, int... patterns) throws IOException {
    Path log = daemon.images().resolveSibling("libvirt/qemu/log/" + vm + ".log");
    int before = Files.readString(log).length();
    for (int i = 0; i < patterns.length; i++) {
      io(vm, "read -P %d %dM 1M".formatted(patterns[i], firstMib + i));
    }
    assertThat(Files.readString(log).substring(before))
        .contains("read 1048576/")
        .doesNotContain("failed");
  }

  /// The same through the files, which must also pass QEMU's check.
  void assertStored(String address, int... patterns) throws IOException {
    Path file = file(address);
    List<String> reads =
        IntStream.range(0, patterns.length)
            .mapToObj(i -> "read -P %d %dM 1M".formatted(patterns[i], i))
            .toList();
    assertThat(QemuTools.require().ioRun(file, List.of("-r", "-U"), reads).ok().out())
        .doesNotContain("failed");
    QemuTools.require().img("check", "-U", file.toString()).ok();
  }

  Path file(String address) {
    return address.contains("@")
        ? Path.of(ok("snapshot show --json " + address).json().findValue("file").asString())
        : host.file(address);
  }

  long usedMib() throws IOException {
    FileStore stats = Files.getFileStore(store.root());
    return (stats.getTotalSpace() - stats.getUnallocatedSpace()) / MIB;
  }

  long liveLayers(String vm) throws IOException {
    return host.virsh("dumpxml", vm).lines().filter(line -> line.contains("<source file=")).count();
  }

  String state(String vm) throws IOException {
    return host.virsh("domstate", vm).strip();
  }

  /// Returns true if the fault has killed the operation.
  boolean run(Consumer<Varve> operation, Fault fault) throws IOException {
    Path home = host.folder.resolve("home");
    StepHook hook =
        (name, step) -> {
          try {
            if (fault.at(name + "/" + step)) {
              throw new Killed();
            }
          } catch (IOException e) {
            throw new AssertionError(e);
          }
        };
    try (Varve varve =
        Varve.open(
            EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db")))
                .withSteps(hook))) {
      operation.accept(varve);
      return false;
    } catch (Killed _) {
      return true;
    }
  }

  @Override
  public void close() throws IOException {
    try (store) {
      host.close();
    }
  }
}
