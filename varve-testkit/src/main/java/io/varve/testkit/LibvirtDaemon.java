// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;

/// A libvirtd of the test's own.
///
/// It is a daemon of one user and not of the system: such a one keeps its configuration, sockets,
/// state and process ids where its environment says, here in a folder that goes with the test.
/// Since root has no such daemon, a test of root runs it, and so its QEMU, as `nobody`;
/// [#give(Path)] hands files over. It finds only QEMU, `qemu-img` and swtpm, and no message bus.
///
/// If the test runs as root, the daemon runs Varve's hook in a [LibvirtNamespace]. It then does not
/// see the file systems that tests mount; such tests use [#startWithoutHook()].
///
/// **Threads:** one at a time.
public final class LibvirtDaemon implements Closeable {
  private static final long SECONDS = 60;
  private static final int NOBODY = 65534;
  private static final boolean ROOT = "root".equals(System.getProperty("user.name"));

  /// The socket of a guest's agent has the longest name below the folder; sockets have 107 bytes.
  private static final int LONGEST_FOLDER = 107 - 83;

  private static final String QEMU_AS_ROOT =
      """
      user = "root"
      group = "root"
      security_driver = "none"
      remember_owner = 0
      cgroup_controllers = []
      namespaces = []
      """;

  private final Path folder;
  private final boolean system;
  private final boolean hook;
  private Process process;

  private LibvirtDaemon(Path folder, boolean system, boolean hook) throws IOException {
    this.folder = folder;
    this.system = system;
    this.hook = hook;
    this.process = launch();
  }

  /// Starts a daemon. Where libvirt is missing, the test is skipped; where `CI=true` it fails.
  public static LibvirtDaemon start() throws IOException {
    return start(false, LibvirtNamespace.isAvailable(), false);
  }

  /// Starts a daemon in the test's mount namespace, where it sees a [ScratchFileSystem].
  public static LibvirtDaemon startWithoutHook() throws IOException {
    return start(false, false, false);
  }

  /// Like [#startWithoutHook()], with the QEMU of the distribution's release.
  public static LibvirtDaemon startWithStockQemu() throws IOException {
    return start(false, false, false, StockQemu::copyTo);
  }

  /// Starts a daemon that logs its API calls for [#calls].
  public static LibvirtDaemon startCounting() throws IOException {
    return start(false, LibvirtNamespace.isAvailable(), true);
  }

  /// Like [#startWithoutHook()], and logs its API calls for [#calls].
  public static LibvirtDaemon startCountingWithoutHook() throws IOException {
    return start(false, false, true);
  }

  /// How often the daemon has run a function of its API, such as `virDomainGetXMLDesc`.
  public long calls(String function) throws IOException {
    try (Stream<String> lines = Files.lines(folder.resolve("log"))) {
      return lines.filter(line -> line.contains(" : " + function + ":")).count();
    }
  }

  /// Starts a system daemon instead, whose QEMU runs as root and ignores file modes.
  public static LibvirtDaemon startAsRoot() throws IOException {
    Assumptions.assumeTrue(
        LibvirtNamespace.isAvailable() || "true".equals(System.getenv("CI")),
        "a system daemon needs root and libvirt");
    return start(true, true, false);
  }

  private static LibvirtDaemon start(boolean system, boolean hook, boolean counting)
      throws IOException {
    Tiers.require("libvirt");
    Path qemu = Tools.require("qemu-system-x86_64");
    return start(system, hook, counting, _ -> qemu);
  }

  private interface Emulator {
    Path forDaemonIn(Path folder) throws IOException;
  }

