// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.serve.DiskSettings;
import java.io.InterruptedIOException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;

/// Limits the requests and bytes per second of one disk, over all its clients. Thread-safe.
///
/// A request is admitted when the earlier ones have been paid for, and is charged afterwards, so
/// that a request of any size fits. An idle disk earns a burst of a tenth of a second.
final class IoLimiter {
  private static final long BURST_NANOS = 100_000_000;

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

  /// When all admitted requests, and their bytes, are paid for. Guarded by this.
  private long requestsPaid;

  private long bytesPaid;
  private boolean lifted;

  IoLimiter(Time time, DiskMeter meter) {
    this.time = time;
    this.meter = meter;
  }

  /// Also applies to the requests that are waiting.
  synchronized void set(DiskSettings settings) {
    if (!lifted && !settings.equals(limits)) {
      limits = settings;
      requestsPaid = time.nanos() - BURST_NANOS;
      bytesPaid = requestsPaid;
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

  private synchronized long debtNanos() {
    long now = time.nanos();
    return Math.max(requestsPaid - now, bytesPaid - now);
  }

  /// Counts a request with this much data.
  void charge(long bytes) {
    if (isActive()) {
      synchronized (this) {
        long now = time.nanos();
        requestsPaid = paidAfter(requestsPaid, now, 1, limits.iops());
        bytesPaid = paidAfter(bytesPaid, now, bytes, limits.bytesPerSecond());
      }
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

  private static long paidAfter(long paid, long now, long amount, long perSecond) {
    long from = now - Math.min(now - paid, BURST_NANOS);
    return perSecond <= 0 ? from : from + Math.round(amount * 1e9 / perSecond);
  }
}
