// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;

/// A `qemu-io` on one host that writes to a served disk, in place of a guest. Like QEMU it waits
/// for its server, and it keeps trying after errors until it is stopped or killed.
final class Writer {
  private static final Duration PAUSE = Duration.ofMillis(100);

  /// The others leave entries in the redo log.
  private static final int FLUSH_EVERY = 3;

  final int host;
  private final History history;
  private final String disk;
  private final int generation;
  private final AtomicLong numbers;
  private final Path source;
  private final Process process;
  private final BufferedWriter commands;
  private final BufferedReader replies;
  private final Thread thread = Thread.ofPlatform().daemon().unstarted(this::run);
  private final AtomicLong flushes = new AtomicLong();
  private final AtomicLong failures = new AtomicLong();
  private final AtomicLong longestWrite = new AtomicLong();
  private volatile boolean halted;
  private String lastError = "";

  /// @param numbers shared by all writers of the disk
  Writer(Hosts hosts, int host, String disk, int generation, AtomicLong numbers)
      throws IOException {
    this.host = host;
    this.history = hosts.history;
    this.disk = disk;
    this.generation = generation;
    this.numbers = numbers;
    this.source = hosts.folder.resolve("block-" + disk + "-" + generation);
    String image = options(disk) + ",reconnect-delay=3600";
    this.process =
        new ProcessBuilder(
                hosts.bed.command(host, "qemu-io", "-t", "writeback", "--image-opts", image))
            .redirectErrorStream(true)
            .start();
    this.commands = process.outputWriter();
    this.replies = process.inputReader();
  }

  /// For QEMU's `--image-opts`.
  static String options(String disk) {
    return "driver=nbd,server.type=unix,server.path=/run/varve/nbd.sock,export=main/" + disk;
  }

  /// Writes one block, and returns whether that was acknowledged. Not after [#start].
  boolean write(boolean flush) throws IOException {
    long number = numbers.incrementAndGet();
    int block = Blocks.of(number);
    Files.write(source, Blocks.data(number));
    long start = history.now();
    long nanos = System.nanoTime();
    boolean done = false;
    try {
      done =
          send(
              "write%s -s %s %d %d"
                  .formatted(flush ? " -f" : "", source, Blocks.offset(block), Blocks.SIZE));
    } finally {
      history.add(
          new History.Write(
              disk, generation, block, number, flush, start, done ? history.now() : History.NEVER));
    }
    longestWrite.accumulateAndGet(System.nanoTime() - nanos, Math::max);
    if (!done) {
      failures.incrementAndGet();
    } else if (flush) {
      flushes.incrementAndGet();
    }
    return done;
  }

  private boolean send(String command) {
    try {
      commands.write(command + "\n");
      commands.flush();
      for (String line; (line = replies.readLine()) != null; ) {
        if (line.contains("wrote ")) {
          return true;
        }
        if (!line.contains(" ops; ")) {
          note(line);
        }
        if (line.contains("write failed")) {
          return false;
        }
      }
    } catch (IOException e) {
      note(e.toString());
    }
    return false;
  }

  private void note(String error) {
    if (!error.equals(lastError)) {
      lastError = error;
      history.note("%s: %s".formatted(this, error));
    }
  }

  /// Keeps writing in the background.
  void start() {
    thread.start();
  }

  private void run() {
    try {
      for (int i = 1; !halted && process.isAlive(); i++) {
        write(i % FLUSH_EVERY == 0);
        LockSupport.parkNanos(PAUSE.toNanos());
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// The number of acknowledged flushes.
  long flushes() {
    return flushes.get();
  }

  /// The number of writes that returned an error.
  long failures() {
    return failures.get();
  }

  /// The seconds that the slowest write since the last call took.
  double takeLongestWrite() {
    return longestWrite.getAndSet(0) / 1e9;
  }

  /// Sends no further write, and stays connected. Returns true once the last one has ended.
  boolean halt() {
    halted = true;
    return !thread.isAlive();
  }

  /// Flushes and disconnects, after [#halt].
  void quit() throws IOException {
    commands.close();
  }

  boolean hasExited() {
    return !process.isAlive() && !thread.isAlive();
  }

  @Override
  public String toString() {
    return "writer %d of %s on h%d".formatted(generation, disk, host);
  }
}
