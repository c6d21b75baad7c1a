// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogConflictException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.model.PoolKind;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Finds where the rows of each pool are, during one attempt at a [Transaction].
///
/// A virtual pool's rows are in its log. An external pool's built-in rows are in the catalog, and
/// its feature rows in a log in the home.
final class PoolRouter {
  private static final Tables NOTHING = new Tables();

  private final Transaction transaction;
  private final OpenLogs logs;
  private final List<PoolRow> pools;

  /// True once the work has listed the pools. It then locks only those that it changes.
  private boolean scanning;

  PoolRouter(Transaction transaction, OpenLogs logs, List<PoolRow> pools) {
    this.transaction = transaction;
    this.logs = logs;
    this.pools = new ArrayList<>(pools);
  }

  static boolean isVirtual(PoolRow pool) {
    return pool.kind() == PoolKind.VIRTUAL;
  }

  List<PoolRow> all() {
    scanning = true;
    return pools.stream().map(this::withSettings).toList();
  }

  List<PoolRow> external() {
    return pools.stream().filter(pool -> !isVirtual(pool)).toList();
  }

  Optional<PoolRow> named(String name) {
    return pools.stream()
        .filter(pool -> pool.name().equals(name))
        .findFirst()
        .map(this::withSettings);
  }

  Optional<PoolRow> withId(UUID id) {
    return find(id).map(this::withSettings);
  }

  private Optional<PoolRow> find(UUID id) {
    for (PoolRow pool : pools) {
      if (pool.id().equals(id)) {
        return Optional.of(pool);
      }
    }
    return Optional.empty();
  }

  private PoolRow require(UUID id) {
    return find(id)
        .orElseThrow(() -> new CatalogConflictException("pool " + id + " no longer exists"));
  }

  /// The name and path come from the catalog, the settings from the pool's log.
  private PoolRow withSettings(PoolRow row) {
    PoolRow own = isVirtual(row) ? log(row).pools.get(row.id()) : null;
    return own == null
        ? row
        : new PoolRow(
            row.id(),
            row.name(),
            row.path(),
            row.kind(),
            own.profile(),
            own.undeleteMillis(),
            own.compaction(),
            own.version());
  }

  private Tables log(PoolRow pool) {
    logs.used(pool);
    return transaction.read(pool, transaction.expectsChanges() && !scanning);
  }

  CatalogTx read(UUID pool) {
    return find(pool).map(row -> isVirtual(row) ? log(row) : transaction.catalog()).orElse(NOTHING);
  }

  /// @throws CatalogConflictException if the pool no longer exists
  CatalogTx change(UUID pool) {
    PoolRow row = require(pool);
    return isVirtual(row) ? transaction.change(row) : transaction.catalog();
  }

  boolean isCatalog(CatalogTx rows) {
    return transaction.isCatalog(rows);
  }

  boolean isReadOnly(UUID pool) {
    return transaction.isReadOnly(require(pool));
  }

  Tables readFeatureRows(UUID pool) {
    PoolRow row = find(pool).orElse(null);
    if (row == null) {
      return NOTHING;
    }
    Tables tables = log(row);
    transaction.warnIfUnmigrated(row);
    return tables;
  }

  Tables changeFeatureRows(UUID pool) {
    return transaction.change(require(pool));
  }

  @Nullable VarveException unavailable(UUID pool) {
    return find(pool).map(transaction::unavailable).orElse(null);
  }

  /// The rows that a query finds in all pools, unsorted.
  <R> List<R> collect(Function<CatalogTx, List<R>> query, Function<R, UUID> poolOf) {
    List<R> rows = new ArrayList<>();
    pools.stream()
        .filter(PoolRouter::isVirtual)
        .forEach(pool -> rows.addAll(query.apply(transaction.read(pool, false))));
    rows.addAll(inCatalog(query, poolOf));
    return rows;
  }

  /// The catalog may also contain copies of virtual pools' rows, and hidden pools.
  private <R> List<R> inCatalog(Function<CatalogTx, List<R>> query, Function<R, UUID> poolOf) {
    List<UUID> ids = external().stream().map(PoolRow::id).toList();
    return ids.isEmpty()
        ? List.of()
        : query.apply(transaction.catalog()).stream()
            .filter(row -> ids.contains(poolOf.apply(row)))
            .toList();
  }

  /// The result of a query by id, which only one pool can answer. Other pools are not touched if
  /// this engine has seen the id before.
  ///
  /// @param contains whether a log contains the id
  <R> List<R> search(
      Predicate<Tables> contains, Function<CatalogTx, List<R>> query, Function<R, UUID> poolOf) {
    PoolRow pool = locateInMemory(contains);
    if (pool == null) {
      List<R> rows = inCatalog(query, poolOf);
      if (!rows.isEmpty()) {
        return rows;
      }
      pool = locateByReading(contains);
    }
    return pool == null ? List.of() : query.apply(transaction.read(pool, false));
  }

  /// The rows that contain an id: a log, otherwise the catalog if any pool is external.
  Optional<CatalogTx> where(Predicate<Tables> contains, boolean change) {
    PoolRow pool = locateInMemory(contains);
    pool = pool == null ? locateByReading(contains) : pool;
    if (pool == null) {
      return external().isEmpty() ? Optional.empty() : Optional.of(transaction.catalog());
    }
    return Optional.of(change ? transaction.change(pool) : transaction.read(pool, false));
  }

  private @Nullable PoolRow locateInMemory(Predicate<Tables> contains) {
    for (PoolRow pool : logs.byRecentUse(pools)) {
      Tables known = transaction.peek(pool);
      if (known != null && contains.test(known) && contains.test(log(pool))) {
        return pool;
      }
    }
    return null;
  }

  private @Nullable PoolRow locateByReading(Predicate<Tables> contains) {
    for (PoolRow pool : logs.byRecentUse(pools)) {
      if (contains.test(transaction.read(pool, false))) {
        return pool;
      }
    }
    return null;
  }

  void insert(PoolRow pool) {
    transaction.catalog().insert(pool);
    pools.add(pool.withVersion(1));
    transaction.addedOrMoved(pool.id());
    logs.begin(pool);
  }

  void update(PoolRow pool) {
    PoolRow listed = find(pool.id()).orElse(pool);
    boolean moved = !listed.path().equals(pool.path()) || !listed.name().equals(pool.name());
    if (!moved || !isVirtual(pool)) {
      change(pool.id()).update(pool);
      return;
    }
    CatalogTx catalog = transaction.catalog();
    catalog.update(pool.withVersion(catalog.pool(pool.id()).orElse(pool).version()));
    pools.replaceAll(each -> each.id().equals(pool.id()) ? pool : each);
    transaction.addedOrMoved(pool.id());
  }

  void delete(UUID id) {
    CatalogTx catalog = transaction.catalog();
    find(id)
        .ifPresent(pool -> {
          catalog.deletePool(id);
          pools.remove(pool);
          transaction.afterCommit(() -> logs.forget(pool));
        });
  }
}
