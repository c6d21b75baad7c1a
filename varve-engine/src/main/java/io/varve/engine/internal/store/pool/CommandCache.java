// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;

/// What one command has read about the host, by type. It selects what the command visits, and never
/// decides about data. Thread-safe.
public final class CommandCache {
  /// Bounds how long a command that runs for hours misses the changes of other programs.
  private static final long MAX_AGE_NANOS = Duration.ofSeconds(30).toNanos();

  private final Map<Class<?>, Object> values = new HashMap<>();
  private long since = System.nanoTime();

  /// @param empty creates a value that is filled later; it must not do I/O
  public synchronized <T> T get(Class<T> type, Supplier<T> empty) {
    if (System.nanoTime() - since > MAX_AGE_NANOS) {
      clear();
    }
    return type.cast(values.computeIfAbsent(type, _ -> empty.get()));
  }

  public synchronized void remove(Class<?> type) {
    values.remove(type);
  }

  public synchronized void clear() {
    values.clear();
    since = System.nanoTime();
  }
}
