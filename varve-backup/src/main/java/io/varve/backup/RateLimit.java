// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.store.Throttle;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;

/// Spaces uploads evenly. Idle time earns no credit. Thread-safe.

final class RateLimit implements Throttle {
  /// Shorter waits are deferred, because a sleep overshoots.
  private static final long SHORTEST_WAIT = TimeUnit.MILLISECONDS.toNanos(20);

  private final long bytesPerSecond;
  private long free = System.nanoTime();

  RateLimit(long bytesPerSecond) {
    this.bytesPerSecond = bytesPerSecond;
  }

  @Override
  public void acquire(long bytes) {
    long wait = reserve(bytes);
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
