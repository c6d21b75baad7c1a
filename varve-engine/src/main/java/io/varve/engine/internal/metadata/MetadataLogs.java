// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import io.varve.engine.DamagedException;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.Catalog;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.metadata.PoolLog.Place;
import io.varve.engine.internal.pool.Call;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.OwnIntents;
import io.varve.engine.internal.pool.PoolFile;
import io.varve.engine.internal.pool.PoolLocks;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.pool.Rows;
import io.varve.engine.internal.pool.SetAside;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/// What is known of all pools. A virtual pool has its own books in its folder; the catalog of the
/// home folder has the list of pools, and the rows of external storage.
///
/// **Threads.** Transactions of one engine run one after another. Those of several programs exclude
/// each other only while one of them writes to the same pool.
public final class MetadataLogs implements Rows {
  private final Path externalLogs;
  private final PoolLocks locks;
  private final Catalog home;
  private final LogCache copies;
  private final CatalogMirror homeCopy;
  private final OwnIntents own;
  private final ReentrantLock lock = new ReentrantLock();
  private final Map<UUID, PoolLog> open = new LinkedHashMap<>();

  /// Pools of which the home has no rows that their books lack.
  private final Set<UUID> joined = new HashSet<>();

  /// Those of whose books the home has a copy, or got one here.
  private final Set<UUID> copied = new HashSet<>();

  private final Map<UUID, Long> uses = new HashMap<>();
  private long clock;

  /// The home's list of pools, and when it was read. A pool that has gone from there is missed by
  /// its folder; see [Call#isOfThisLook].
  private List<PoolRow> pools = List.of();

  private long poolsAt;

  private MetadataLogs(EngineConfig config, PoolLocks locks) {
    this.externalLogs = config.home().resolve("external");
    this.locks = locks;
    this.home = config.catalog();
    this.copies = new LogCache(config.home());
    this.homeCopy = new CatalogMirror(home);
    this.own = new OwnIntents(config.home());
  }

  /// What the parts of an engine share.
  public static Context context(EngineConfig config) {
    PoolLocks locks = new PoolLocks(config);
    return new Context(config, locks, new MetadataLogs(config, locks));
  }

  @Override
  public <T> T inTransaction(Work<T> work) {
    return run(work, false);
  }

  @Override
  public <T> T change(Work<T> work) {
    return run(work, true);
  }

  private <T> T run(Work<T> work, boolean changes) {
    if (lock.isHeldByCurrentThread()) {
      throw new IllegalStateException("a transaction cannot begin within another");
    }
    lock.lock();
    try {
      boolean withHome = false;
      SortedSet<UUID> alone = new TreeSet<>();
      while (true) {
        try {
          T result =
              withHome
                  ? home.inTransaction(tx -> attempt(work, tx.pools(), tx, changes, alone))
                  : attempt(work, pools(), null, changes, alone);
          open.values().forEach(this::copy);
          return result;
        } catch (RetryTransactionException again) {
          withHome |= again.needsHome();
          poolsAt = 0;
          if (again.pool() != null) {
            alone.add(again.pool());
            open.forEach((pool, book) -> {
              if (book.isHeld()) {
                alone.add(pool);
              }
            });
          }
          // The home's lock comes before those of the books.
          open.values().forEach(PoolLog::end);
        }
      }
    } finally {
      open.values().forEach(PoolLog::end);
      lock.unlock();
    }
  }

  private List<PoolRow> pools() {
    if (!Call.isOfThisLook(poolsAt)) {
      long now = System.nanoTime();
      pools = home.inTransaction(CatalogTx::pools);
      poolsAt = now;
    }
    return pools;
  }

  /// From the first copy on, the rows of the home are none that only it knows: see [#join].
  private void copy(PoolLog book) {
    UUID pool = book.site().row().id();
    boolean own = home.takesCopies() && joined.contains(pool) && !book.isCopy();
    if (own && copied.add(pool) && !copies.exists(pool)) {
      copies.keep(book);
    }
    book.copyTo(homeCopy);
  }

