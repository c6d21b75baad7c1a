// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/// Ends the process if one input takes too much CPU time. Elapsed time would also count the load of
/// other programs.
final class Watchdog {
  private static final Duration LIMIT = Duration.ofSeconds(20);

  private final Path findings;
  private final Thread fuzzing = Thread.currentThread();
  private volatile byte @Nullable [] current;

  Watchdog(Path findings) {
    this.findings = findings;
  }

  /// @param input null between two inputs
  void running(byte @Nullable [] input) {
    current = input;
  }

  void watch() {
    byte[] seen = null;
    Duration since = Duration.ZERO;
    while (true) {
      LockSupport.parkNanos(TimeUnit.SECONDS.toNanos(1));
      byte[] input = current;
      Duration used = ProcessHandle.current().info().totalCpuDuration().orElseThrow();
      if (input == null || input != seen) {
        seen = input;
        since = used;
      } else if (used.minus(since).compareTo(LIMIT) > 0) {
        report(input);
      }
    }
  }

  private void report(byte[] input) {
    Path file = findings.resolve("hang-" + UUID.nameUUIDFromBytes(input));
    System.err.println("== Hang: an input took more than " + LIMIT.toSeconds() + " s of CPU time");
    for (StackTraceElement frame : fuzzing.getStackTrace()) {
      System.err.println("\tat " + frame);
    }
    try {
      Files.write(file, input);
      System.err.println("Test unit written to " + file);
    } catch (IOException e) {
      System.err.println("the input cannot be saved: " + e);
    }
    Runtime.getRuntime().halt(1);
  }
}
