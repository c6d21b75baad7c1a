// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/// Limits the rate at which pulls, backups and replication read the disks of a pool. All readers in
/// a process share the limit, and idle time earns no credit. Thread-safe.
///
/// @param bytesPerSecond 0 for no limit
public record ReadRate(Context context, UUID pool, long bytesPerSecond) {
  /// Shorter waits are deferred, because a pause overshoots.
  private static final long SHORTEST_WAIT = Duration.ofMillis(20).toNanos();

  /// By pool: the value of [System#nanoTime] until which earlier reads have used the limit.
  private static final Map<UUID, Long> USED_UNTIL = new ConcurrentHashMap<>();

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
    long now = System.nanoTime();
    long cost = Duration.ofSeconds(bytes).dividedBy(bytesPerSecond).toNanos();
    long until =
        Objects.requireNonNull(
            USED_UNTIL.compute(
                pool, (_, used) -> now + (used == null ? 0 : Math.max(0, used - now)) + cost));
    if (until - now >= SHORTEST_WAIT) {
      Waits.pause(context.config(), Duration.ofNanos(until - now));
    }
  }
}
