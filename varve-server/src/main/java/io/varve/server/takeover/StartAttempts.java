// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import java.time.Duration;

/// Counts this host's attempts to define or start one VM, and spaces them. A start counts even if
/// it succeeds, until the VM has run for a while, so that a crash loop ends like a failed start.
/// Times are those of [System#nanoTime]. Not thread-safe.
final class StartAttempts {
  static final int PER_HOST = 3;
  static final Duration RETRY = Duration.ofSeconds(5);
  static final Duration SLOW_RETRY = Duration.ofSeconds(30);
  static final Duration STABLE = Duration.ofMinutes(1);

  private int count;
  private long last;

  boolean isDue(long now) {
    return count == 0 || now - last >= (count > PER_HOST ? SLOW_RETRY : RETRY).toNanos();
  }

  /// True if another host should try.
  boolean isExhausted() {
    return count >= PER_HOST;
  }

  /// True between the last quick attempt and the first slow one.
  boolean isJustExhausted() {
    return count == PER_HOST;
  }

  void add(long now) {
    count++;
    last = now;
  }

  /// Call it while the VM runs. Returns true if its earlier failures no longer count.
  boolean running(long now) {
    if (count > 0 && now - last >= STABLE.toNanos()) {
      count = 0;
    }
    return count == 0;
  }
}
