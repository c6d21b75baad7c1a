// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.threads.RateLimiter;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/// Limits the rate at which pulls, backups and replication read the disks of a pool. All readers in
/// a process share the limit. Thread-safe.
///
/// @param bytesPerSecond 0 for no limit
public record ReadRate(Context context, UUID pool, long bytesPerSecond) {
  /// By pool and rate: a reader keeps the rate that it started with.
  private static final Map<List<Object>, RateLimiter> LIMITERS = new ConcurrentHashMap<>();

  public static ReadRate of(Context context, PoolDirectory poolDir) throws IOException {
    return new ReadRate(
        context,
        poolDir.row().id(),
        poolDir.virtual() ? PoolFile.read(poolDir.root()).readRate() : 0);
  }

  public static ReadRate none(Context context) {
    return new ReadRate(context, new UUID(0, 0), 0);
  }

  /// Waits until that many more bytes may be read.
  public void acquire(long bytes) {
    if (bytesPerSecond == 0) {
      return;
    }
    RateLimiter limiter =
        LIMITERS.computeIfAbsent(
            List.of(pool, bytesPerSecond),
            _ -> new RateLimiter(System::nanoTime, RateLimiter.SHORT_BURST));
    limiter.setRate(bytesPerSecond);
    limiter.charge(bytes);
    Waits.pause(context.config(), Duration.ofNanos(limiter.delayNanos()));
  }
}
