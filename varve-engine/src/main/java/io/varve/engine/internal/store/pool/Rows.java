// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.Catalog;
import java.io.IOException;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The metadata of all pools. A virtual pool's rows are in its log, an external pool's in the home.
///
/// If a pool is unavailable or does not respond, reads return its last known rows and changes fail.
public interface Rows extends Catalog {
  /// The name of a virtual pool's metadata log.
  String FILE_NAME = "varve-books";

  /// Like [#inTransaction], but locks a pool's log when the work first addresses the pool, so that
  /// the work rarely has to start over.
  <T> T change(Work<T> work);

  /// Returns a view in which the other pools do not exist. It shares all state with this one, and
  /// closing it does nothing.
  Rows restrictedTo(Predicate<String> poolName);

  /// True for a view that may hide pools. Nothing may be pruned because it is absent from one.
  boolean isRestricted();

  /// Returns why the pool's rows are only the last known ones, or null if they are current.
  @Nullable VarveException unavailable(PoolDirectory poolDir);

  /// Like [#inTransaction], but fails instead of using the last known rows of this pool if it is
  /// shared, because another host may have changed them.
  <T> T readCurrent(UUID pool, Work<T> query);

  /// Looks a row up in one pool. Only [#readCurrent] can show that it is absent.
  default <T> Optional<T> find(UUID pool, Work<Optional<T>> query) {
    return inTransaction(query).or(() -> readCurrent(pool, query));
  }

  /// Waits a few seconds at most.
  ///
  /// @throws io.varve.engine.BusyException if the pool's file system hangs
  void requireResponding(PoolDirectory poolDir) throws IOException;

  /// True if the pool and this home's files about it were last seen in the current format.
  boolean isMigrated(PoolDirectory poolDir);

  /// Completes the pool's migration, and throws if that fails or this host may not change the pool.
  /// Call it before taking a lock.
  void requireWritable(PoolDirectory poolDir);

  /// Why this host may only read the pool, or null: another host uses it, and a mount is unsafe.
  @Nullable VarveException hostRefusal(PoolDirectory poolDir);

  /// Reads the whole log of a pool that is present. Returns its damage, or null if it is intact.
  @Nullable VarveException damage(PoolDirectory poolDir) throws IOException;

  /// Describes acknowledged transactions that the log was found to lack, until [#rescanned].
  Optional<String> lostTransactions(PoolDirectory poolDir);

  /// Records that the rows were rebuilt from the pool's files.
  void rescanned(PoolDirectory poolDir) throws IOException;

  /// False for a pool in format 1, whose rows are in the catalog.
  boolean hadLog(PoolDirectory poolDir);

  /// Replaces a damaged log with the last known rows. The caller holds the pool's lock, and then
  /// corrects them from the pool's files.
  void renew(PoolDirectory poolDir, Fence poolFence) throws IOException;

  /// If the pool's file system is full, returns most of the log's reserve to it, for an operation
  /// that must write a few blocks before it can free more. Not allowed inside a transaction. Call
  /// it after the intents are stored, whose transaction may renew the reserve. External storage has
  /// none.
  void shareReserve(PoolDirectory poolDir) throws IOException;
}
