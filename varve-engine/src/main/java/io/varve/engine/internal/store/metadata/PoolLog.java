// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.Catalog;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Rows;
import io.varve.engine.internal.store.pool.SetAside;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/// One engine's access to the log of one pool. A virtual pool's log is in its directory. An
/// external pool's is in the home, and contains only feature rows.
///
/// Thread-safe. Readers share immutable [LogState]s and take no lock.
final class PoolLog {
  private static final Duration LOCK_POLL = Duration.ofMillis(2);
  private static final Duration LOCK_WAIT = Duration.ofSeconds(10);

  /// The rows that a transaction reads.
  ///
  /// @param unavailable why the log cannot be read; `state` is then the last known one
  record Reading(LogState state, @Nullable VarveException unavailable) {}

  /// @param nanos when the read began, or when the commit had ended
  private record Timed(LogState state, long nanos) {}

  /// Fetches the part of the log that follows a known state.
  @FunctionalInterface
  interface Source {
    LogFormat.Chunk after(@Nullable LogState known) throws IOException;
  }

  private final PoolDirectory poolDir;
  private final Path path;
  private final LogFormat format;
  private final EngineConfig config;
  private final PoolLocks locks;
  private final LogCache cache;
  private final BoundedIo io;
  private final HostAdmission hosts;
  private final AtomicReference<@Nullable Timed> latest = new AtomicReference<>();

  /// Queues this engine's writers, which would otherwise poll the file lock against each other.
  private final ReentrantLock writers = new ReentrantLock(true);

  /// The newest transaction that this home has confirmed as durable.
  private volatile CommitLine acknowledged;

  private volatile @Nullable LogState cached;

  PoolLog(PoolDirectory poolDir, EngineConfig config, PoolLocks locks) {
    UUID pool = poolDir.row().id();
    this.poolDir = poolDir;
    this.path =
        poolDir.virtual()
            ? poolDir.root().resolve(Rows.FILE_NAME)
            : config.home().resolve("external").resolve(pool.toString());
    this.format = new LogFormat(path, pool);
    this.config = config;
    this.locks = locks;
    this.cache = new LogCache(config.home(), poolDir.row(), config.progress()::warning);
    this.io = new BoundedIo(poolDir);
    this.hosts = new HostAdmission(poolDir, config.home());
    this.acknowledged = cache.lastCommit();
  }

  PoolDirectory poolDir() {
    return poolDir;
  }

  Path path() {
    return path;
  }

  HostAdmission hosts() {
    return hosts;
  }

  LogCache cache() {
    return cache;
  }

  /// The newest state that this engine has seen. Does no I/O.
  @Nullable LogState peek() {
    Timed known = latest.get();
    return known == null ? null : known.state();
  }

  /// Reads new transactions. If the log is unavailable, returns the last known rows.
  ///
  /// @param catalog the catalog transaction that this thread is in, if any
  Reading read(@Nullable CatalogTx catalog) {
    Timed known = latest.get();
    if (known != null && known.state().file() != null && EngineCall.isRecent(known.nanos())) {
      return new Reading(known.state(), null);
    }
    try {
      return new Reading(refresh(before -> onPool(() -> fetch(before))), null);
    } catch (NoLogYet _) {
      return new Reading(catalogRows(catalog), null);
    } catch (IOException e) {
      return new Reading(lastKnown(catalog), unreadable(e));
    } catch (VarveException e) {
      return new Reading(lastKnown(catalog), e);
    }
  }

  /// A caller that holds a lock in the pool must see current rows, however long that takes. Any
  /// other may only be searching or listing, and must not hang with this pool.
  private <T> T onPool(Problems.Body<T> action) throws IOException {
    return !poolDir.virtual() || Fence.isHeld(poolDir) ? action.run() : io.call(action);
  }

  /// The pool predates its log.
  private static final class NoLogYet extends IOException {
    private static final long serialVersionUID = 1L;
  }

