// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.AttentionItem;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;

/// Domains whose disks are outside the pools. `vda` is a qcow2 overlay, and `vdb` is raw. QEMU
/// writes through the guest's devices, and `qemu-img` provides the expected contents.
final class MirrorBed implements AutoCloseable {
  final FindingBed host;
  final LibvirtDaemon daemon;
  private final QemuTools qemu = QemuTools.require();
  private int written;

  MirrorBed(LibvirtDaemon daemon) throws IOException {
    this.daemon = daemon;
    host = new FindingBed(daemon);
  }

  Path image(String name, String options) throws IOException {
    Path file = host.folder.resolve(name);
    qemu.img(("create " + options.formatted(file)).split(" ")).ok();
    LibvirtDaemon.give(file);
    return file;
  }

  static String disk(Path file, String device) {
    return LibvirtBed.diskXml(file, device)
        .replace("'qcow2'", "'" + format(file) + "' discard='unmap'");
  }

  private static String format(Path file) {
    return file.toString().endsWith(".raw") || file.startsWith("/dev") ? "raw" : "qcow2";
  }

  void define(String vm) throws IOException {
    define(VirtInstall.BIOS, vm);
  }

  void define(VirtInstall machine, String vm) throws IOException {
    define(machine, vm, disks(vm));
  }

  /// Replaces a domain by one of the same name on other images.
  void replace(String vm) throws IOException {
    virsh("undefine " + vm);
    define(VirtInstall.BIOS, vm, disks(vm + "-new"));
  }

  /// Creates the images of `vda` and `vdb`.
  String disks(String name) throws IOException {
    Path base = image(name + "-base.qcow2", "-f qcow2 %s 8M");
    qemu.io(base, List.of("write -P 200 0 3M"));
    return disk(image(name + ".qcow2", "-f qcow2 -F qcow2 -b " + base + " %s"), "vda")
        + disk(image(name + ".raw", "-f raw %s 4100K"), "vdb");
  }

  void edit(String vm, UnaryOperator<String> change) throws IOException {
    host.libvirt.store(change.apply(host.libvirt.stored(vm)));
  }

  /// Defines a domain that is off again, with a new UUID.
  void renewUuid(String vm) throws IOException {
    String xml = host.libvirt.stored(vm);
    virsh("undefine --snapshots-metadata " + vm);
    host.libvirt.store(xml.replaceFirst("<uuid>.*</uuid>", ""));
  }

  /// Serves a raw image over NBD, and returns a `disk` element for it.
  String networkDisk(Path image, String device) throws IOException {
    Path socket = host.folder.resolve("nbd-" + device);
    Path pid = host.folder.resolve("nbd-" + device + ".pid");
    ToolRun.of(
            List.of(
                "qemu-nbd",
                "--fork",
                "-t",
                "-e",
                "4",
                "-f",
                "raw",
                "--pid-file=" + pid,
                "-k",
                socket.toString(),
                image.toString()))
        .ok();
    host.atEnd(() ->
        ProcessHandle.of(Long.parseLong(Files.readString(pid).strip()))
            .ifPresent(ProcessHandle::destroy));
    LibvirtDaemon.give(socket);
    return "<disk type='network'><driver name='qemu' type='raw'/><source protocol='nbd' name=''><host transport='unix' socket='%s'/></source><target dev='%s'/></disk>"
        .formatted(socket, device);
  }

  /// Returns a `disk` element for a new qcow2 image with LUKS.
  String encryptedDisk(String device) throws IOException {
    Path secret =
        image(
            "secret.qcow2",
            "-f qcow2 --object secret,id=s,data=abc -o"
                + " encrypt.format=luks,encrypt.iter-time=10,encrypt.key-secret=s %s 4M");
    UUID key = UUID.randomUUID();
    virsh(
        "secret-define "
            + Files.writeString(
                host.folder.resolve("key.xml"), "<secret><uuid>" + key + "</uuid></secret>"));
    virsh("secret-set-value " + key + " YWJj");
    return disk(secret, device)
        .replace(
            "</disk>",
            "<encryption format='luks'><secret type='passphrase' uuid='%s'/></encryption></disk>"
                .formatted(key));
  }

