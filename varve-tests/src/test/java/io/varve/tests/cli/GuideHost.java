// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.cli.Main;
import io.varve.cli.Terminal;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// The host that the manual's examples run on: a libvirt daemon with the running domain `shop`, and
/// a directory that stands in for `/`. `varve` runs in this process; bash runs everything else.
///
/// The other host of the replication examples is a second Varve home in the same directory.
final class GuideHost implements GuideIT.Host, Closeable {
  private static final Pattern ABSOLUTE =
      Pattern.compile("(?<![\\w/])/(srv|mnt|backup|tmp|run|var/lib)/");
  private static final Pattern DISK_PATH = Pattern.compile("\\$\\(varve disk path (\\S+)\\)");
  private static final Pattern REDIRECT = Pattern.compile("(.*) ([<>]) (\\S+)");
  private static final String VM_HOST = "vmhost";

  /// @param output standard output and standard error, interleaved as on a terminal
  record Result(int exit, String output) {}

  private final LibvirtDaemon libvirt;
  private final Path root;
  private TypedServer server;
  private Path mounted;
  private boolean started;

  /// @param name of its directory below [LibvirtDaemon#images()]; short, because of socket paths
  GuideHost(LibvirtDaemon libvirt, String name) throws IOException {
    this.libvirt = libvirt;
    this.root = libvirt.images().resolve(name);
    for (String made :
        List.of("srv", "mnt/lun7", "backup", "tmp", "run", "var/lib/libvirt/images", "guest/etc")) {
      Files.createDirectories(root.resolve(made));
    }
    Files.writeString(root.resolve("guest/etc/hostname"), "shop\n");
    Files.writeString(root.resolve("guest/etc/hosts"), "127.0.0.1 localhost\n192.0.2.7 db\n");
    Files.createDirectory(root.resolve("guest/etc/nginx"));
    Files.writeString(root.resolve("guest/etc/nginx/nginx.conf"), "worker_processes auto;\n");
    String raw = root + "/guest.raw";
    ToolRun.of(List.of("mke2fs", "-q", "-t", "ext4", "-d", root + "/guest", raw, "256M")).ok();
    Path image = root.resolve("var/lib/libvirt/images/shop.qcow2");
    QemuTools.require().img("convert", "-f", "raw", "-O", "qcow2", raw, image.toString()).ok();
    Files.copy(image, root.resolve("tmp/debian.qcow2"));
    writeSsh();
    libvirt.define("shop", image);
    // A restore would ask about the test's log file, which an ordinary VM does not have.
    bash("virt-xml --connect \"$LIBVIRT_DEFAULT_URI\" shop --edit --serial pty,clearxml=yes").ok();
    handOverFiles();
    libvirt.virsh("start", "shop").ok();
  }

  /// Replaces ssh: runs `varve disk receive` in a process of its own, in the home of the named
  /// host.
  private void writeSsh() throws IOException {
    Path ssh = root.resolve("ssh");
    Files.writeString(
        ssh,
        """
        #!/bin/bash
        host=${*: -2:1} command=${*: -1}
        exec '%s/bin/java' -XX:+UseSerialGC -XX:TieredStopAtLevel=1 \\
          --enable-native-access=ALL-UNNAMED -cp '%s' io.varve.cli.Main \\
          --home '%s/'"${host#*@}" ${command#varve }
        """
            .formatted(
                System.getProperty("java.home"), System.getProperty("java.class.path"), root));
    Files.setPosixFilePermissions(ssh, PosixFilePermissions.fromString("rwxr-xr-x"));
  }

  /// The system's libvirt gives each image to QEMU's user. The test's daemon is not privileged.
  private void handOverFiles() throws IOException {
    String owner = Files.getOwner(libvirt.images()).getName();
    bash("find . -ignore_readdir_race ! -user %s -exec chown -h %<s: {} +".formatted(owner));
  }