  /// @param alone pools whose books no other program is to change from the beginning
  private <T> T attempt(
      Work<T> work,
      List<PoolRow> pools,
      @Nullable CatalogTx rows,
      boolean changes,
      SortedSet<UUID> alone) {
    Set<UUID> joinedBefore = Set.copyOf(joined);
    boolean committing = false;
    boolean done = false;
    try {
      PoolRouter places = new PoolRouter(this, pools, rows, changes);
      alone.stream().filter(pool -> places.find(pool).isPresent()).forEach(places::change);
      T result = work.run(new RoutingTx(places));
      committing = true;
      for (PoolLog book : open.values()) {
        book.commit();
      }
      done = true;
      return result;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } finally {
      if (!done) {
        open.values().forEach(PoolLog::undo);
        forgetJoined(joinedBefore);
        if (committing) {
          // Those of one pool may have it in their file.
          open.values().forEach(PoolLog::forget);
        }
      }
    }
  }

  /// What the home added to books in a failed transaction is not in them: they are opened anew.
  private void forgetJoined(Set<UUID> before) {
    for (UUID pool : List.copyOf(joined)) {
      if (!before.contains(pool)) {
        joined.remove(pool);
        moved(pool);
      }
    }
  }

  /// MetadataLogs are waited for in the order of their pools' ids, so that two programs never wait
  /// for each other.
  boolean mayWaitFor(PoolLog book) {
    UUID pool = book.site().row().id();
    return open.entrySet().stream()
        .noneMatch(each -> each.getValue().isHeld() && each.getKey().compareTo(pool) > 0);
  }

  /// What is known of a pool whose books cannot be read any more.
  PoolLog away(PoolLog book, IOException why) {
    PoolSite site = book.site();
    PoolLog copy =
        copies.exists(site.row().id())
            ? copies.of(site, unreadable(site, why), locks)
            : book.asCopy(unreadable(site, why));
    open.put(site.row().id(), copy);
    return copy;
  }

  /// A pool is at another place from now on.
  void moved(UUID pool) {
    PoolLog book = open.remove(pool);
    if (book != null) {
      book.undo();
      book.end();
    }
  }

  /// When a pool was last asked for; later is more.
  long lastUse(UUID pool) {
    return uses.getOrDefault(pool, 0L);
  }

  /// The books of a pool, or a copy of them where they cannot be reached; null where the catalog of
  /// the home has its rows.
  ///
  /// @param rows of the home; null where they may not be asked
  @Nullable PoolLog of(PoolRow pool, @Nullable CatalogTx rows) throws IOException {
    PoolSite site = new PoolSite(pool);
    if (!site.virtual()) {
      return null;
    }
    PoolLog known = open.get(pool.id());
    if (known != null && isUsable(known, site)) {
      uses.put(pool.id(), ++clock);
      return known;
    }
    PoolLog found = find(site, rows, known);
    if (found != null) {
      open.put(pool.id(), found);
    }
    return found;
  }

  /// The log in the home that stores the feature rows of an external pool.
  PoolLog homeLog(PoolRow pool) throws IOException {
    PoolLog log = open.get(pool.id());
    if (log == null) {
      PoolSite site = new PoolSite(pool);
      Path path = externalLogs.resolve(pool.id().toString());
      io.varve.engine.file.AtomicFile.createFolder(externalLogs);
      try (PoolLocks.Held _ = locks.books(site)) {
        if (!Files.exists(path)) {
          new LogFile(path, pool.id()).writeWhole(new Tables());
        }
      }
      log = new PoolLog(new Place(site, new LogFile(path, pool.id()), null), locks);
      open.put(pool.id(), log);
    }
    return log;
  }

  private static boolean isUsable(PoolLog book, PoolSite site) {
    try {
      return book.isUsable(site);
    } catch (IOException | VarveException _) {
      return false;
    }
  }

  /// @param before what this engine knows of them
  private @Nullable PoolLog find(PoolSite site, @Nullable CatalogTx rows, @Nullable PoolLog before)
      throws IOException {
    try {
      site.requirePresent();
      if (!PoolFile.read(site.root()).hasBooks()) {
        if (rows == null) {
          throw RetryTransactionException.withHome();
        }
        if (!new PoolV1Migration(site, rows, locks, own).run()) {
          return null;
        }
      }
      PoolLog own = new PoolLog(new Place(site, fileOf(site), null), locks);
      own.read();
      join(own, rows);
      return own;
    } catch (IOException e) {
      VarveException why = unreadable(site, e);
      return before == null ? copies.of(site, why, locks) : before.asCopy(why);
    } catch (VarveException gone) {
      if (before != null) {
        return before.asCopy(gone);
      }
      if (copies.exists(site.row().id())) {
        return copies.of(site, gone, locks);
      }
      if (rows == null) {
        throw RetryTransactionException.withHome();
      }
      return null;
    }
  }

