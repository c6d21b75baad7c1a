// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.BufferedReader;
import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.ProcessBuilder.Redirect;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/// A VM in a QEMU of its own, under TCG, whose guest writes numbered blocks to its disks for as
/// long as it runs: see `dev/guest`. [GuestNumbers] judges what it wrote.
///
/// It boots in seconds, so tests share one where they can. **Threads:** any.
public final class QemuGuest implements Closeable {
  /// How long a guest is waited for. A long run goes on where a busy host lets it boot in minutes.
  static final int SECONDS = System.getProperty("varve.iterations", "").isBlank() ? 120 : 1200;

  private static final int LINES = 1000;
  private static final String READY = "ready";
  private static final String BEGINS = "writing after ";

  /// A unix socket's name has at most 107 bytes.
  private static final int LONGEST_SOCKET = 107;

  private final Process process;
  private final Path sockets;

  // Guarded by this.
  private final List<String> lines = new ArrayList<>();
  private boolean ended;
  private boolean ready;

  private QemuGuest(Process process, Path sockets) {
    this.process = process;
    this.sockets = sockets;
  }

  /// Starts a VM and waits until its guest has told which number it goes on after. Where the guest
  /// or QEMU is missing, the test is skipped; where `CI=true` it fails.
  public static QemuGuest boot(GuestSetup setup) throws IOException {
    QemuGuest guest = start(setup);
    try {
      guest.awaitLine(BEGINS);
      return guest;
    } catch (AssertionError e) {
      guest.close();
      throw e;
    }
  }

  /// Starts a VM and waits for its monitors alone: it may be told to wait for its memory.
  public static QemuGuest start(GuestSetup setup) throws IOException {
    Path guest = requireFolder();
    QemuTools.require();
    Path sockets = Files.createTempDirectory("guest");
    if (sockets.resolve("qmp10").toString().length() > LONGEST_SOCKET) {
      throw new AssertionError(sockets + " is too long for the names of sockets");
    }
    try (ServerSocketChannel ready = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
      ready.bind(UnixDomainSocketAddress.of(sockets.resolve(READY)));
      Process process =
          new ProcessBuilder(command(setup, guest, sockets))
              .redirectInput(Redirect.from(new File("/dev/null")))
              .redirectErrorStream(true)
              .start();
      QemuGuest started = new QemuGuest(process, sockets);
      Thread.ofVirtual().name("console of " + process.pid()).start(started::listen);
      Thread.ofVirtual().start(() -> started.awaitGreeting(ready));
      try {
        started.await("its monitors", () -> started.ready);
        return started;
      } catch (AssertionError e) {
        started.close();
        throw e;
      }
    }
  }

  /// QEMU greets here when all its monitors are there.
  private void awaitGreeting(ServerSocketChannel server) {
    try (SocketChannel qemu = server.accept()) {
      qemu.read(ByteBuffer.allocate(1));
      synchronized (this) {
        ready = true;
        notifyAll();
      }
    } catch (IOException _) {
      // QEMU has ended, or nobody waits any more.
    }
  }

  /// Where `dev/test-guest` puts the kernel and the initramfs, or the end of this test.
  public static Path requireFolder() {
    Tiers.require("guest");
    return ToolCache.require("test-guest/made-of", "dev/test-guest").resolveSibling("");
  }

  private static List<String> command(GuestSetup setup, Path guest, Path sockets) {
    List<String> command =
        new ArrayList<>(
            List.of(
                setup.program(),
                "-accel",
                Accelerator.QEMU,
                "-m",
                "128",
                "-nodefaults",
                "-no-user-config",
                "-display",
                "none",
                "-serial",
                "file:/dev/stdout",
                "-kernel",
                guest.resolve("vmlinuz").toString(),
                "-initrd",
                guest.resolve("initrd").toString(),
                "-append",
                "console=ttyS0 quiet no_timer_check disks=%d %s"
                    .formatted(setup.disks().size(), String.join(" ", setup.words()))));
    for (int i = 0; i < setup.monitors(); i++) {
      add(command, "-qmp", "unix:" + sockets.resolve("qmp" + i) + ",server=on,wait=off");
    }
    add(command, "-qmp", "unix:" + sockets.resolve(READY) + ",server=off");
    for (int i = 0; i < setup.disks().size(); i++) {
      disk(command, i, setup);
    }
    if (setup.hasAgent()) {
      add(command, "-device", "virtio-serial");
      add(
          command,
          "-chardev",
          "socket,id=agent,path=" + sockets.resolve("agent") + ",server=on,wait=off");
      add(command, "-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0");
    }
    command.addAll(setup.more());
    return command;
  }

