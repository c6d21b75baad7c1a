// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.EngineConfig;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.DomainNeeds;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Rows;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The metadata of all pools of one engine, or a restricted view of it.
///
/// Thread-safe. Transactions exclude each other only while they change the same pool, or use the
/// catalog.
public final class MetadataLogs implements Rows {
  private final OpenLogs logs;

  /// Null if all pools are visible.
  private final @Nullable Predicate<String> restriction;

  private MetadataLogs(OpenLogs logs, @Nullable Predicate<String> restriction) {
    this.logs = logs;
    this.restriction = restriction;
  }

  /// Opens the metadata without any feature's migration step.
  public static Context context(EngineConfig config) {
    return context(config, List.of());
  }

  /// Opens the metadata. Pools are read, and migrated with these steps, on first use.
  public static Context context(EngineConfig config, List<MigrationStep> steps) {
    PoolLocks locks = new PoolLocks(config);
    AtomicReference<@Nullable Context> context = new AtomicReference<>();
    PoolMigration migration = new PoolMigration(() -> Objects.requireNonNull(context.get()), steps);
    Context created =
        new Context(
            config,
            locks,
            new MetadataLogs(new OpenLogs(config, locks, migration), null),
            new AtomicReference<>(),
            null,
            DomainNeeds.NONE);
    context.set(created);
    return created;
  }

  private Predicate<String> visible() {
    return restriction == null ? _ -> true : restriction;
  }

  @Override
  public <T> T inTransaction(Work<T> work) {
    return logs.run(visible(), false, work);
  }

  @Override
  public <T> T change(Work<T> work) {
    return logs.run(visible(), true, work);
  }

  @Override
  public Rows restrictedTo(Predicate<String> poolName) {
    return new MetadataLogs(logs, visible().and(poolName));
  }

  @Override
  public boolean isRestricted() {
    return restriction != null;
  }

  @Override
  public @Nullable VarveException unavailable(PoolDirectory poolDir) {
    return inTransaction(
            tx -> Optional.ofNullable(((RoutingTx) tx).unavailable(poolDir.row().id())))
        .orElse(null);
  }

  @Override
  public <T> T readCurrent(UUID pool, Work<T> query) {
    return inTransaction(tx -> {
      boolean virtual = tx.pool(pool).filter(PoolRouter::isVirtual).isPresent();
      VarveException outdated = virtual ? ((RoutingTx) tx).unavailable(pool) : null;
      if (outdated != null && ClusterRow.of(tx, pool).isPresent()) {
        throw outdated;
      }
      return query.run(tx);
    });
  }

  @Override
  public void requireResponding(PoolDirectory poolDir) throws IOException {
    logs.of(poolDir.row()).probe();
  }

  @Override
  public boolean isMigrated(PoolDirectory poolDir) {
    PoolLog log = logs.of(poolDir.row());
    return logs.migration().permitsChanges(log, log.lastKnown(null));
  }

  @Override
  public void requireWritable(PoolDirectory poolDir) {
    PoolLog log = logs.of(poolDir.row());
    if (!logs.migration().permitsChanges(log, log.peek())) {
      PoolLog.Reading reading = log.read(null);
      if (reading.unavailable() == null && !logs.migration().permitsChanges(log, reading.state())) {
        logs.migration().require(log);
      }
    }
    VarveException refusal = hostRefusal(poolDir);
    if (refusal != null) {
      throw refusal;
    }
  }

  @Override
  public @Nullable VarveException hostRefusal(PoolDirectory poolDir) {
    if (!poolDir.virtual()) {
      return null;
    }
    PoolLog log = logs.of(poolDir.row());
    return log.hosts().refusal(log.read(null).state().tables());
  }

  @Override
  public @Nullable VarveException damage(PoolDirectory poolDir) throws IOException {
    return logs.of(poolDir.row()).damage();
  }

  @Override
  public Optional<String> lostTransactions(PoolDirectory poolDir) {
    return logs.of(poolDir.row()).cache().loss();
  }

  @Override
  public void rescanned(PoolDirectory poolDir) throws IOException {
    logs.of(poolDir.row()).cache().clearLoss();
  }

  @Override
  public boolean hadLog(PoolDirectory poolDir) {
    PoolLog log = logs.of(poolDir.row());
    return Files.exists(log.path())
        || log.cache().exists()
        || logs.catalog()
            .<Boolean>inTransaction(tx -> tx.layersOfPool(poolDir.row().id()).isEmpty());
  }

  @Override
  public void renew(PoolDirectory poolDir, Fence poolFence) throws IOException {
    logs.of(poolDir.row()).renew(poolFence);
  }

  @Override
  public void shareReserve(PoolDirectory poolDir) throws IOException {
    if (poolDir.virtual() && LogFile.isFull(poolDir.root())) {
      try (LogWriter writer = Objects.requireNonNull(logs.of(poolDir.row()).lock(true))) {
        writer.shrinkReserve();
      }
    }
  }

  @Override
  public void close() {
    if (!isRestricted()) {
      logs.close();
    }
  }
}
