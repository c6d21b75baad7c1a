// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.Catalog;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// One transaction over the logs and the catalog, with its retries.
///
/// Each log is read once. It is locked before its first change, and the work starts over if the log
/// has changed since it was read.
///
/// Two rules keep a hung pool from blocking the others:
///
/// - A transaction never waits for a lock while it holds another.
/// - It does no I/O on a virtual pool while it holds the catalog, which all pools share. It reads
///   and locks such logs beforehand, and commits them afterwards.
final class Transaction {
  /// This transaction's use of one log.
  private static final class Access {
    final PoolLog log;
    PoolLog.@Nullable Reading reading;
    @Nullable LogWriter writer;
    @Nullable Tables changed;

    /// Why the log cannot be changed. It is thrown only if the work tries to.
    @Nullable RuntimeException refusal;

    boolean migrationTried;

    Access(PoolLog log) {
      this.log = log;
    }
  }

  private final OpenLogs logs;
  private final boolean expectsChanges;
  private final Map<PoolLog, Access> accesses = new LinkedHashMap<>();

  /// Logs to lock before the work starts, the last contended one first.
  private final List<Access> lockFirst = new ArrayList<>();

  private boolean needsCatalog;
  private @Nullable CatalogTx catalog;

  /// Pools that this attempt has added or moved. They exist only inside its catalog transaction.
  private final Set<UUID> uncommitted = new HashSet<>();

  private final List<Runnable> afterCommit = new ArrayList<>();

  /// @param expectsChanges whether to lock a log as soon as the work addresses its pool
  Transaction(OpenLogs logs, boolean expectsChanges) {
    this.logs = logs;
    this.expectsChanges = expectsChanges;
  }

  <T> T run(Predicate<String> visible, Catalog.Work<T> work) {
    while (true) {
      RetryTransactionException retry;
      try {
        for (Access access : List.copyOf(lockFirst)) {
          // The work has not seen the earlier reading in this attempt.
          access.reading = access.refusal == null ? null : access.reading;
          lock(access);
        }
        T result =
            needsCatalog
                ? logs.catalog().inTransaction(tx -> attempt(tx, tx.pools(), visible, work))
                : attempt(null, logs.pools(), visible, work);
        catalog = null;
        if (needsCatalog) {
          logs.poolsChanged();
        }
        commit(true);
        afterCommit.forEach(Runnable::run);
        return result;
      } catch (RetryTransactionException e) {
        retry = e;
      } finally {
        catalog = null;
        release();
      }
      retry.prepare();
    }
  }

  private <T> T attempt(
      @Nullable CatalogTx tx,
      List<PoolRow> pools,
      Predicate<String> visible,
      Catalog.Work<T> work) {
    catalog = tx;
    uncommitted.clear();
    afterCommit.clear();
    accesses.values().forEach(access -> access.changed = null);
    RoutingTx routing =
        new RoutingTx(
            new PoolRouter(
                this, logs, pools.stream().filter(pool -> visible.test(pool.name())).toList()));
    T result = work.run(routing);
    routing.deleteExternalOrphans();
    // Before the catalog, which holds the intent: after a crash in between, recovery repeats both.
    commit(false);
    return result;
  }

  private void commit(boolean virtual) {
    for (Access access : accesses.values()) {
      Tables changed = access.changed;
      if (changed != null && access.log.poolDir().virtual() == virtual) {
        access.changed = null;
        try {
          LogState base = Objects.requireNonNull(access.reading).state();
          access.log.hosts().admit(base.tables(), changed);
          LogState next = Objects.requireNonNull(access.writer).commit(base, changed);
          access.reading = new PoolLog.Reading(next, null);
        } catch (IOException e) {
          throw new UncheckedIOException(e);
        }
      }
    }
  }

  private void release() {
    for (Access access : accesses.values()) {
      if (access.writer != null && !lockFirst.contains(access)) {
        lockFirst.add(access);
      }
      unlock(access);
    }
  }

  private void unlock(Access access) {
    LogWriter writer = access.writer;
    access.writer = null;
    access.changed = null;
    try {
      if (writer != null) {
        writer.close();
      }
    } catch (IOException e) {
      // The lock is gone with the descriptor, and the commit was flushed.
      logs.warn("could not close " + access.log.path() + ": " + Problems.reason(e));
    }
  }

  /// The catalog's transaction.
  CatalogTx catalog() {
    if (catalog == null) {
      throw new RetryTransactionException(() -> needsCatalog = true);
    }
    return catalog;
  }

  @SuppressWarnings("ReferenceEquality")
  boolean isCatalog(CatalogTx rows) {
    return rows == catalog;
  }

  /// True if the pool awaits its migration, or another host has it on an unsafe mount.
  boolean isReadOnly(PoolRow pool) {
    Access access = access(pool);
    PoolLog.Reading reading = reading(access);
    return reading.unavailable() == null
        && (!logs.migration().permitsChanges(access.log, reading.state())
            || access.log.hosts().refusal(reading.state().tables()) != null);
  }

