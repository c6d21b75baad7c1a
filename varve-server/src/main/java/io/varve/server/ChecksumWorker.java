// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.engine.Varve;
import io.varve.engine.view.EngineViews;
import io.varve.ops.scrub.BackgroundChecksums;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/// The server's thread that gives new frozen layers their checksums.
final class ChecksumWorker {
  private static final Duration PERIOD = Duration.ofSeconds(30);

  private final CountDownLatch ending = new CountDownLatch(1);
  private final Thread thread = Thread.ofPlatform().daemon().name("checksums").unstarted(this::run);
  private final Varve varve;
  private final Consumer<String> log;
  private final Duration period;

  /// Of the last round, so that a lasting failure is logged once.
  private Set<String> failures = Set.of();

  ChecksumWorker(Varve engine, Consumer<String> log) {
    this(engine, log, PERIOD);
  }

  ChecksumWorker(Varve engine, Consumer<String> log, Duration period) {
    this.varve = EngineViews.of(engine).view((_, _, _) -> requireRunning(), Set.of());
    this.log = log;
    this.period = period;
  }

  void start() {
    thread.start();
  }

  private void requireRunning() {
    if (ending.getCount() == 0) {
      throw new CancellationException("the server is stopping");
    }
  }

  private void run() {
    try {
      while (!ending.await(period.toMillis(), TimeUnit.MILLISECONDS)) {
        Set<String> now = new LinkedHashSet<>();
        attempt(
            now,
            () ->
                BackgroundChecksums.pools(varve)
                    .forEach(pool ->
                        attempt(now, () -> now.addAll(BackgroundChecksums.update(varve, pool)))));
        now.stream()
            .filter(text -> !failures.contains(text) && ending.getCount() > 0)
            .forEach(text -> log.accept("checksums: " + text));
        failures = now;
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }

  private static void attempt(Set<String> failures, Runnable work) {
    try {
      work.run();
    } catch (RuntimeException e) {
      failures.add(String.valueOf(e.getMessage()));
    }
  }

  /// Does not wait for a file system that hangs. Unfinished checksums are computed again.
  void end() {
    ending.countDown();
    try {
      thread.join(Duration.ofSeconds(2));
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }
}