  private LogFormat.Chunk fetch(@Nullable LogState known) throws IOException {
    IOException failure = null;
    LogFormat.Chunk chunk = null;
    try {
      chunk = LogFile.read(path, known);
      if (chunk.offset() > 0 && known != null && known.isCurrentFormat()) {
        return chunk;
      }
    } catch (IOException e) {
      failure = e;
    }
    boolean expected =
        poolDir.virtual()
            ? poolDir.requirePoolFile().hasBooks() || (chunk != null && LogFormat.isCurrent(chunk))
            : !(failure instanceof NoSuchFileException);
    if (!expected) {
      throw new NoLogYet();
    }
    if (chunk == null) {
      throw Objects.requireNonNull(failure);
    }
    return chunk;
  }

  /// Applies new transactions, and notices if acknowledged ones have disappeared.
  LogState refresh(Source source) throws IOException {
    CommitLine expected = acknowledged;
    long nanos = System.nanoTime();
    LogState known = peek();
    List<CommitLine> sameNumber = new ArrayList<>();
    LogState state =
        format.decode(
            known,
            source.after(known),
            commit -> {
              if (commit.number() == expected.number()) {
                sameNumber.add(commit);
              }
            });
    if (state.last().number() < expected.number()
        || !sameNumber.stream().allMatch(expected::equals)) {
      acknowledged = CommitLine.NONE;
      config.progress().warning(cache.recordLoss(expected, state.last()));
    } else if (known == null) {
      cache.loss().map(cache::lossWarning).ifPresent(config.progress()::warning);
    }
    return publish(state, nanos);
  }

  private LogState publish(LogState state, long nanos) {
    Timed fresh = new Timed(state, nanos);
    // A slow reader must not hide a commit that happened meanwhile.
    latest.updateAndGet(old -> old == null || nanos - old.nanos() >= 0 ? fresh : old);
    return state;
  }

  LogState committed(LogState state) {
    acknowledged = state.last();
    return publish(state, System.nanoTime());
  }

  /// Returns the rows in memory, falling back to the home's cached copy and then to the catalog.
  LogState lastKnown(@Nullable CatalogTx catalog) {
    LogState known = peek();
    if (known == null && cached == null) {
      cached = cache.read();
    }
    known = known == null ? cached : known;
    return known == null ? catalogRows(catalog) : known;
  }

  private LogState catalogRows(@Nullable CatalogTx catalog) {
    if (!poolDir.virtual()) {
      return LogState.of(new Tables());
    }
    Catalog.Work<Tables> query = tx -> PoolV1Migration.rows(tx, poolDir.row());
    return LogState.of(
        catalog == null ? config.catalog().inTransaction(query) : query.run(catalog));
  }

  /// @throws BusyException if the pool's file system hangs
  void probe() throws IOException {
    io.call(() -> Files.exists(poolDir.root()) && Files.exists(poolDir.folder()));
  }

  /// Locks the log. The caller closes the writer in the same thread.
  ///
  /// @return null if it is locked and `wait` is false
  /// @throws BusyException if it stays locked
  @Nullable LogWriter lock(boolean wait) throws IOException {
    if (!(wait ? awaitTurn() : writers.tryLock())) {
      return lockedElsewhere(wait);
    }
    LogWriter writer = null;
    try {
      writer = LogWriter.tryOpen(this, locks);
      for (long i = LOCK_WAIT.dividedBy(LOCK_POLL); writer == null && wait && i > 0; i--) {
        config.pause().pause(LOCK_POLL);
        writer = LogWriter.tryOpen(this, locks);
      }
      return writer == null ? lockedElsewhere(wait) : writer;
    } finally {
      if (writer == null) {
        writers.unlock();
      }
    }
  }

