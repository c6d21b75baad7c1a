// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.row.RawRow;
import io.varve.engine.internal.store.row.RawRows;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Migrates a pool, and this home's files about it, to format 3 on first use.
///
/// | step | recorded by |
/// |---|---|
/// | `import`: give a format 1 pool a log | the next step |
/// | `pool-file`: raise the version, which older programs refuse | `varve-pool.json` |
/// | `log`: rewrite the log, which stops their transactions too | its header, and a `migration` row |
/// | `join`: add format 1 rows that only this home has | the last step |
/// | each [MigrationStep#migratePool] | deleting the `migration` row |
/// | each [MigrationStep#migrateHome] | the file `migrated/<pool id>` in the home |
///
/// Each step is idempotent, so an interrupted migration resumes on the next use. Until the last one
/// has succeeded, the pool can be read but not changed.
final class PoolMigration {
  private static final String OPERATION = "migrate";
  private static final Duration POLL = Duration.ofMillis(20);

  /// Reads do not repeat a failed attempt sooner.
  private static final Duration RETRY = Duration.ofSeconds(1);

  /// The pools that this thread is migrating. It may change them.
  private static final ScopedValue<Set<PoolLog>> RUNNING = ScopedValue.newInstance();

  private record Failure(VarveException why, long nanos) {}

  private final Supplier<Context> context;
  private final List<MigrationStep> steps;
  private final Set<UUID> homeMigrated = ConcurrentHashMap.newKeySet();
  private final Map<UUID, Failure> failures = new ConcurrentHashMap<>();
  private final Set<UUID> warned = ConcurrentHashMap.newKeySet();

  PoolMigration(Supplier<Context> context, List<MigrationStep> steps) {
    this.context = context;
    this.steps = List.copyOf(steps);
  }

  private static UUID id(PoolLog log) {
    return log.poolDir().row().id();
  }

  private static Set<PoolLog> running() {
    return RUNNING.orElse(Set.of());
  }

  private Path marker(PoolLog log) {
    return context.get().config().home().resolve("migrated").resolve(id(log).toString());
  }

  boolean isHomeMigrated(PoolLog log) {
    if (!homeMigrated.contains(id(log)) && Files.exists(marker(log))) {
      homeMigrated.add(id(log));
    }
    return homeMigrated.contains(id(log));
  }

  void markHomeMigrated(PoolLog log) throws IOException {
    AtomicFile.createFolder(LayerFiles.folderOf(marker(log)));
    AtomicFile.of(marker(log)).write("");
  }

  void forget(PoolLog log) throws IOException {
    homeMigrated.remove(id(log));
    failures.remove(id(log));
    AtomicFile.of(marker(log)).delete();
  }

  /// @param state null if the log has not been read
  boolean permitsChanges(PoolLog log, @Nullable LogState state) {
    return state != null
        && (running().contains(log)
            ? state.isCurrentFormat()
            : state.isMigrated() && isHomeMigrated(log));
  }

  /// True if a transaction that has read this state should call [#attempt].
  boolean isDue(PoolLog log, LogState state) {
    if (permitsChanges(log, state) || running().contains(log)) {
      failures.remove(id(log));
      return false;
    }
    Failure last = failures.get(id(log));
    return last == null || System.nanoTime() - last.nanos() > RETRY.toNanos();
  }

  /// Why the pool cannot be changed yet.
  VarveException refusal(PoolLog log) {
    Failure last = failures.get(id(log));
    return last == null ? busy(log, "its migration has not run", "Try again.") : last.why();
  }

  /// Warns once that feature rows are missing because the migration is blocked.
  void warnIfBlocked(PoolLog log) {
    Failure last = failures.get(id(log));
    if (last != null && !running().contains(log) && warned.add(id(log))) {
      context
          .get()
          .warn(
              "schedules, remarks, VMs and replication of pool '%s' are not shown"
                  .formatted(log.poolDir().row().name()),
              last.why());
    }
  }

  /// Migrates if nothing is in the way, and otherwise records the reason.
  void attempt(PoolLog log) {
    attempt(log, Duration.ZERO);
  }

  /// Migrates, waiting as long as for any lock for the commands of an older release.
  void require(PoolLog log) {
    VarveException failure = attempt(log, context.get().config().lockWait());
    if (failure != null) {
      throw failure;
    }
  }

