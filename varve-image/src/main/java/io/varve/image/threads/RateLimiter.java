// SPDX-License-Identifier: Apache-2.0
package io.varve.image.threads;

import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.function.LongSupplier;

/// A token bucket for bytes or requests. It can be overdrawn, so a request of any size fits. It
/// only computes delays, and the caller waits. Thread-safe.
public final class RateLimiter {
  /// Long enough to make up for a sleep that overshoots.
  public static final Duration SHORT_BURST = Duration.ofMillis(100);

  /// Usually `Thread::sleep`.
  @FunctionalInterface
  public interface Sleeper {
    void sleep(Duration time) throws InterruptedException;
  }

  private final LongSupplier nanoTime;
  private final double burstNanos;
  private long perSecond;
  private long updated;

  /// Nanoseconds until all charges are paid; negative for the credit that idle time has earned.
  private double debt;

  /// It has no limit until [#setRate] is called.
  ///
  /// @param burst the most idle time that earns credit
  public RateLimiter(LongSupplier nanoTime, Duration burst) {
    this.nanoTime = nanoTime;
    this.burstNanos = (double) burst.toNanos();
  }

  /// Admits a request once the earlier ones are paid. It throws a [CancellationException] if the
  /// thread is interrupted while it waits.
  ///
  /// @param perSecond 0 for no limit
  public static Throttle throttle(long perSecond, Sleeper sleeper) {
    if (perSecond == 0) {
      return Throttle.NONE;
    }
    RateLimiter limiter = new RateLimiter(System::nanoTime, SHORT_BURST);
    limiter.setRate(perSecond);
    return amount -> {
      long delay = limiter.charge(amount);
      try {
        if (delay > 0) {
          sleeper.sleep(Duration.ofNanos(delay));
        }
      } catch (InterruptedException _) {
        Thread.currentThread().interrupt();
        throw new CancellationException("the thread was interrupted");
      }
    };
  }

  /// Sets the limit; 0 means none. A different limit starts without debt or credit.
  public synchronized void setRate(long rate) {
    if (rate != perSecond) {
      perSecond = rate;
      updated = nanoTime.getAsLong();
      debt = 0;
    }
  }

  /// Charges an amount, and returns the [#delayNanos] of the earlier charges.
  public synchronized long charge(long amount) {
    long earlier = delayNanos();
    if (perSecond > 0) {
      debt += amount * 1e9 / perSecond;
    }
    return earlier;
  }

  /// The time until all charges are paid; 0 if they are.
  public synchronized long delayNanos() {
    if (perSecond <= 0) {
      return 0;
    }
    long now = nanoTime.getAsLong();
    // A wall clock may be set back.
    debt = Math.max(debt - Math.max(0, now - updated), -burstNanos);
    updated = now;
    return Math.max(0, Math.round(debt));
  }
}
