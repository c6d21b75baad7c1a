// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Refuses to grow a table of chunks before the heap is exhausted, or the kernel would have to kill
/// a process, which might be a guest.
final class FreeMemory {
  /// For the buffers of the transfer that follows.
  private static final long HEADROOM = 160 << 20;

  private static final Path MEMINFO = Path.of("/proc/meminfo");
  private static final String SIZING =
      "A backup or a check needs about 40 MB for each million chunks, and a restore 200 MB";

  private FreeMemory() {}

  /// @param chunks that the table has so far
  /// @param bytes that it is about to allocate
  static void require(int chunks, long bytes) {
    Runtime runtime = Runtime.getRuntime();
    long needed = bytes + Math.min(HEADROOM, runtime.maxMemory() / 2);
    if (freeHeap(runtime) < needed) {
      System.gc();
    }
    if (freeHeap(runtime) < needed) {
      throw refusal(
          chunks,
          "the heap is limited to %d MiB".formatted(runtime.maxMemory() >> 20),
          "If the host has the memory, set VARVE_JAVA_OPTS=-Xmx%dm, also for varve-upkeep.service."
              .formatted(Math.max(1024, runtime.maxMemory() >> 19)));
    }
    long available = available();
    if (available < needed) {
      throw refusal(
          chunks,
          "the host has only %d MiB available".formatted(available >> 20),
          "Free memory, or divide the VMs among several repositories.");
    }
  }

  private static long freeHeap(Runtime runtime) {
    return runtime.maxMemory() - runtime.totalMemory() + runtime.freeMemory();
  }

  private static long available() {
    try {
      return Files.readAllLines(MEMINFO).stream()
          .filter(line -> line.startsWith("MemAvailable:"))
          .mapToLong(line -> Long.parseLong(line.replaceAll("\\D", "")) << 10)
          .findFirst()
          .orElse(Long.MAX_VALUE);
    } catch (IOException _) {
      // Some sandboxes hide that file. The limit of the heap still applies.
      return Long.MAX_VALUE;
    }
  }

  private static RefusedException refusal(int chunks, String cause, String cure) {
    return new RefusedException(
        ProblemCode.OUT_OF_MEMORY,
        "not enough memory for more than %d chunks of the repository: %s".formatted(chunks, cause),
        "%s. %s".formatted(SIZING, cure));
  }
}
