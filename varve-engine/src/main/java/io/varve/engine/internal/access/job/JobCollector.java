// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.internal.store.pool.Problems;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;

/// Collects the IDs of the jobs that the current thread queues.
public final class JobCollector {
  private static final ScopedValue<Set<UUID>> QUEUED = ScopedValue.newInstance();

  private JobCollector() {}

  /// @param ids also receives jobs whose transaction is then rolled back
  public static <T> T into(Set<UUID> ids, Supplier<T> operation) {
    return ScopedValue.where(QUEUED, ids).call(operation::get);
  }

  /// Work for another thread, whose jobs count as the caller's.
  public static <T> Problems.Body<T> inheriting(Problems.Body<T> work) {
    if (!QUEUED.isBound()) {
      return work;
    }
    Set<UUID> ids = QUEUED.get();
    return () -> ScopedValue.where(QUEUED, ids).call(work::run);
  }

  public static void queued(UUID job) {
    if (QUEUED.isBound()) {
      QUEUED.get().add(job);
    }
  }
}