  /// Migrates a running domain, which stays defined on its source.
  static void migrate(String vm, LibvirtDaemon from, LibvirtDaemon to) throws IOException {
    from.virsh(
            "migrate",
            "--live",
            "--unsafe",
            vm,
            to.uri(),
            "--migrateuri",
            "unix://" + to.images().resolve("migration"))
        .ok();
    // QEMU takes the images over when the guest first runs.
    to.virsh("resume %s; suspend %<s".formatted(vm)).ok();
  }

  /// Runs the command that ends the first line with this text.
  void follow(String output, String text) {
    String line = output.lines().filter(each -> each.contains(text)).findFirst().orElseThrow();
    ok(line.substring(line.lastIndexOf("varve ") + 6).replaceFirst("\\. Then run.*", ""));
  }

  /// The urgent findings.
  List<AttentionItem> problems() {
    return new FindingReporters(host, null)
        .status().stream().filter(AttentionItem::urgent).toList();
  }

  void define(VirtInstall machine, String vm, String disks) throws IOException {
    machine.define(
        daemon,
        vm,
        32,
        (machine.equals(VirtInstall.BIOS) ? "<os><bios useserial='yes'/></os>" : "")
            + "<devices>"
            + disks
            + "<serial type='pty'/></devices>");
  }

  String ok(String command) {
    return host.ok(command.strip());
  }

  String fails(String command) {
    Cli.Result result = host.cli.run(command.strip().split(" "));
    assertThat(result.code()).as("%s: %s", command, result.out()).isNotZero();
    assertThat(result.err()).doesNotContain("internal error");
    return result.out() + result.err();
  }

  String address(String vm) {
    return daemon.uri() + "#" + vm;
  }

  String protect(String vm, String options) {
    return ok("vm protect %s --leave-disks --pool p --keep 7d %s".formatted(address(vm), options));
  }

  String virsh(String command) throws IOException {
    return host.libvirt.virsh(command);
  }

  boolean isOff(String vm) throws IOException {
    return virsh("domstate " + vm).contains("shut off");
  }

  /// The top file of each disk.
  List<Path> files(String vm) throws IOException {
    return virsh("domblklist " + vm)
        .strip()
        .lines()
        .map(line -> Path.of(line.strip().split("\\s+", -1)[1]))
        .filter(Path::isAbsolute)
        .toList();
  }

  /// Runs a command of `qemu-io` on each disk.
  void io(String vm, String command) throws IOException {
    List<Path> files = files(vm);
    boolean off = isOff(vm);
    for (int i = 0; i < files.size(); i++) {
      if (off) {
        ToolRun.of(
                List.of(
                    "qemu-io", "-f", format(files.get(i)), "-c", command, files.get(i).toString()))
            .ok();
      } else {
        String monitor =
            "qemu-monitor-command %s --hmp 'qemu-io -d /machine/peripheral/virtio-disk%d/virtio-backend"
                .formatted(vm, i);
        assertThat(virsh("%s \"%s\"'; %1$s flush'".formatted(monitor, command))).isBlank();
      }
    }
  }

  /// Writes a new byte to each disk, and checks that it has arrived.
  void write(String vm) throws IOException {
    int value = written++ % 199 + 1;
    int offset = value * 333 % 1000 * 4096;
    io(vm, "write -P %d %d 8k".formatted(value, offset));
    assertThat(contents(vm)).allSatisfy(disk -> assertThat(disk[offset]).isEqualTo((byte) value));
  }

  List<byte[]> contents(String vm) throws IOException {
    List<byte[]> contents = new ArrayList<>();
    Path copy = host.folder.resolve("expected");
    for (Path file : files(vm)) {
      qemu.img("convert", "-U", "-f", format(file), "-O", "raw", file.toString(), copy.toString())
          .ok();
      contents.add(Files.readAllBytes(copy));
      Files.delete(copy);
    }
    return contents;
  }