  /// Runs a command as the manual prints it.
  ///
  /// @param host empty for the VM host
  @Override
  public Result run(String host, String printed) throws IOException {
    handOverFiles();
    String command = localized(printed);
    Result result =
        command.startsWith("varve ")
            ? varve(host.isEmpty() ? VM_HOST : host, command)
            : other(command);
    return new Result(
        result.exit(),
        result
            .output()
            .replace(libvirt.uri() + "#", "")
            .replace(" -c '" + libvirt.uri() + "'", "")
            .replace(root + "/" + VM_HOST, "/var/lib/varve")
            .replace(root.toString(), "")
            .replace(libvirt.images().getParent().toString(), "/var/log/libvirt/qemu")
            // These depend on the machine that runs the test.
            .replaceAll("(?m)^.* no systemd timer.*\n(.* from cron\n)?", "")
            .replace(" (1 only to the same file system)", "")
            .replaceAll("(?m)^.* is on the same file system as .*\n", "")
            .replaceAll("(?m)^note: .* is nearly full.*\n  cure: .*\n", "")
            .replaceAll("(?m)^.* is nearly full.*\n", ""));
  }

  private String localized(String printed) throws IOException {
    String group = Files.readAttributes(libvirt.images(), PosixFileAttributes.class).group() + "";
    String command =
        ABSOLUTE
            .matcher(printed)
            .replaceAll(root + "/$1/")
            .replaceAll("--libvirt (\\w+)", "--libvirt '" + libvirt.uri() + "#$1'")
            .replaceAll("vm (adopt|protect) (\\w+)", "vm $1 '" + libvirt.uri() + "#$2'")
            .replaceFirst(
                "^varve vm (restore|protect --all) .*", "$0 --libvirt '" + libvirt.uri() + "'")
            .replace("--group libvirt-qemu", "--group " + group)
            .replace("-m 2G -accel kvm", "-m 128M -accel tcg");
    if (!started) {
      // A later command finds the VM by its name in Varve.
      command =
          command.replaceFirst(
              "^varve vm snapshot (\\w+)", "varve vm snapshot '" + libvirt.uri() + "#$1'");
    }
    started |= command.startsWith("varve vm ");
    return DISK_PATH
        .matcher(command)
        .replaceAll(disk -> cli(VM_HOST).ok("disk", "path", disk.group(1)).out().strip());
  }

  private Cli cli(String host) {
    return new Cli(root.resolve(host), environment(host));
  }

  private Map<String, String> environment(String host) {
    return Map.of(
        "VARVE_HOME", root.resolve(host).toString(),
        "VARVE_SSH", root.resolve("ssh").toString(),
        "RUNTIME_DIRECTORY", root.resolve("run/varve").toString(),
        "LANG", "C.UTF-8",
        "NO_COLOR", "1",
        "PATH", System.getenv("PATH"));
  }

  private Result varve(String host, String command) throws IOException {
    Matcher redirect = REDIRECT.matcher(command);
    boolean redirected = redirect.matches();
    String typed = (redirected ? redirect.group(1) : command).substring("varve ".length());
    List<String> words =
        new ArrayList<>(List.of(bash("printf '%s\\0' " + typed).ok().out().split("\0")));
    if (words.getFirst().equals("serve")) {
      server = new TypedServer(cli(host), root.resolve(host), words.toArray(String[]::new));
      return server.failure() == null ? new Result(0, "") : new Result(1, server.failure());
    }
    words.addFirst("--no-progress");
    ByteArrayOutputStream screen = new ByteArrayOutputStream();
    ByteArrayOutputStream file = new ByteArrayOutputStream();
    boolean toFile = redirected && redirect.group(2).equals(">");
    boolean fromFile = redirected && !toFile;
    InputStream in =
        fromFile
            ? new ByteArrayInputStream(Files.readAllBytes(Path.of(redirect.group(3))))
            : answeringYes(screen);
    Terminal.Tty tty = new Terminal.Tty(!fromFile, false, true);
    int exit =
        Main.run(
            new Terminal(in, toFile ? file : screen, screen, tty, environment(host)),
            words.toArray(String[]::new));
    if (toFile) {
      Files.write(Path.of(redirect.group(3)), file.toByteArray());
    }
    return new Result(exit, screen.toString(UTF_8));
  }

