// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.BusyException;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProgressListener;
import io.varve.engine.catalog.Catalog;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.shared.OtherHosts;
import io.varve.image.op.Progress;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The dependencies that all parts of the engine share.
///
/// @param rows the metadata of all pools
/// @param otherHosts set once the host is known to be in a cluster
/// @param command shared by the calls of one command; null if each engine call has its own cache
public record Context(
    EngineConfig config,
    PoolLocks locks,
    Rows rows,
    AtomicReference<@Nullable OtherHosts> otherHosts,
    @Nullable CommandCache command,
    DomainNeeds domains) {

  public Context withDomains(DomainNeeds needs) {
    return new Context(config, locks, rows, otherHosts, command, needs);
  }

  public CommandCache cache() {
    return command == null ? EngineCall.cache() : command;
  }

  /// Like [#forRequest], with a cache for all its calls. It shares this context's cache, if there
  /// is one, unless it is restricted to some pools.
  public Context forCommand(ProgressListener progress, Set<String> pools) {
    Context request = forRequest(progress, pools);
    CommandCache cache = command == null || !pools.isEmpty() ? new CommandCache() : command;
    return new Context(request.config, locks, request.rows, otherHosts, cache, domains);
  }

  /// Runs a transaction. If `work` changes rows that are outdated by then, it starts over.
  public <T> T read(Catalog.Work<T> work) {
    return rows.inTransaction(work);
  }

  /// Runs a transaction that is expected to change rows; see [Rows#change].
  public void write(Consumer<CatalogTx> work) {
    rows.change(tx -> {
      work.accept(tx);
      Fence.confirmExternal();
      return Boolean.TRUE;
    });
  }

  /// The context of one request.
  ///
  /// @param pools the names of the only pools that it sees; empty for all
  public Context forRequest(ProgressListener progress, Set<String> pools) {
    Rows visible = pools.isEmpty() ? rows : rows.restrictedTo(Set.copyOf(pools)::contains);
    return new Context(config.withProgress(progress), locks, visible, otherHosts, null, domains);
  }

  /// The pools for a listing that will also read their files. Warns about each pool whose file
  /// system hangs, and omits it.
  public List<PoolRow> respondingPools() {
    List<PoolRow> responding = new ArrayList<>();
    for (PoolRow pool : read(CatalogTx::pools)) {
      try {
        rows.requireResponding(new PoolDirectory(pool));
        responding.add(pool);
      } catch (IOException | BusyException e) {
        warn("skipped pool '" + pool.name() + "'", e);
      }
    }
    return responding;
  }

  /// Those of the [#respondingPools] whose directory is there, and does not contain another pool.
  public List<PoolRow> presentPools() {
    return respondingPools().stream().filter(pool -> !new PoolDirectory(pool).isAbsent()).toList();
  }

  /// Fails unless a pool is present, responding and migrated, so that its rows are current.
  public void requireCurrent(PoolDirectory poolDir) throws IOException {
    rows.requireResponding(poolDir);
    poolDir.requirePresent();
    rows.requireWritable(poolDir);
  }

  public long now() {
    return config.clock().millis();
  }

  public UUID newId() {
    return Ids.next(config);
  }

  /// Begins a step of an operation or a job. Confirms the locks first, because a step may act on a
  /// VM or on files outside the pool, where no fence stops it.
  public void step(String operation, String step) {
    Fence.confirmHeld();
    config.steps().before(operation, step);
  }

  /// Reports a failure that the operation continues after.
  ///
  /// @param omitted what was left out or not done
  public void warn(String omitted, Exception cause) {
    config.progress().warning(omitted + ": " + Problems.of(cause).getMessage());
  }

  public Progress progress(String phase) {
    return (done, total) -> config.progress().progress(phase, done, total);
  }
}
