// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

/// Detects calls that block unexpectedly, such as a buffered write that the kernel throttles. After
/// two stalls in short succession, the caller uses worker threads for twenty times as long as the
/// last one took. Not thread-safe.
public final class StallDetector {
  private static final int BACKOFF = 20;
  private static final long MAX_BACKOFF_NANOS = 1_000_000_000;

  private final long thresholdNanos;
  private boolean stalled;

  /// The end of the last stall, or of the backoff that followed it.
  private long quietSince;

  /// @param thresholdNanos the time allowed for a call, in addition to one nanosecond per byte
  public StallDetector(long thresholdNanos) {
    this.thresholdNanos = thresholdNanos;
  }

  /// True if a call at this [System#nanoTime] belongs on a worker thread.
  public boolean isBackingOff(long now) {
    return stalled && now - quietSince < 0;
  }

  /// Records a call that ran in the caller's thread.
  public void record(long start, long end, long bytes) {
    if (end - start > thresholdNanos + bytes) {
      long backoff = Math.min(MAX_BACKOFF_NANOS, BACKOFF * (end - start));
      quietSince = stalled && start - quietSince < backoff ? end + backoff : end;
      stalled = true;
    }
  }
}