  private static void disk(List<String> command, int index, GuestSetup setup) {
    String file = setup.disks().get(index) + (setup.options().isEmpty() ? "" : ",");
    if (!setup.nodes()) {
      add(command, "-drive", "format=qcow2,if=virtio,file=" + file + setup.options());
      return;
    }
    String name = "disk" + index;
    String options = "driver=file,node-name=" + name + "-file,filename=" + file + setup.options();
    add(command, "-blockdev", options);
    add(command, "-blockdev", "driver=qcow2,node-name=" + name + ",file=" + name + "-file");
    add(command, "-device", "virtio-blk-pci,id=drive" + index + ",drive=" + name);
  }

  private static void add(List<String> command, String option, String value) {
    command.add(option);
    command.add(value);
  }

  private void listen() {
    try (BufferedReader console =
        new BufferedReader(
            new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8))) {
      for (String line = console.readLine(); line != null; line = console.readLine()) {
        hear(line);
      }
    } catch (IOException e) {
      hear(e.toString());
    }
    synchronized (this) {
      ended = true;
      notifyAll();
    }
  }

  private synchronized void hear(String line) {
    if (lines.size() == LINES) {
      lines.subList(0, LINES / 2).clear();
    }
    lines.add(line);
    notifyAll();
  }

  /// The socket of a QMP monitor, from 0.
  public Path monitor(int index) {
    return sockets.resolve("qmp" + index);
  }

  /// The socket of the guest agent.
  public Path agent() {
    return sockets.resolve("agent");
  }

  public long pid() {
    return process.pid();
  }

  /// Waits until the guest has told a number that is greater than the last one it had told: it
  /// runs, and its disks take writes.
  public long awaitProgress() {
    long before = wrote();
    await("the guest's next number after " + before, () -> wrote() > before);
    return wrote();
  }

  /// The last number that the guest has told since it was started or reset; it tells one in a tenth
  /// of a second. 0 if none yet.
  public synchronized long wrote() {
    for (String line : lines.reversed()) {
      if (line.contains(BEGINS)) {
        return 0;
      }
      String number = line.startsWith("wrote ") ? line.substring(6) : "";
      if (!number.isEmpty() && number.chars().allMatch(Character::isDigit)) {
        return Long.parseLong(number);
      }
    }
    return 0;
  }

  /// The longest time of those that the guest tells with the word `times=1`, in microseconds, since
  /// the last [#forgetLines()].
  public synchronized long slowest() {
    return lines.stream()
        .filter(line -> line.matches("slowest \\d+"))
        .mapToLong(line -> Long.parseLong(line.substring("slowest ".length())))
        .max()
        .orElse(0);
  }

  /// Waits for a line of the console that begins so, and returns the rest of it. Before it may
  /// stand a part of the line that the guest wrote when it was reset.
  public String awaitLine(String beginning) {
    await("'" + beginning + "'", () -> lines.stream().anyMatch(line -> line.contains(beginning)));
    synchronized (this) {
      String line =
          lines.stream().filter(each -> each.contains(beginning)).findFirst().orElseThrow();
      return line.substring(line.indexOf(beginning) + beginning.length());
    }
  }

  /// Forgets what the console has shown, to wait for the same lines again.
  public synchronized void forgetLines() {
    lines.clear();
  }

  private synchronized void await(String what, BooleanSupplier there) {
    long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(SECONDS);
    try {
      while (!there.getAsBoolean()) {
        long left = end - System.nanoTime();
        if (ended || left <= 0) {
          throw new AssertionError(
              (ended ? "QEMU ended" : SECONDS + " s passed")
                  + " without "
                  + what
                  + "; the console showed:\n"
                  + String.join("\n", lines));
        }
        TimeUnit.NANOSECONDS.timedWait(this, left);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new AssertionError("interrupted while waiting for " + what, e);
    }
  }

  /// Kills the VM, as a power cut does, and waits until it is gone, and its locks with it.
  @Override
  public void close() throws IOException {
    process.destroyForcibly();
    try {
      if (!process.waitFor(SECONDS, TimeUnit.SECONDS)) {
        throw new IOException("process " + process.pid() + " does not end");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
    try (var files = Files.newDirectoryStream(sockets)) {
      for (Path file : files) {
        Files.delete(file);
      }
    }
    Files.delete(sockets);
  }
}
