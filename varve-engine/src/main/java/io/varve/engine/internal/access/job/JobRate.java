// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.Pause;
import io.varve.image.threads.RateLimiter;
import java.time.Duration;
import java.time.InstantSource;
import java.util.concurrent.TimeUnit;

/// Limits a job's throughput with short pauses, on the engine's clock. Not thread-safe.
public final class JobRate {
  /// The longest pause before the caller can check for a new rate or a stop request.
  private static final long LONGEST_MILLIS = 200;

  /// A job reports a step after it, so the time of a slow step must earn credit.
  private static final Duration BURST = Duration.ofSeconds(1);

  private final RateLimiter limiter;
  private final Pause pause;

  public JobRate(InstantSource clock, Pause pause) {
    this.limiter = new RateLimiter(() -> TimeUnit.MILLISECONDS.toNanos(clock.millis()), BURST);
    this.pause = pause;
  }

  /// Sets the limit in bytes per second; 0 means unlimited.
  public void set(long perSecond) {
    limiter.setRate(perSecond);
  }

  /// Counts transferred bytes.
  public void add(long bytes) {
    limiter.charge(bytes);
  }

  /// Pauses briefly and returns true if the transfer is ahead of the limit.
  public boolean pauseIfEarly() {
    long early = TimeUnit.NANOSECONDS.toMillis(limiter.delayNanos());
    if (early > 0) {
      pause.pause(Duration.ofMillis(Math.min(early, LONGEST_MILLIS)));
    }
    return early > 0;
  }
}
