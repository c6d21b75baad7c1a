// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/// Keeps retention, and the cleanup after other transfers, from deleting the snapshots that a
/// transfer of this process has yet to send. Without it, a slow transfer could lose its base every
/// time. A transfer fails safely if another process deletes one.
///
/// Thread-safe.
public final class TransferPin implements AutoCloseable {
  private static final Map<TransferPin, Set<UUID>> PINS = new ConcurrentHashMap<>();

  /// The ids of all pinned snapshots.
  public static Set<UUID> all() {
    return PINS.values().stream().flatMap(Set::stream).collect(Collectors.toSet());
  }

  /// Replaces the snapshots of this pin.
  public void set(Set<UUID> snapshots) {
    PINS.put(this, Set.copyOf(snapshots));
  }

  @Override
  public void close() {
    PINS.remove(this);
  }
}