  /// The home of a second user may have rows of a pool that was taken over from another one.
  private void join(PoolLog book, @Nullable CatalogTx rows) throws IOException {
    UUID pool = book.site().row().id();
    if (joined.contains(pool)) {
      return;
    }
    // They are copies then, and may be older or newer than the books.
    if (home.takesCopies() && copies.exists(pool)) {
      joined.add(pool);
      return;
    }
    if (rows == null) {
      throw RetryTransactionException.withHome();
    }
    boolean done = false;
    try {
      if (!rows.layersOfPool(pool).isEmpty()) {
        new PoolV1Migration(book.site(), rows, locks, own).join(book, !home.takesCopies());
      }
      done = true;
      joined.add(pool);
    } finally {
      if (!done) {
        // It is not among the open ones yet, whose locks are let go at the end.
        book.undo();
        book.end();
      }
    }
  }

  private static LogFile fileOf(PoolSite site) {
    return new LogFile(site.root().resolve(LogFile.NAME), site.row().id());
  }

  private static VarveException unreadable(PoolSite site, IOException e) {
    String name = site.row().name();
    if (!(e instanceof NoSuchFileException || e instanceof DamagedLogException)) {
      VarveException why = Problems.of(e);
      return new StoreException(
          why.code(),
          "the metadata log of pool '%s' cannot be read: %s".formatted(name, why.reason()),
          why.cure(),
          e);
    }
    return new DamagedException(
        ProblemCode.CATALOG,
        e instanceof NoSuchFileException
            ? "the metadata log of pool '%s' is missing: %s".formatted(name, e.getMessage())
            : "the metadata log of pool '%s' is damaged: %s".formatted(name, e.getMessage()),
        "Rebuild it from the pool's files: varve pool rescan " + name + ".",
        e);
  }

  /// Begins the books of a pool that is new to the home. Those of a pool that has some stay.
  void begin(PoolRow pool) throws IOException {
    PoolSite site = new PoolSite(pool);
    if (!Files.exists(site.root().resolve(LogFile.NAME))) {
      write(site, pool, new Tables());
    }
  }

  private static void write(PoolSite site, PoolRow pool, Tables tables) throws IOException {
    tables.pools.restore(pool.id(), pool.withVersion(1));
    fileOf(site).writeWhole(tables);
  }

  void forget(UUID pool) {
    moved(pool);
    copies.delete(pool);
  }

  @Override
  public @Nullable VarveException damage(PoolSite site) throws IOException {
    if (!site.virtual() || !PoolFile.read(site.root()).hasBooks()) {
      return null;
    }
    try {
      fileOf(site).read(new Tables());
      return null;
    } catch (DamagedLogException | NoSuchFileException e) {
      return unreadable(site, e);
    }
  }

  @Override
  public boolean hadBooks(PoolSite site) {
    UUID pool = site.row().id();
    return Files.exists(site.root().resolve(LogFile.NAME))
        || copies.exists(pool)
        || home.<Boolean>inTransaction(tx -> tx.layersOfPool(pool).isEmpty());
  }

  @Override
  public void renew(PoolSite site) throws IOException {
    lock.lock();
    try {
      PoolLog known = open.remove(site.row().id());
      Tables tables = known == null ? copies.of(site.row().id()) : known.read();
      // What was under way then is judged by the files.
      tables.intents.clear();
      tables.jobs.clear();
      Path file = site.root().resolve(LogFile.NAME);
      if (Files.exists(file)) {
        new SetAside(site).take(file);
      }
      PoolRow row = tables.pools.get(site.row().id());
      write(site, row == null ? site.row() : row, tables);
    } finally {
      lock.unlock();
    }
  }

  @Override
  public void close() {
    lock.lock();
    try {
      open.values().stream()
          .filter(book -> !book.isCopy() && book.site().virtual())
          .forEach(copies::keep);
      open.clear();
    } finally {
      lock.unlock();
      home.close();
    }
  }
}