  private static LibvirtDaemon start(boolean system, boolean hook, boolean counting, Emulator qemu)
      throws IOException {
    Tiers.require("libvirt");
    Tools.require("libvirtd");
    Tools.require("virsh");
    Path guest = QemuGuest.requireFolder();
    Path folder = createFolder();
    if (folder.toString().length() > LONGEST_FOLDER) {
      Files.delete(folder);
      throw new AssertionError(folder + " is too long for the names of sockets");
    }
    for (String each : List.of("bin", "run", "libvirt", "images")) {
      Files.createDirectory(folder.resolve(each));
    }
    // libvirt asks each QEMU that it finds for its abilities, which takes seconds.
    Files.createSymbolicLink(folder.resolve("bin/qemu-system-x86_64"), qemu.forDaemonIn(folder));
    Files.createSymbolicLink(folder.resolve("bin/qemu-img"), Tools.require("qemu-img"));
    for (String program :
        List.of("swtpm", "swtpm_setup", "swtpm_ioctl", "swtpm_cert", "certtool")) {
      Optional<Path> found = Tools.find(program);
      if (found.isPresent()) {
        Files.createSymbolicLink(folder.resolve("bin").resolve(program), found.get());
      }
    }
    Files.copy(guest.resolve("vmlinuz"), folder.resolve("vmlinuz"));
    Files.copy(guest.resolve("initrd"), folder.resolve("initrd"));
    Files.writeString(
        folder.resolve("libvirt/qemu.conf"),
        "stdio_handler = \"file\"\n" + (system ? QEMU_AS_ROOT : ""));
    LibvirtNamespace.installHook(folder.resolve("libvirt/hooks"));
    Files.writeString(
        folder.resolve("libvirtd.conf"),
        "unix_sock_dir = \"%s/run\"\nlog_outputs = \"%d:file:%s/log\"\n"
                .formatted(folder, counting ? 1 : 3, folder)
            + (counting ? "log_filters = \"1:libvirt 1:daemon.remote\"\n" : "")
            + (system ? "auth_unix_rw = \"none\"\nunix_sock_rw_perms = \"0700\"\n" : "")
            // libvirt migrates only between daemons of different hosts.
            + "host_uuid = \"%s\"\n".formatted(UUID.randomUUID()));
    try (Stream<Path> files = Files.walk(folder)) {
      for (Path file : files.filter(file -> !Files.isSymbolicLink(file)).toList()) {
        give(file);
      }
    }
    return new LibvirtDaemon(folder, system, hook);
  }

  /// The name of a temporary directory has up to 20 digits, which the sockets cannot spare.
  private static Path createFolder() throws IOException {
    Path temporary = Files.createTempDirectory("lv");
    String name = "lv" + UUID.randomUUID().toString().substring(0, 8);
    return Files.move(temporary, temporary.resolveSibling(name));
  }

  private Process launch() throws IOException {
    Files.deleteIfExists(socket());
    List<String> command = new ArrayList<>();
    if (hook) {
      command.addAll(LibvirtNamespace.prefix(folder, system));
    }
    if (ROOT && !system) {
      command.add(Tools.require("setpriv").toString());
      command.addAll(List.of("--reuid=" + NOBODY, "--regid=" + NOBODY, "--clear-groups"));
    }
    command.add(Tools.require("libvirtd").toString());
    command.add("--config=" + folder.resolve("libvirtd.conf"));
    command.add("--pid-file=" + folder.resolve("run/pid"));
    ProcessBuilder builder =
        new ProcessBuilder(command)
            .directory(folder.toFile())
            .redirectErrorStream(true)
            .redirectOutput(folder.resolve("run/out").toFile());
    Map<String, String> environment = builder.environment();
    environment.clear();
    environment.put("PATH", folder.resolve("bin").toString());
    for (String each : List.of("HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME", "XDG_DATA_HOME")) {
      environment.put(each, folder.toString());
    }
    environment.put("XDG_RUNTIME_DIR", folder.resolve("run").toString());
    environment.put("DBUS_SYSTEM_BUS_ADDRESS", "unix:path=" + folder.resolve("no-bus"));
    environment.put("DBUS_SESSION_BUS_ADDRESS", "unix:path=" + folder.resolve("no-bus"));
    watchLogs();
    Process started = builder.start();
    for (int tries = 0; !Files.exists(socket()); tries++) {
      if (!started.isAlive() || tries == SECONDS * 50) {
        started.destroyForcibly();
        throw new AssertionError("no libvirtd: " + Files.readString(folder.resolve("run/out")));
      }
      GuestConsole.pause();
    }
    return started;
  }

  private void watchLogs() {
    DaemonLogs.watch(folder.resolve("run/out"));
    DaemonLogs.watch(folder.resolve("log"));
  }

  private Path socket() {
    return folder.resolve("run/libvirt-sock");
  }

  /// Where the daemon can be reached. The address is one of a system's daemon and names the other
  /// kind behind it: for the address of a user's daemon, libvirt starts one where none answers.
  public String uri() {
    return "qemu:///system?socket=" + socket() + (system ? "" : "&name=qemu:///session");
  }

  /// The directory that the daemon sees as `/etc/libvirt/hooks`.
  public Path hooks() {
    return folder.resolve("libvirt/hooks");
  }

  /// A folder that the daemon's QEMU may read and write.
  public Path images() {
    return folder.resolve("images");
  }

  /// Makes a file, or a folder without what is in it, one of the daemon's.
  public static void give(Path file) throws IOException {
    if (ROOT) {
      Files.setAttribute(file, "unix:uid", NOBODY);
      Files.setAttribute(file, "unix:gid", NOBODY);
    }
  }

  /// `virsh` with these arguments, whatever its exit code.
  public ToolRun virsh(String... arguments) throws IOException {
    List<String> command = new ArrayList<>(List.of("virsh", "-q", "-c", uri()));
    command.addAll(Arrays.asList(arguments));
    return ToolRun.of(command);
  }