  /// Waits for as long as the writers ahead make progress. Ignores interrupts, because a cancelled
  /// operation still needs transactions to roll back.
  private boolean awaitTurn() {
    boolean interrupted = false;
    try {
      while (true) {
        CommitLine before = acknowledged;
        try {
          if (writers.tryLock(LOCK_WAIT.toMillis(), TimeUnit.MILLISECONDS)) {
            return true;
          }
          if (before.equals(acknowledged)) {
            return false;
          }
        } catch (InterruptedException _) {
          interrupted = true;
        }
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private @Nullable LogWriter lockedElsewhere(boolean waited) {
    if (!waited) {
      return null;
    }
    throw new BusyException(
        ProblemCode.BUSY,
        "another process has locked the metadata log of pool '" + poolDir.row().name() + "'",
        "Stop the Varve process that hangs, or check the pool's storage, then try again.");
  }

  void writerClosed() {
    writers.unlock();
  }

  /// Writes a complete log under the log's name, atomically and durably.
  LogState write(Fence fence, Tables tables, int version, long number) throws IOException {
    LogFormat.Encoded encoded = format.whole(tables, version, number);
    LogFile.requireReadable(path, encoded.bytes().length);
    if (!poolDir.virtual()) {
      AtomicFile.createFolder(LayerFiles.folderOf(path));
    }
    fence.write(path, encoded.bytes());
    int length = encoded.bytes().length;
    // Without a file key the next read starts over: another writer may have replaced it already.
    return committed(new LogState(tables, version, null, length, length, encoded.commit()));
  }

  /// Reads the whole log. Returns its damage, or null if it is intact.
  @Nullable VarveException damage() throws IOException {
    try {
      format.decode(null, fetch(null), _ -> {});
      return null;
    } catch (NoLogYet _) {
      return null;
    } catch (DamagedLogException | NoSuchFileException e) {
      return unreadable(e);
    }
  }

  /// Replaces a damaged or missing log with what can be recovered, and sets the old file aside. The
  /// caller holds the pool's lock, and then corrects the rows from the layers.
  void renew(Fence poolFence) throws IOException {
    if (!Files.isRegularFile(path)) {
      renew(poolFence, lastKnown(null));
      return;
    }
    // A process that has read past the damage could still append.
    try (LogWriter writer = Objects.requireNonNull(lock(true))) {
      LogState known = lastKnown(null);
      try {
        known = format.salvage(known, LogFile.read(path, null));
      } catch (DamagedLogException _) {
        // Too long to be a log. It is set aside like any other.
      }
      renew(writer.fence(), known);
    }
  }

  private void renew(Fence fence, LogState known) throws IOException {
    Tables tables = known.tables().fork();
    // The files decide about operations that were in progress.
    List.copyOf(tables.intents.all()).forEach(intent -> tables.intents.unload(intent.id()));
    List.copyOf(tables.jobs.all()).forEach(job -> tables.jobs.unload(job.id()));
    if (poolDir.virtual() && Files.exists(path)) {
      new SetAside(poolDir).take(path);
    }
    create(fence, tables, Math.max(known.last().number(), acknowledged.number()) + 1);
  }

  /// Writes a first log, in the format that the pool's users expect.
  void create(Fence fence, Tables tables, long number) throws IOException {
    if (poolDir.virtual() && tables.pools.get(poolDir.row().id()) == null) {
      tables.pools.load(poolDir.row().withVersion(1));
    }
    boolean current = !poolDir.virtual() || PoolFile.read(poolDir.root()).isCurrent();
    if (current) {
      hosts.record(tables);
      if (poolDir.virtual()) {
        ClusterRow.set(tables, poolDir.row().id(), PoolFile.read(poolDir.root()).cluster(), false);
      }
    }
    write(fence, tables, current ? LogFormat.CURRENT : LogFormat.LEGACY, number);
  }

  /// Updates the home's copy, unless it is already as new as what this engine has seen.
  void updateCache() {
    LogState known = peek();
    if (known == null
        || (cache.lastCommit().number() >= known.last().number() && acknowledged.number() > 0)) {
      return;
    }
    try {
      cache.store(onPool(() -> LogCache.Content.of(path, known)), known.tables());
    } catch (IOException | BusyException _) {
      // The copy is only a fallback. The next command that reaches the pool updates it.
    }
  }

  /// Explains a failure to open or read the log for a change.
  RuntimeException explain(IOException e) {
    if (e instanceof NoSuchFileException || e instanceof DamagedLogException) {
      try {
        poolDir.requirePresent();
      } catch (IOException | VarveException gone) {
        return Problems.of(gone);
      }
      return unreadable(e);
    }
    return new UncheckedIOException(e);
  }

  private VarveException unreadable(IOException e) {
    String name = poolDir.row().name();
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
        "the metadata log of pool '%s' is %s: %s"
            .formatted(
                name, e instanceof NoSuchFileException ? "missing" : "damaged", e.getMessage()),
        "Rebuild it from the pool's files: varve pool rescan " + name + ".",
        e);
  }
}
