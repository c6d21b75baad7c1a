// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.serve;

import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.disk.merge.DeferredMerges;
import io.varve.engine.internal.disk.merge.JobLayers;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.model.JobState;
import io.varve.engine.model.NodeRole;
import io.varve.engine.serve.DiskHost.Known;
import io.varve.engine.serve.DiskHost.Use;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Runs the jobs of the families whose disks a writer in this process uses. If no job is waiting, a
/// call only reads the metadata log, however many disks are open.
final class WriterJobs {
  /// A run writes to the metadata log even if no job can proceed, so it is repeated only once a
  /// minute unless something changes.
  private static final long TRY_AGAIN = 60_000;

  /// A family's jobs, and the state that determines whether they can proceed.
  ///
  /// @param disks the disks that the server uses, by key
  private record Waiting(Map<String, Use> disks, List<LayerRow> layers, Map<UUID, JobState> jobs) {
    boolean isOpen() {
      return disks.containsValue(Use.OPEN);
    }
  }

  /// @param due when the next run is, unless something changes
  private record Seen(Waiting waiting, long due) {}

  private final Context context;
  private final JobRunner jobs;
  private final DeferredMerges staying;

  /// By family. Guarded by this.
  private final Map<UUID, Seen> seen = new HashMap<>();

  /// Families of which the server has closed a disk or snapshot since the last call.
  private final Set<UUID> closed = ConcurrentHashMap.newKeySet();

  private volatile @Nullable UUID atWork;

  WriterJobs(Context context, JobRunner jobs, DeferredMerges staying) {
    this.context = context;
    this.jobs = jobs;
    this.staying = staying;
  }

  /// True while jobs of this family run here.
  boolean isAtWork(UUID family) {
    return family.equals(atWork);
  }

  /// Schedules a retry of jobs that may have waited for a client. Comparing states would miss one
  /// that connects and leaves between two calls. Thread-safe and non-blocking.
  void clientLeft(UUID family) {
    closed.add(family);
  }

  synchronized void run(Function<Known, Use> uses, Consumer<String> log) {
    for (UUID family : List.copyOf(closed)) {
      closed.remove(family);
      seen.remove(family);
    }
    staying.queue(layer -> isFree(layer, uses));
    Map<UUID, List<JobRow>> ready =
        Problems.guard(() -> context.read(tx -> tx.jobs())).stream()
            .filter(job -> job.state().ready())
            .collect(Collectors.groupingBy(JobRow::family));
    seen.keySet().retainAll(ready.keySet());
    ready.forEach((family, rows) -> {
      try {
        Problems.guard(() -> runIfDue(family, waiting(family, rows, uses)));
      } catch (VarveException e) {
        log.accept("jobs of %s: %s".formatted(rows.getFirst().subject(), e.reason()));
      }
    });
  }

  /// True for a layer of a served disk that no client writes to.
  private boolean isFree(LayerRow layer, Function<Known, Use> uses) {
    Use use =
        context
            .read(tx -> tx.disk(layer.disk()).flatMap(disk -> known(tx, disk)))
            .map(uses)
            .orElse(Use.NONE);
    return use == Use.RESTING || (use == Use.OPEN && layer.role() != NodeRole.ACTIVE);
  }

  private Set<UUID> runIfDue(UUID family, Waiting now) throws IOException {
    if (!isDue(family, now) || now.disks.isEmpty() || now.disks.containsValue(Use.AWAITED)) {
      return Set.of();
    }
    seen.put(family, new Seen(now, context.now() + TRY_AGAIN));
    atWork = family;
    try {
      Predicate<JobRow> own = job -> job.family().equals(family);
      Set<UUID> run = jobs.runAll(own.and(job -> now.isOpen() || !locksVmOut(job, now)));
      if (!now.layers.equals(context.read(tx -> tx.layersOfFamily(family)))) {
        // A flattened clone has left the family. Its older merges here have nothing more to do.
        jobs.runAll(own.and(job -> context.read(tx -> JobLayers.of(tx, job)).isEmpty()));
      }
      return run;
    } finally {
      atWork = null;
    }
  }

  /// Closed disks wait for the next call: a client may be connecting again, or a command may be
  /// about to run its own job.
  private boolean isDue(UUID family, Waiting now) {
    Seen last = seen.get(family);
    if (last != null && last.waiting.equals(now)) {
      return context.now() >= last.due;
    }
    seen.put(family, new Seen(now, 0));
    return now.isOpen();
  }

  /// A job yields to the server's clients, but not to a QEMU that opens the file directly.
  private boolean locksVmOut(JobRow job, Waiting now) {
    return context.read(tx -> JobLayers.of(tx, job)).stream()
        .map(MergeRange::top)
        .filter(top -> top.role() == NodeRole.ACTIVE)
        .anyMatch(top -> now.disks.get(top.disk().toString()) != Use.RESTING);
  }

  private Waiting waiting(UUID family, List<JobRow> rows, Function<Known, Use> uses) {
    Map<String, Use> used = new HashMap<>();
    context.read(tx -> disks(tx, family)).forEach(disk -> used.put(disk.key(), uses.apply(disk)));
    used.values().removeIf(use -> use == Use.NONE);
    return new Waiting(
        used,
        context.read(tx -> tx.layersOfFamily(family)),
        rows.stream().collect(Collectors.toMap(JobRow::id, JobRow::state)));
  }

  private static List<Known> disks(CatalogTx tx, UUID family) {
    return tx.disksOfFamily(family).stream().flatMap(disk -> known(tx, disk).stream()).toList();
  }

  static Optional<Known> known(CatalogTx tx, DiskRow disk) {
    return tx.pool(disk.pool())
        .map(pool ->
            new Known(DiskAddress.disk(pool.name(), disk.name()), disk.id().toString(), pool.id()));
  }
}
