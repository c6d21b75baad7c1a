// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.testkit.QemuTools;
import io.varve.testkit.UnixSocket;
import java.io.BufferedReader;
import java.io.EOFException;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;

/// A QEMU process whose firmware halts at once. It has its disks and a UEFI variable store open,
/// and uses no CPU.
final class IdleQemu implements AutoCloseable {
  /// A fixed machine type, so that later versions of QEMU load stored memory.
  private static final String OPTIONS =
      "qemu-system-x86_64 -accel tcg -machine pc-i440fx-7.2 -m 16 -nodefaults -no-user-config"
          + " -display none";

  private static final byte HLT = (byte) 0xf4;

  private final Process process;

  private IdleQemu(Process process) {
    this.process = process;
  }

  /// Starts QEMU with the monitor `NAME.qmp` and the variable store `NAME.vars` in `folder`.
  ///
  /// @param disks paths of qcow2 files, or NBD URIs
  static IdleQemu start(Path folder, String name, List<String> disks, String... more)
      throws IOException {
    QemuTools.require();
    Path firmware = flash(folder.resolve("firmware"));
    Path variables = flash(folder.resolve(name + ".vars"));
    Path monitor = folder.resolve(name + ".qmp");
    List<String> command = new ArrayList<>(List.of(OPTIONS.split(" ")));
    command.addAll(List.of("-drive", "if=pflash,format=raw,readonly=on,file=" + firmware));
    command.addAll(List.of("-drive", "if=pflash,format=raw,file=" + variables));
    for (String disk : disks) {
      String format = disk.startsWith("nbd") ? "raw" : "qcow2";
      command.addAll(List.of("-drive", "if=virtio,format=%s,file=%s".formatted(format, disk)));
    }
    command.addAll(List.of("-qmp", "unix:" + monitor + ",server=on,wait=off"));
    command.addAll(List.of(more));
    Path log = folder.resolve(name + ".log");
    Process process =
        new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log.toFile()).start();
    UnixSocket.await(monitor, process::isAlive);
    try {
      awaitReply(monitor);
    } catch (IOException e) {
      process.destroyForcibly();
      throw new AssertionError("QEMU does not start: " + Files.readString(log), e);
    }
    return new IdleQemu(process);
  }

  /// QEMU executes the first QMP command only after it has opened its disks.
  private static void awaitReply(Path monitor) throws IOException {
    try (SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(monitor));
        BufferedReader replies = new BufferedReader(Channels.newReader(channel, UTF_8))) {
      channel.write(UTF_8.encode("{\"execute\":\"qmp_capabilities\"}\n"));
      for (String line = ""; !line.contains("\"return\""); ) {
        line = replies.readLine();
        if (line == null) {
          throw new EOFException(monitor.toString());
        }
      }
    }
  }

  /// The content of the firmware, and of a new variable store.
  static byte[] initialFlash() {
    byte[] bytes = new byte[128 << 10];
    Arrays.fill(bytes, HLT);
    return bytes;
  }

  private static Path flash(Path file) throws IOException {
    if (!Files.exists(file)) {
      Files.write(file, initialFlash());
    }
    return file;
  }

  /// Terminates QEMU in an orderly way: a kill may leak clusters.
  @Override
  public void close() {
    process.destroy();
    process.onExit().completeOnTimeout(process, 1, TimeUnit.MINUTES).join();
    process.destroyForcibly().onExit().join();
  }
}
