// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import io.varve.engine.catalog.CatalogConflictException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.pool.PoolSite;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Where the rows of each pool are, within one transaction: in its books, or at home.
final class PoolRouter {
  private static final Tables NOTHING = new Tables();

  private final MetadataLogs books;
  private final List<PoolRow> pools;
  private final @Nullable CatalogTx home;
  private final boolean changes;

  /// @param pools of the home's list
  /// @param home null where none of its rows may be needed
  /// @param changes the transaction is going to change rows
  PoolRouter(MetadataLogs books, List<PoolRow> pools, @Nullable CatalogTx home, boolean changes) {
    this.books = books;
    this.pools = new ArrayList<>(pools);
    this.home = home;
    this.changes = changes;
  }

  List<PoolRow> all() {
    return List.copyOf(pools);
  }

  Optional<PoolRow> find(UUID id) {
    for (PoolRow pool : pools) {
      if (pool.id().equals(id)) {
        return Optional.of(pool);
      }
    }
    return Optional.empty();
  }

  private CatalogTx home() {
    if (home == null) {
      throw RetryTransactionException.withHome();
    }
    return home;
  }

  /// Null for a pool whose rows are at home.
  private @Nullable PoolLog book(PoolRow pool) {
    try {
      return books.of(pool, home);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// Of a pool that cannot be read now, what was last known.
  private Tables read(PoolLog book, boolean toChange) {
    try {
      return toChange ? book.readToChange(books.mayWaitFor(book)) : book.read();
    } catch (IOException e) {
      return books.away(book, e).readCopy();
    }
  }

  private Tables change(PoolLog book) {
    try {
      return book.change(books.mayWaitFor(book));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// The log that stores a pool's feature rows; for external storage it is in the home.
  private @Nullable PoolLog log(PoolRow pool) {
    try {
      return new PoolSite(pool).virtual() ? book(pool) : books.homeLog(pool);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  Tables readLog(UUID pool) {
    return find(pool).map(this::log).map(log -> read(log, changes)).orElse(NOTHING);
  }

  Tables changeLog(UUID pool) {
    return change(
        find(pool)
            .map(this::log)
            .orElseThrow(() -> new CatalogConflictException("pool " + pool + " no longer exists")));
  }

  CatalogTx read(UUID pool) {
    PoolRow row = find(pool).orElse(null);
    if (row == null) {
      return NOTHING;
    }
    PoolLog book = book(row);
    return book == null ? home() : read(book, changes);
  }

  /// @throws CatalogConflictException if there is no such pool any more
  CatalogTx change(UUID pool) {
    PoolRow row =
        find(pool)
            .orElseThrow(() -> new CatalogConflictException("pool " + pool + " no longer exists"));
    PoolLog book = book(row);
    return book == null ? home() : change(book);
  }

  /// The books that [#everywhere] begins with, where most searches end. No rows if there are none.
  CatalogTx lastUsed() {
    PoolRow last = null;
    for (PoolRow pool : pools) {
      if (last == null || books.lastUse(pool.id()) > books.lastUse(last.id())) {
        last = pool;
      }
    }
    PoolLog book = last == null ? null : book(last);
    return book == null ? NOTHING : read(book, false);
  }

  /// All places that have rows, one after another as they are asked for.
  Iterable<CatalogTx> everywhere() {
    return () -> Stream.concat(booksByUse().map(book -> read(book, false)), homes()).iterator();
  }

  private Stream<PoolLog> booksByUse() {
    List<PoolRow> order = new ArrayList<>(pools);
    order.sort((a, b) -> Long.compare(books.lastUse(b.id()), books.lastUse(a.id())));
    return order.stream().map(this::book).flatMap(Stream::ofNullable);
  }

  private Stream<CatalogTx> homes() {
    return Stream.of(true).filter(_ -> anyAtHome()).map(_ -> home());
  }

  private boolean anyAtHome() {
    return pools.stream().anyMatch(pool -> book(pool) == null);
  }

  /// True if this place is the one for the rows of a pool. A home may have copies of others.
  boolean has(CatalogTx place, UUID pool) {
    PoolRow row = find(pool).orElse(null);
    if (row == null) {
      return false;
    }
    PoolLog book = book(row);
    return book == null ? place == home : read(book, false) == place;
  }

  /// The place of a row that is found by its id alone; the home's where no books have it.
  Optional<CatalogTx> readWhere(Predicate<Tables> condition) {
    return where(condition).<CatalogTx>map(book -> read(book, false)).or(() -> homes().findFirst());
  }

  Optional<CatalogTx> changeWhere(Predicate<Tables> condition) {
    return where(condition).<CatalogTx>map(this::change).or(() -> homes().findFirst());
  }

  private Optional<PoolLog> where(Predicate<Tables> condition) {
    return booksByUse().filter(book -> condition.test(read(book, false))).findFirst();
  }

  /// A pool as its books have it, under the name and at the place that the home has.
  PoolRow whole(PoolRow row) {
    PoolLog book = book(row);
    PoolRow own = book == null ? null : read(book, changes).pools.get(row.id());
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

  void insert(PoolRow pool) {
    home().insert(pool);
    pools.add(pool.withVersion(1));
    if (new PoolSite(pool).virtual()) {
      try {
        books.begin(pool);
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  /// Name and place are the home's; all else is in the books.
  void update(PoolRow pool) {
    PoolRow listed = find(pool.id()).orElse(pool);
    boolean moved = !listed.path().equals(pool.path()) || !listed.name().equals(pool.name());
    if (!moved || !new PoolSite(pool).virtual()) {
      change(pool.id()).update(pool);
      return;
    }
    home().update(pool.withVersion(home().pool(pool.id()).orElse(pool).version()));
    pools.replaceAll(each -> each.id().equals(pool.id()) ? pool : each);
    books.moved(pool.id());
  }

  void delete(UUID id) {
    home().deletePool(id);
    pools.removeIf(pool -> pool.id().equals(id));
    books.forget(id);
  }
}
