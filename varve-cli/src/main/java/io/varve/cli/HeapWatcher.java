// SPDX-License-Identifier: Apache-2.0
package io.varve.cli;

import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;

/// Keeps the heap of a long command close to its live data. JDK 25 would let garbage fill a quarter
/// of the host's memory, which belongs to the guests, before it collects the old generation. A
/// fixed limit would fail commands that need more.
final class HeapWatcher {
  private static final Duration INTERVAL = Duration.ofMillis(250);

  /// More than the young generation that the launcher sets, and than a short command needs.
  private static final long HEADROOM = 128 << 20;

  private final LongSupplier used;
  private final Runnable collect;
  private long live;

  HeapWatcher(LongSupplier used, Runnable collect) {
    this.used = used;
    this.collect = collect;
  }

  static void start() {
    Runtime runtime = Runtime.getRuntime();
    HeapWatcher watcher =
        new HeapWatcher(() -> runtime.totalMemory() - runtime.freeMemory(), System::gc);
    Thread.ofPlatform().name("heap").daemon().start(watcher::watch);
  }

  private void watch() {
    while (true) {
      LockSupport.parkNanos(INTERVAL.toNanos());
      check();
    }
  }

  /// The allowance grows with the live data, so that a large heap is collected less often.
  void check() {
    if (used.getAsLong() > live + Math.max(HEADROOM, live / 4)) {
      collect.run();
      live = used.getAsLong();
    }
  }
}
