// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.demo;

import io.varve.ops.io.Tool;
import java.io.Closeable;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/// The demo's VM. It uses TCG, so that it runs on every host. Not thread-safe.
final class DemoVm implements Closeable {
  private static final Duration LONGEST = Duration.ofSeconds(60);
  private static final long MOMENT_MILLIS = 20;

  private final Process process;
  private final Path serial;
  private final Path log;

  private DemoVm(Process process, Path serial, Path log) {
    this.process = process;
    this.serial = serial;
    this.log = log;
  }

  /// @param folder for its sockets and logs
  static DemoVm start(Tool qemu, Path folder, List<Path> disks, String... options)
      throws IOException {
    Path serial = folder.resolve("serial");
    Path log = folder.resolve("qemu.log");
    // It must not contain an earlier run's numbers.
    Files.deleteIfExists(serial);
    List<String> command =
        new ArrayList<>(
            List.of(
                qemu.program().toString(),
                "-accel",
                "tcg",
                "-m",
                "16",
                "-nodefaults",
                "-display",
                "none",
                "-serial",
                "file:" + escaped(serial),
                "-qmp",
                "unix:" + escaped(monitor(folder)) + ",server=on,wait=off"));
    command.addAll(List.of(options));
    for (Path disk : disks) {
      command.addAll(List.of("-drive", "if=virtio,format=qcow2,file=" + escaped(disk)));
    }
    Process process =
        new ProcessBuilder(command)
            .redirectInput(Redirect.from(Path.of("/dev/null").toFile()))
            .redirectErrorStream(true)
            .redirectOutput(log.toFile())
            .start();
    return new DemoVm(process, serial, log);
  }

  /// Escapes a path for a QEMU option.
  private static String escaped(Path file) {
    return file.toString().replace(",", ",,");
  }

  /// The socket of its monitor.
  static Path monitor(Path folder) {
    return folder.resolve("qmp");
  }

  /// The numbers that the guest has printed, without an incomplete last line.
  private IntStream numbers() throws IOException {
    String text = Files.exists(serial) ? Files.readString(serial) : "";
    return text.substring(0, text.lastIndexOf('\n') + 1)
        .lines()
        // A guest that has resumed may have printed the digits of its first line earlier.
        .filter(line -> !line.isEmpty())
        .mapToInt(Integer::parseInt);
  }

  /// Waits until QEMU has created its monitor's socket.
  void awaitMonitor() throws IOException {
    await("QEMU has not started", () -> Files.exists(monitor(log.resolveSibling(""))));
  }

  private interface Condition {
    boolean holds() throws IOException;
  }

  private void await(String failure, Condition condition) throws IOException {
    long end = System.nanoTime() + LONGEST.toNanos();
    while (!condition.holds()) {
      if (!process.isAlive() || System.nanoTime() > end) {
        throw new IOException(failure + ": " + Files.readString(log).strip());
      }
      pause();
    }
  }

  /// How many numbers the guest has printed.
  long told() throws IOException {
    return numbers().count();
  }

  /// Waits until the guest has printed `count` more numbers, and returns the last one.
  int awaitMore(int count) throws IOException {
    long enough = told() + count;
    await("the guest has stopped counting", () -> told() >= enough);
    return numbers().reduce(0, (_, last) -> last);
  }

  /// The first number after `lines` lines that is lower than its predecessor, which shows a
  /// restart; 0 if there is none.
  int firstBack(long lines) throws IOException {
    int before = 0;
    for (int number : numbers().skip(lines - 1).toArray()) {
      if (number < before) {
        return number;
      }
      before = number;
    }
    return 0;
  }

  private static void pause() throws IOException {
    try {
      Thread.sleep(MOMENT_MILLIS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted while waiting for the guest", e);
    }
  }

  /// Stops QEMU, which flushes its disks first.
  @Override
  public void close() throws IOException {
    process.destroy();
    try {
      if (!process.waitFor(LONGEST.toSeconds(), TimeUnit.SECONDS)) {
        process.destroyForcibly();
      }
    } catch (InterruptedException e) {
      process.destroyForcibly();
      Thread.currentThread().interrupt();
      throw new IOException("interrupted while waiting for QEMU to exit", e);
    }
  }
}