  boolean expectsChanges() {
    return expectsChanges;
  }

  void afterCommit(Runnable action) {
    afterCommit.add(action);
  }

  void addedOrMoved(UUID pool) {
    uncommitted.add(pool);
  }

  private Access access(PoolRow pool) {
    return accesses.computeIfAbsent(logs.of(pool), Access::new);
  }

  /// The rows of a log as far as they are in memory; they may be outdated.
  @Nullable Tables peek(PoolRow pool) {
    Access access = access(pool);
    if (access.changed != null || access.reading != null) {
      return read(pool, false);
    }
    LogState known = access.log.peek();
    return known == null ? null : known.tables();
  }

  /// @param lock whether to lock the log if possible, so that a later change needs no retry
  Tables read(PoolRow pool, boolean lock) {
    Access access = access(pool);
    if (lock && access.reading == null) {
      lock(access);
    }
    return access.changed != null ? access.changed : reading(access).state().tables();
  }

  /// Warns if the pool's feature rows may be incomplete.
  void warnIfUnmigrated(PoolRow pool) {
    logs.migration().warnIfBlocked(access(pool).log);
  }

  /// Why the rows of the pool are only the last known ones, or null.
  @Nullable VarveException unavailable(PoolRow pool) {
    return reading(access(pool)).unavailable();
  }

  Tables change(PoolRow pool) {
    Access access = access(pool);
    lock(access);
    if (access.refusal != null) {
      throw access.refusal;
    }
    if (access.changed == null) {
      access.changed = reading(access).state().tables().fork();
    }
    return access.changed;
  }

  private boolean mustLeaveCatalog(Access access) {
    PoolDirectory poolDir = access.log.poolDir();
    return catalog != null && poolDir.virtual() && !uncommitted.contains(poolDir.row().id());
  }

  private PoolLog.Reading reading(Access access) {
    PoolLog.Reading reading = access.reading;
    if (reading != null) {
      return reading;
    }
    if (mustLeaveCatalog(access)) {
      throw new RetryTransactionException(() -> access.reading = prefetch(access));
    }
    reading = access.log.read(catalog);
    if (wantsMigration(access, reading)) {
      throw new RetryTransactionException(() -> migrate(access));
    }
    access.reading = reading;
    return reading;
  }

  private PoolLog.Reading prefetch(Access access) {
    PoolLog.Reading reading = access.log.read(null);
    if (wantsMigration(access, reading)) {
      migrate(access);
      return access.log.read(null);
    }
    return reading;
  }

  private boolean wantsMigration(Access access, PoolLog.Reading reading) {
    return reading.unavailable() == null
        && !access.migrationTried
        && !uncommitted.contains(access.log.poolDir().row().id())
        && logs.migration().isDue(access.log, reading.state());
  }

  private void migrate(Access access) {
    access.migrationTried = true;
    logs.outsideTransaction(() -> logs.migration().attempt(access.log));
    // Its steps may have changed any pool.
    accesses.values().forEach(each -> each.reading = null);
  }

  /// Locks the log and reads it, or records why it cannot be changed.
  private void lock(Access access) {
    if (access.writer != null || access.refusal != null) {
      return;
    }
    PoolLog log = access.log;
    if (!logs.migration().permitsChanges(log, log.peek())) {
      PoolLog.Reading reading = reading(access);
      access.refusal = reading.unavailable();
      if (access.refusal == null && !logs.migration().permitsChanges(log, reading.state())) {
        access.refusal = logs.migration().refusal(log);
      }
    } else if (access.reading != null && access.reading.unavailable() != null) {
      access.refusal = access.reading.unavailable();
    }
    if (access.refusal != null) {
      return;
    }
    if (mustLeaveCatalog(access)) {
      throw restartWithLock(access);
    }
    boolean wait =
        catalog == null && accesses.values().stream().allMatch(each -> each.writer == null);
    LogState state;
    try {
      LogWriter writer = log.lock(wait);
      if (writer == null) {
        throw restartWithLock(access);
      }
      access.writer = writer;
      state = writer.read();
    } catch (IOException e) {
      unlock(access);
      access.refusal = log.explain(e);
      return;
    } catch (VarveException e) {
      access.refusal = e;
      return;
    }
    PoolLog.Reading before = access.reading;
    if (!logs.migration().permitsChanges(log, state)) {
      // An older log was restored.
      throw new RetryTransactionException(() -> access.reading = null);
    }
    access.reading = new PoolLog.Reading(state, null);
    if (before != null && !before.state().isAt(state)) {
      throw restartWithLock(access);
    }
  }

  private RetryTransactionException restartWithLock(Access access) {
    return new RetryTransactionException(() -> {
      // A renamed or moved pool gets a new PoolLog, which the old one would lock out forever.
      UUID pool = access.log.poolDir().row().id();
      lockFirst.removeIf(each -> each.log.poolDir().row().id().equals(pool));
      lockFirst.addFirst(access);
    });
  }
}
