// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.serve;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.disk.merge.FlattenJob;
import io.varve.engine.internal.disk.merge.JobLayers;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.model.JobState;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;

/// The bytes that unfinished jobs have yet to copy. Until a job has locked its layers and reports
/// its own total, this estimates it like a dry run. Thread-safe.
final class JobBacklog {
  /// An estimate reads the index of each layer, so it is kept for a minute.
  private static final long KEPT = 60_000;

  private record Estimate(long bytes, long millis) {}

  private final Context context;

  /// By job. Guarded by this.
  private final Map<UUID, Estimate> estimates = new HashMap<>();

  JobBacklog(Context context) {
    this.context = context;
  }

  /// By name of the pool.
  synchronized Map<String, Long> bytes() {
    estimates.values().removeIf(each -> context.now() >= each.millis + KEPT);
    Map<String, Long> bytes = new HashMap<>();
    for (JobRow job : context.read(tx -> tx.jobs())) {
      if (!job.state().ended()) {
        context
            .read(tx -> tx.pool(job.pool()))
            .ifPresent(
                pool -> bytes.merge(pool.name(), left(new PoolDirectory(pool), job), Long::sum));
      }
    }
    return bytes;
  }

  private long left(PoolDirectory poolDir, JobRow job) {
    long counted = job.totalBytes() - job.doneBytes();
    if (counted > 0 || (job.state() == JobState.RUNNING && job.totalBytes() > 0)) {
      return Math.max(0, counted);
    }
    return estimates.computeIfAbsent(job.id(), _ -> estimate(poolDir, job)).bytes;
  }

  private Estimate estimate(PoolDirectory poolDir, JobRow job) {
    boolean up = job.kind().equals(FlattenJob.NAME);
    long bytes = 0;
    for (MergeRange run : context.read(tx -> JobLayers.of(tx, job))) {
      try (OpenRun open = up ? OpenRun.lookUp(poolDir, run) : OpenRun.look(poolDir, run)) {
        bytes += open.merge().cost(0).movedBytes();
      } catch (IOException | VarveException _) {
        // The layers are changing, or cannot be read: the job reports that.
      }
    }
    return new Estimate(bytes, context.now());
  }
}