  private @Nullable VarveException attempt(PoolLog log, Duration wait) {
    Set<PoolLog> running = new HashSet<>(running());
    running.add(log);
    PoolLocks locks = context.get().locks();
    PoolDirectory poolDir = log.poolDir();
    try (PoolLocks.Held _ = locks.homeMigration(poolDir);
        PoolLocks.Held _ =
            poolDir.virtual() && !read(log).isMigrated()
                ? locks.poolMigration(poolDir)
                : PoolLocks.nothing()) {
      ScopedValue.where(RUNNING, running).call(() -> run(log, wait));
      failures.remove(id(log));
      return null;
    } catch (IOException | RuntimeException e) {
      VarveException why = explain(log, Problems.of(e));
      failures.put(id(log), new Failure(why, System.nanoTime()));
      return why;
    }
  }

  private static VarveException explain(PoolLog log, VarveException why) {
    String reason =
        "pool '%s' is read-only until it is migrated to the current format: %s"
            .formatted(log.poolDir().row().name(), why.reason());
    return switch (why) {
      case BusyException _ -> new BusyException(why.code(), reason, why.cure(), why);
      case DamagedException _ -> new DamagedException(why.code(), reason, why.cure(), why);
      default -> new StoreException(why.code(), reason, why.cure(), why);
    };
  }

  private static VarveException busy(PoolLog log, String reason, String cure) {
    return explain(log, new BusyException(ProblemCode.BUSY, reason, cure));
  }

  private static LogState read(PoolLog log) {
    PoolLog.Reading reading = log.read(null);
    if (reading.unavailable() != null) {
      throw reading.unavailable();
    }
    return reading.state();
  }

  private boolean run(PoolLog log, Duration wait) throws IOException {
    Context context = this.context.get();
    PoolDirectory poolDir = log.poolDir();
    // Another process may have finished while this one waited for the lock.
    LogState state = read(log);
    if (state.isMigrated() && isHomeMigrated(log)) {
      return true;
    }
    OldServers.requireNoneInHome(context.config().home());
    if (!state.isCurrentFormat()) {
      raiseFormat(log, wait);
    }
    if (poolDir.virtual() && !isHomeMigrated(log)) {
      context.step(OPERATION, "join");
      new PoolV1Migration(context, log).join();
    }
    if (!read(log).isMigrated()) {
      for (MigrationStep step : steps) {
        context.step(OPERATION, "pool-" + step.name());
        step.migratePool(context, poolDir);
      }
      context.step(OPERATION, "pool-done");
      RawRow pending = LogState.MIGRATION_PENDING;
      context.write(tx -> ((RawRows) tx).deleteRawRow(id(log), pending.kind(), pending.key()));
    }
    if (!isHomeMigrated(log)) {
      for (MigrationStep step : steps) {
        context.step(OPERATION, "home-" + step.name());
        step.migrateHome(context, poolDir);
      }
      context.step(OPERATION, "home-done");
      markHomeMigrated(log);
    }
    return true;
  }

  /// Locks older programs out. None of them may be in the middle of anything.
  private void raiseFormat(PoolLog log, Duration wait) throws IOException {
    Context context = this.context.get();
    PoolDirectory poolDir = log.poolDir();
    try (PoolLocks.Held held = excludeAll(poolDir, wait)) {
      if (poolDir.virtual()) {
        OldServers.requireNoneUsing(poolDir);
        PoolFile file = poolDir.requirePoolFile();
        if (!file.hasBooks()) {
          context.step(OPERATION, "import");
          new PoolV1Migration(context, log).createLog(held.fence());
        }
        context.step(OPERATION, "pool-file");
        PoolLocks.prepareWork(poolDir.root());
        held.fence()
            .write(poolDir.root().resolve(PoolFile.FILE_NAME), file.withBooks(true).bytes());
      }
      context.step(OPERATION, "log");
      LogState old = read(log);
      Tables tables = old.tables().fork();
      tables.raw.load(LogState.MIGRATION_PENDING);
      log.write(held.fence(), tables, LogFormat.CURRENT, old.last().number() + 1);
    }
  }

  private PoolLocks.Held excludeAll(PoolDirectory poolDir, Duration wait) throws IOException {
    for (long left = wait.dividedBy(POLL); true; left--) {
      PoolLocks.Held held = context.get().locks().tryEverything(poolDir);
      if (held != null) {
        return held;
      }
      if (left <= 0) {
        throw new BusyException(
            ProblemCode.BUSY,
            "a command, job or server of an older release is using it",
            "Wait for it to finish, or stop it, then try again. VMs can keep running.");
      }
      Waits.pause(context.get().config(), POLL);
    }
  }
}
