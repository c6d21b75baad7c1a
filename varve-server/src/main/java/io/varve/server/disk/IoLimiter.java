// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.serve.DiskSettings;
import io.varve.image.threads.RateLimiter;
import java.io.InterruptedIOException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;

/// Limits the requests and bytes per second of one disk, over all its clients. Thread-safe.
///
/// A request is admitted when the earlier ones have been paid for, and is charged afterwards, so
/// that a request of any size fits. An idle disk earns a burst of a tenth of a second.
final class IoLimiter {
  /// The passing of time.
  interface Time {
    Time REAL =
        new Time() {
          @Override
          public long nanos() {
            return System.nanoTime();
          }

          @Override
          public void await(Object monitor, long nanos) throws InterruptedException {
            TimeUnit.NANOSECONDS.timedWait(monitor, nanos);
          }
        };

    long nanos();

    /// Waits on a monitor that the caller holds, for at most this long.
    void await(Object monitor, long nanos) throws InterruptedException;
  }

  private final Time time;
  private final DiskMeter meter;

  /// Admits waiting requests in the order of their arrival.
  private final ReentrantLock queue = new ReentrantLock(true);

  /// Changed under this object's lock.
  private volatile DiskSettings limits = DiskSettings.DEFAULT;

  private final RateLimiter requestRate;
  private final RateLimiter byteRate;
  private boolean lifted;

  IoLimiter(Time time, DiskMeter meter) {
    this.time = time;
    this.meter = meter;
    this.requestRate = new RateLimiter(time::nanos, RateLimiter.SHORT_BURST);
    this.byteRate = new RateLimiter(time::nanos, RateLimiter.SHORT_BURST);
  }

  /// Also applies to the requests that are waiting.
  synchronized void set(DiskSettings settings) {
    if (!lifted && !settings.equals(limits)) {
      limits = settings;
      requestRate.setRate(settings.iops());
      byteRate.setRate(settings.bytesPerSecond());
      notifyAll();
    }
  }

  /// Removes the limits for good, so that the disk can close without delay.
  synchronized void lift() {
    set(DiskSettings.DEFAULT);
    lifted = true;
  }

  private boolean isActive() {
    DiskSettings now = limits;
    return now.iops() > 0 || now.bytesPerSecond() > 0;
  }

  /// False if a request may start at once. The caller then calls [#charge].
  boolean mustWait() {
    return isActive() && (queue.isLocked() || debtNanos() > 0);
  }

  private long debtNanos() {
    return Math.max(requestRate.delayNanos(), byteRate.delayNanos());
  }

  /// Counts a request with this much data.
  void charge(long bytes) {
    if (isActive()) {
      requestRate.charge(1);
      byteRate.charge(bytes);
    }
  }

  /// Waits until a request with this much data is admitted, and counts it.
  void admit(long bytes) throws InterruptedIOException {
    if (!mustWait()) {
      charge(bytes);
      return;
    }
    long arrived = time.nanos();
    queue.lock();
    try {
      awaitTurn(bytes);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for the disk's I/O limit");
    } finally {
      queue.unlock();
    }
    meter.throttled(time.nanos() - arrived);
  }

  private synchronized void awaitTurn(long bytes) throws InterruptedException {
    for (long debt = debtNanos(); debt > 0; debt = debtNanos()) {
      time.await(this, debt);
    }
    charge(bytes);
  }
}
