// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.EngineConfig;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Makes background work yield to the guests that are served from the same pool on this host.
///
/// After each slice of work, it pauses in proportion to the share of the time that guests spent
/// waiting for I/O. Idle guests cost nothing, and the work always keeps a quarter of the time. For
/// one thread.
public final class GuestYield {
  private static final long SLICE_MILLIS = 100;

  /// The pause after a slice, as a multiple of it, if guests waited all the time.
  private static final int MAX_BACK_OFF = 3;

  /// Bounds the delay of a request to stop the work.
  private static final long MAX_PAUSE_MILLIS = 1000;

  /// Measures the guests.
  @FunctionalInterface
  interface Guests {
    /// The sum of the latencies of each disk's requests so far, in nanoseconds.
    Map<String, Long> busyNanos() throws IOException;
  }

  private final EngineConfig config;
  private @Nullable Guests guests;
  private @Nullable Map<String, Long> last;
  private long measuredAt;
  private long sliceBegan;

  public GuestYield(Context context, DiskWriters writers, PoolDirectory poolDir) {
    this(context.config(), () -> writers.busyNanos(poolDir.row().id()));
  }

  GuestYield(EngineConfig config, Guests guests) {
    this.config = config;
    this.guests = guests;
    this.sliceBegan = config.clock().millis();
  }

  /// Call this between units of work.
  public void pauseIfDue() {
    long now = config.clock().millis();
    long slice = now - sliceBegan;
    if (guests == null || (slice >= 0 && slice < SLICE_MILLIS)) {
      return;
    }
    double share;
    try {
      share = busyShare(guests.busyNanos(), now);
    } catch (IOException e) {
      // Each further attempt could wait for a time-out.
      guests = null;
      config.progress().warning("continuing without yielding to guests: " + e.getMessage());
      return;
    }
    long millis = Math.min(MAX_PAUSE_MILLIS, Math.round(MAX_BACK_OFF * slice * share));
    if (millis > 0) {
      config.pause().pause(Duration.ofMillis(millis));
    }
    sliceBegan = config.clock().millis();
  }

  /// The share of the time since the last call for which a request was in flight; at most 1.
  private double busyShare(Map<String, Long> busy, long now) {
    long nanos = 0;
    if (last != null) {
      for (Map.Entry<String, Long> disk : busy.entrySet()) {
        nanos += Math.max(0, disk.getValue() - last.getOrDefault(disk.getKey(), disk.getValue()));
      }
    }
    long elapsed = now - measuredAt;
    last = busy;
    measuredAt = now;
    return elapsed <= 0 ? 0 : Math.min(1, nanos / 1e6 / elapsed);
  }
}