  /// A user who types `y`, with the terminal's echo.
  private static InputStream answeringYes(ByteArrayOutputStream screen) {
    return new ByteArrayInputStream("y\n".getBytes(UTF_8)) {
      @Override
      public synchronized int read() {
        int typed = super.read();
        if (typed >= 0) {
          screen.write(typed);
        }
        return typed;
      }

      @Override
      public synchronized int read(byte[] bytes, int offset, int length) {
        int count = super.read(bytes, offset, length);
        screen.write(bytes, offset, Math.max(count, 0));
        return count;
      }
    };
  }

  private Result other(String command) throws IOException {
    ToolRun run = bash("exec 2>&1\n" + command);
    if (command.startsWith("virsh shutdown ")) {
      // There is no guest operating system that would react to the power button.
      libvirt.virsh("destroy", command.split("\\s+", -1)[2]).ok();
    }
    return new Result(run.exit(), run.out());
  }

  private ToolRun bash(String script) throws IOException {
    String uri = "LIBVIRT_DEFAULT_URI=" + libvirt.uri();
    return ToolRun.of(List.of("env", uri, "bash", "-o", "pipefail", "-c", script), root, "");
  }

  /// Does what the guest of a VM would do.
  ///
  /// @param action `write`, `lose` or `erase` (its image) for a domain of libvirt, `poweroff` for a
  ///   plain QEMU
  @Override
  public void guest(String action, String vm) throws IOException {
    switch (action) {
      case "write" -> {
        // Through QEMU, into blocks that the file system does not use.
        for (String io : List.of("write 200M 8M", "flush")) {
          String command =
              "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"" + io + '"';
          libvirt.virsh("qemu-monitor-command", "--hmp", vm, command).ok();
        }
      }
      case "lose" -> {
        libvirt.virsh("destroy", vm);
        libvirt.virsh("undefine", vm).ok();
      }
      case "erase" -> Files.delete(root.resolve("var/lib/libvirt/images/" + vm + ".qcow2"));
      case "mount" -> mount(vm);
      case "poweroff" -> powerOff(root.resolve("run/" + vm + ".pid"));
      default -> throw new AssertionError("no such action of a guest: " + action);
    }
  }

  /// Renames a directory that stands in for a drive to `/mnt/backup`.
  private void mount(String drive) throws IOException {
    Path point = root.resolve("mnt/backup");
    if (mounted != null) {
      Files.move(point, mounted);
    }
    mounted = Files.createDirectories(root.resolve("drive-" + drive));
    Files.move(mounted, point);
  }

  private void powerOff(Path pidFile) throws IOException {
    String pid = Files.readString(pidFile).strip();
    // QEMU deletes its pid file and releases its image locks as it exits.
    bash("kill %s; while [ -e /proc/%<s/fd/0 ]; do sleep 0.02; done".formatted(pid)).ok();
  }

  @Override
  public void close() throws IOException {
    try (Stream<Path> files = Files.list(root.resolve("run"))) {
      for (Path pidFile : files.filter(file -> file.toString().endsWith(".pid")).toList()) {
        powerOff(pidFile);
      }
    }
    for (String domain : libvirt.virsh("list", "--name").ok().out().strip().lines().toList()) {
      libvirt.virsh("destroy", domain).ok();
    }
    for (String domain : libvirt.virsh("list", "--all", "--name").out().strip().lines().toList()) {
      libvirt.virsh("undefine", domain).ok();
    }
    if (server != null) {
      server.close();
    }
  }
}
