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

  /// True if a limit is set.
  boolean isActive() {
    DiskSettings now = limits;
    return now.iops() > 0 || now.bytesPerSecond() > 0;
  }

  /// Waits until a request with this much data is admitted.
  void admit(long bytes) throws InterruptedIOException {
    if (!isActive()) {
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
    long now = time.nanos();
    while (requestsPaid - now > 0 || bytesPaid - now > 0) {
      time.await(this, Math.max(requestsPaid - now, bytesPaid - now));
      now = time.nanos();
    }
    requestsPaid = charge(requestsPaid, now, 1, limits.iops());
    bytesPaid = charge(bytesPaid, now, bytes, limits.bytesPerSecond());
  }

  private static long charge(long paid, long now, long amount, long perSecond) {
    long from = now - Math.min(now - paid, BURST_NANOS);
    return perSecond <= 0 ? from : from + Math.round(amount * 1e9 / perSecond);
  }
}