  /// Stores the definition of a domain with the disks `vda`, `vdb` … and an empty CD-ROM drive
  /// `sda`. It starts no guest: its firmware stands, and has the disks open.
  public void define(String name, Path... disks) throws IOException {
    define(name, "", List.of(disks));
  }

  /// The same with a guest and its agent, which writes numbers to one disk or two, as a [QemuGuest]
  /// does.
  ///
  /// @param words what the guest's first process is told: see `dev/guest/init`
  public void defineGuest(String name, String words, Path... disks) throws IOException {
    define(
        name,
        """
        <kernel>%s/vmlinuz</kernel><initrd>%s/initrd</initrd>
        <cmdline>console=ttyS0 quiet no_timer_check agent=1 nap=10000 disks=%d %s</cmdline>
        """
            .formatted(folder, folder, disks.length, words),
        List.of(disks));
  }

  /// An initramfs with which the guest of [#defineGuest] has a host key and asks for a lease.
  public Path networkInitrd() throws IOException {
    return Files.copy(
        ToolCache.require("test-guest/initrd-network", "dev/test-guest"),
        folder.resolve("initrd-network"));
  }

  private void define(String name, String boot, List<Path> disks) throws IOException {
    StringBuilder devices = new StringBuilder();
    for (Path disk : disks) {
      devices.append(
          """
          <disk type='file' device='disk'>
            <driver name='qemu' type='qcow2'/><source file='%s'/><target dev='vd%c'/>
          </disk>
          """
              .formatted(disk, 'a' + disks.indexOf(disk)));
    }
    VirtInstall.BIOS.define(
        this,
        name,
        128,
        """
        <os>%s</os>
        <devices>
          %s
          <disk type='file' device='cdrom'><target dev='sda' bus='sata'/></disk>
          <serial type='file'><source path='%s'/></serial>
          <channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
        </devices>
        """
            .formatted(boot, devices, console(name).file()));
  }

  /// The file in which the daemon keeps a domain's UEFI variables, unless the definition names one.
  public Path variables(String name) {
    return folder.resolve("libvirt/qemu/nvram/" + name + "_VARS.fd");
  }

  /// The state of a domain's TPM 2.0.
  public Path tpmState(String name) throws IOException {
    String uuid = virsh("domuuid", name).ok().out().strip();
    return folder.resolve("libvirt/qemu/swtpm/" + uuid + "/tpm2/tpm2-00.permall");
  }

  /// What the guest of a domain tells. It begins anew with each start of the domain.
  public GuestConsole console(String name) {
    return new GuestConsole(folder.resolve(name + ".console"));
  }

  /// Kills the daemon and starts another one. Domains go on.
  public void restart() throws IOException {
    end(process.toHandle());
    process = launch();
  }

  /// Kills the daemon, until [#restart]. Domains keep running.
  public void stop() {
    end(process.toHandle());
  }

  /// Makes the daemon hang, or go on. Domains go on all the time.
  public void hang(boolean now) throws IOException {
    ToolRun.of(List.of("kill", now ? "-STOP" : "-CONT", String.valueOf(process.pid()))).ok();
  }

  /// Kills the daemon and its domains.
  @Override
  public void close() throws IOException {
    watchLogs();
    end(process.toHandle());
    Path state = folder.resolve(system ? "run/libvirt/qemu" : "run/libvirt/qemu/run");
    try (Stream<Path> files = Files.list(state)) {
      for (Path file : files.filter(file -> file.toString().endsWith(".pid")).toList()) {
        String process = Files.readString(file).strip();
        Path command = Path.of("/proc", process, "cmdline");
        if (Files.exists(command) && Files.readString(command).contains(folder.toString())) {
          ProcessHandle.of(Long.parseLong(process)).ifPresent(LibvirtDaemon::end);
        }
      }
    }
    // Not every guest has a pid file there.
    ProcessHandle.allProcesses().filter(this::isOwnGuest).forEach(LibvirtDaemon::end);
    try (Stream<Path> files = Files.walk(folder)) {
      for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(file);
      }
    }
  }

  private boolean isOwnGuest(ProcessHandle candidate) {
    try {
      byte[] command = Files.readAllBytes(Path.of("/proc/" + candidate.pid() + "/cmdline"));
      return new String(command, StandardCharsets.UTF_8).startsWith(folder + "/bin/qemu-system");
    } catch (IOException _) {
      // It has just exited.
      return false;
    }
  }

  private static void end(ProcessHandle process) {
    process.destroyForcibly();
    try {
      process.onExit().get(SECONDS, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new AssertionError("interrupted", e);
    } catch (ExecutionException | TimeoutException e) {
      throw new AssertionError("process " + process.pid() + " does not end", e);
    }
  }
}