  static void assertEqual(List<byte[]> found, List<byte[]> expected) {
    assertThat(found.size()).isEqualTo(expected.size());
    for (int i = 0; i < found.size(); i++) {
      assertThat(Arrays.mismatch(found.get(i), expected.get(i)))
          .as("first difference on disk %d", i)
          .isEqualTo(-1);
    }
  }

  /// @param first the address of the first mirror
  void assertStored(String first, String snapshot, List<byte[]> expected) throws IOException {
    List<byte[]> found = new ArrayList<>();
    try (Varve varve = Varve.open(host.config())) {
      for (int i = 0; i < expected.size(); i++) {
        String disk = first + (i == 0 ? "" : "-vd" + (char) ('a' + i));
        try (DiskSession session = varve.data().open(DiskAddress.parse(disk).at(snapshot), false)) {
          found.add(new byte[(int) session.size()]);
          session.read(0, ByteBuffer.wrap(found.getLast()));
        }
      }
    }
    assertEqual(found, expected);
  }

  /// Takes a snapshot, and runs an action before each occurrence of one step of the pull.
  VmSnapshotOutcome pull(String vm, String snapshot, String step, Closeable action)
      throws IOException {
    StepHook hook =
        (operation, name) -> {
          if (operation.equals("vm-pull") && name.equals(step)) {
            try {
              action.close();
            } catch (IOException e) {
              throw new AssertionError(e);
            }
          }
        };
    try (Varve varve = Varve.open(host.config().withSteps(hook))) {
      return varve.vms().snapshot(vm, snapshot, VmSnapshotSpec.PLAIN);
    }
  }

  /// Takes and checks a snapshot, during which a running VM writes. Returns its notes.
  String pull(String vm, String snapshot) throws IOException {
    List<byte[]> expected = contents(vm);
    String definition = host.libvirt.stored(vm);
    VmSnapshotOutcome outcome =
        pull(vm, snapshot, "instant", isOff(vm) ? () -> {} : () -> write(vm));
    assertStored(outcome.disks().getFirst().disk(), snapshot, expected);
    assertThat(host.libvirt.stored(vm)).isEqualTo(definition);
    return String.join(" ", outcome.troubles());
  }

  /// Runs a pull in a process that dies at this step.
  void killPull(String vm, String step, boolean quiesce) throws IOException {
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
                vm,
                step,
                String.valueOf(quiesce)));
    assertThat(run.exit()).as(run.err()).isEqualTo(9);
    awaitWatchdog(vm);
  }

  static final class Dying {
    private Dying() {}

    public static void main(String[] arguments) throws IOException {
      Path home = Path.of(arguments[0]);
      StepHook hook =
          (operation, step) -> {
            if (operation.equals("vm-pull") && step.equals(arguments[2])) {
              Runtime.getRuntime().halt(9);
            }
          };
      try (Varve varve =
          Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)).withSteps(hook))) {
        varve
            .vms()
            .snapshot(
                arguments[1],
                "killed",
                new VmSnapshotSpec(Boolean.parseBoolean(arguments[3]), false));
      }
    }
  }

  /// Waits until the watchdog has exited, and checks that it has left no job.
  void awaitWatchdog(String vm) throws IOException {
    String pattern = "varve-backup-watchdo[g] .* " + virsh("domuuid " + vm).strip();
    ToolRun.of(
            List.of(
                "timeout", "60", "sh", "-c", "while pgrep -f \"$0\"; do sleep 0.1; done", pattern))
        .ok();
    assertThat(daemon.virsh("backup-dumpxml", vm).exit()).isNotZero();
    assertThat(virsh("checkpoint-list --name " + vm)).doesNotContain("varve");
  }

  @Override
  public void close() throws IOException {
    try (host) {
      for (String vm : virsh("list --all --name").strip().lines().toList()) {
        daemon.virsh(
            "destroy %s; undefine %<s --nvram --managed-save --snapshots-metadata --checkpoints-metadata"
                .formatted(vm));
      }
    }
  }
}
