// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.Pause;
import java.time.Duration;
import java.time.InstantSource;

/// Limits a job's average throughput by pausing. Not thread-safe.
public final class JobRate {
  /// The longest pause before the caller can check for a new rate or a stop request.
  private static final long LONGEST_MILLIS = 200;

  private final InstantSource clock;
  private final Pause pause;
  private long bytesPerSecond;
  private long since;
  private long bytes;

  public JobRate(InstantSource clock, Pause pause) {
    this.clock = clock;
    this.pause = pause;
  }

  /// Sets the limit in bytes per second; 0 means unlimited.
  public void set(long perSecond) {
    if (perSecond != bytesPerSecond) {
      bytesPerSecond = perSecond;
      since = clock.millis();
      bytes = 0;
    }
  }

  /// Counts transferred bytes.
  public void add(long more) {
    bytes += more;
  }

  /// Pauses briefly and returns true if the transfer is ahead of the limit.
  public boolean pauseIfEarly() {
    if (bytesPerSecond == 0) {
      return false;
    }
    long due = since + millisFor(bytes);
    long early = due - clock.millis();
    if (early <= 0) {
      return false;
    }
    pause.pause(Duration.ofMillis(Math.min(early, LONGEST_MILLIS)));
    return true;
  }

  private long millisFor(long amount) {
    return amount / bytesPerSecond * 1000 + amount % bytesPerSecond * 1000 / bytesPerSecond;
  }
}
