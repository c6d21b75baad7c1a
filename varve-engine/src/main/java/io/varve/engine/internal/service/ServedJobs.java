// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.service;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.job.JobRunner;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.Problems;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/// Runs the jobs of the families that the server has open. While no job waits, a call costs one
/// look at the books, however many disks are open.
final class ServedJobs {
  /// A run writes to the books also where no job can go on. So without a change there is one a
  /// minute.
  private static final long TRY_AGAIN = 60_000;

  /// Jobs of a family, and the layers that they work at.
  ///
  /// @param disk name of one of its open disks
  private record Waiting(String disk, List<LayerRow> layers, List<UUID> jobs) {}

  private record Tried(Waiting waiting, long millis) {}

  private final Context context;
  private final JobRunner jobs;

  /// The last run, by family. Guarded by this.
  private final Map<UUID, Tried> tried = new HashMap<>();

  ServedJobs(Context context, JobRunner jobs) {
    this.context = context;
    this.jobs = jobs;
  }

  synchronized void run(Set<UUID> disks, Consumer<String> log) {
    Map<UUID, Waiting> families =
        disks.isEmpty() ? Map.of() : Problems.guard(() -> context.read(tx -> waiting(tx, disks)));
    tried.keySet().retainAll(families.keySet());
    families.forEach((family, now) -> {
      Tried last = tried.get(family);
      if (last != null && last.waiting.equals(now) && context.now() < last.millis + TRY_AGAIN) {
        return;
      }
      tried.put(family, new Tried(now, context.now()));
      try {
        Problems.guard(() -> jobs.runAll(job -> job.family().equals(family)));
      } catch (VarveException e) {
        log.accept("jobs of %s: %s".formatted(now.disk, e.reason()));
      }
    });
  }

  private static Map<UUID, Waiting> waiting(CatalogTx tx, Set<UUID> disks) {
    Map<UUID, List<UUID>> ready =
        tx.jobs().stream()
            .filter(job -> job.state().ready())
            .collect(
                Collectors.groupingBy(
                    JobRow::family, Collectors.mapping(JobRow::id, Collectors.toList())));
    Map<UUID, Waiting> families = new HashMap<>();
    ready.forEach((family, ids) ->
        tx.disksOfFamily(family).stream()
            .filter(disk -> disks.contains(disk.id()))
            .findFirst()
            .ifPresent(disk ->
                families.put(family, new Waiting(disk.name(), tx.layersOfFamily(family), ids))));
    return families;
  }
}
