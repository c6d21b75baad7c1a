// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.store.Throttle;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/// Spaces uploads evenly. Idle time earns no credit. Thread-safe.

final class RateLimit implements Throttle {
  /// Shorter waits are deferred, because a sleep overshoots.
  private static final long SHORTEST_WAIT = TimeUnit.MILLISECONDS.toNanos(20);

  private static final Map<List<Object>, RateLimit> SHARED = new ConcurrentHashMap<>();

  private final long bytesPerSecond;
  private long free = System.nanoTime();

  /// The limit that all connections of this process to a repository share.
  static RateLimit of(String location, long bytesPerSecond) {
    return SHARED.computeIfAbsent(
        List.of(location, bytesPerSecond), _ -> new RateLimit(bytesPerSecond));
  }

  private RateLimit(long bytesPerSecond) {
    this.bytesPerSecond = bytesPerSecond;
  }

  @Override
  public void acquire(long bytes) {
    // In slices, so that a small upload does not wait for the whole pack of another one.
    long slice = Math.max(1, bytesPerSecond / 10);
    for (long left = bytes; left > 0; left -= slice) {
      pause(reserve(Math.min(left, slice)));
    }
  }

  private static void pause(long wait) {
    try {
      if (wait >= SHORTEST_WAIT) {
        TimeUnit.NANOSECONDS.sleep(wait);
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new CancellationException("the upload was interrupted");
    }
  }

  private synchronized long reserve(long bytes) {
    long now = System.nanoTime();
    free = now + Math.max(0, free - now) + TimeUnit.SECONDS.toNanos(bytes) / bytesPerSecond;
    return free - now;
  }
}
