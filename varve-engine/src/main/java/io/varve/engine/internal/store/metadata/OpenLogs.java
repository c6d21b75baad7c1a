// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.EngineConfig;
import io.varve.engine.catalog.Catalog;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.PoolKind;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The state that all transactions of one engine share: its [PoolLog]s and the catalog.
/// Thread-safe.
final class OpenLogs {
  private record PoolList(List<PoolRow> pools, long nanos) {}

  private final EngineConfig config;
  private final PoolLocks locks;
  private final PoolMigration migration;
  private final Map<UUID, PoolLog> logs = new ConcurrentHashMap<>();
  private final Map<UUID, Long> lastUse = new ConcurrentHashMap<>();
  private final Set<Thread> inTransaction = ConcurrentHashMap.newKeySet();
  private volatile @Nullable PoolList list;

  OpenLogs(EngineConfig config, PoolLocks locks, PoolMigration migration) {
    this.config = config;
    this.locks = locks;
    this.migration = migration;
  }

  Catalog catalog() {
    return config.catalog();
  }

  PoolMigration migration() {
    return migration;
  }

  void warn(String message) {
    config.progress().warning(message);
  }

  <T> T run(Predicate<String> visible, boolean expectsChanges, Catalog.Work<T> work) {
    if (!inTransaction.add(Thread.currentThread())) {
      throw new IllegalStateException("a transaction cannot begin within another");
    }
    try {
      return new Transaction(this, expectsChanges).run(visible, work);
    } finally {
      inTransaction.remove(Thread.currentThread());
    }
  }

  /// Runs an action with transactions of its own, between two attempts at this thread's.
  void outsideTransaction(Runnable action) {
    inTransaction.remove(Thread.currentThread());
    try {
      action.run();
    } finally {
      inTransaction.add(Thread.currentThread());
    }
  }

  /// The catalog's list of pools. An operation reuses it briefly; see [EngineCall#isOfThisCall].
  List<PoolRow> pools() {
    PoolList known = list;
    if (known == null || !EngineCall.isOfThisCall(known.nanos())) {
      long nanos = System.nanoTime();
      known = new PoolList(catalog().inTransaction(CatalogTx::pools), nanos);
      list = known;
    }
    return known.pools();
  }

  void poolsChanged() {
    list = null;
  }

  PoolLog of(PoolRow pool) {
    PoolLog known = logs.get(pool.id());
    return isFor(known, pool)
        ? Objects.requireNonNull(known)
        : logs.compute(
            pool.id(),
            (_, old) ->
                isFor(old, pool) ? old : new PoolLog(new PoolDirectory(pool), config, locks));
  }

  private static boolean isFor(@Nullable PoolLog log, PoolRow pool) {
    return log != null
        && log.poolDir().row().path().equals(pool.path())
        && log.poolDir().row().name().equals(pool.name());
  }

  void used(PoolRow pool) {
    lastUse.put(pool.id(), System.nanoTime());
  }

  /// The virtual pools among these, the most recently used first.
  List<PoolRow> byRecentUse(List<PoolRow> pools) {
    // An insertion sort: each query by id gets here, and other threads change the keys meanwhile.
    List<PoolRow> sorted = new ArrayList<>(pools.size());
    for (PoolRow pool : pools) {
      if (pool.kind() == PoolKind.VIRTUAL) {
        int at = sorted.size();
        while (at > 0 && lastUse(sorted.get(at - 1)) < lastUse(pool)) {
          at--;
        }
        sorted.add(at, pool);
      }
    }
    return sorted;
  }

  private long lastUse(PoolRow pool) {
    return lastUse.getOrDefault(pool.id(), Long.MIN_VALUE);
  }

  /// Creates the log of a pool that is being added to the catalog, unless it has one.
  void begin(PoolRow pool) {
    PoolLog log = of(pool);
    PoolDirectory poolDir = log.poolDir();
    try {
      if (Files.exists(log.path())
          || (poolDir.virtual() && !PoolFile.read(poolDir.root()).hasBooks())) {
        return;
      }
      locks.withAnyFence(poolDir, fence -> log.create(fence, new Tables(), 1));
      if (Objects.requireNonNull(log.peek()).isCurrentFormat()) {
        migration.markHomeMigrated(log);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// Deletes this home's files for a pool that was removed from the catalog.
  void forget(PoolRow pool) {
    poolsChanged();
    PoolLog log = of(pool);
    logs.remove(pool.id());
    try {
      log.cache().delete();
      migration.forget(log);
      if (!log.poolDir().virtual()) {
        AtomicFile.of(log.path()).delete();
      }
    } catch (IOException e) {
      warn(
          "files about pool '%s' remain in the home: %s"
              .formatted(pool.name(), Problems.reason(e)));
    }
  }

  void close() {
    try (Catalog _ = catalog()) {
      // Until a home has migrated, the absence of a copy means that its catalog has rows to import.
      logs.values().stream().filter(migration::isHomeMigrated).forEach(PoolLog::updateCache);
      logs.clear();
    }
  }
}
