// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.core;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.disk.merge.PostponedMerges;
import io.varve.engine.internal.store.lifecycle.CloneRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.model.JobState;
import io.varve.engine.view.OwnJobs.Deferred;
import io.varve.engine.view.OwnJobs.Deferred.Kind;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// Implements [io.varve.engine.view.OwnJobs#deferred]. It reads only metadata.
record DeferredWorkScan(Context context, JobRunner runner) {
  List<Deferred> all() throws IOException {
    List<Deferred> all = new ArrayList<>();
    Map<UUID, UUID> wholes = new HashMap<>();
    for (PoolRow pool : context.read(CatalogTx::pools)) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      try {
        context.rows().requireResponding(poolDir);
        poolDir.requirePresent();
        List<Deferred> own = of(poolDir);
        all.addAll(own);
        if (own.stream().anyMatch(DeferredWorkScan::isSnapshot)) {
          for (SavedVmState state : new VmStates(context).in(poolDir)) {
            state.record().disks().forEach(it -> wholes.put(it.snapshot(), state.record().id()));
          }
        }
      } catch (IOException | VarveException _) {
        // Nothing can run in an unavailable pool, and the checks report it.
      }
    }
    return all.stream().map(it -> it.partOf(wholes.getOrDefault(it.id(), it.id()))).toList();
  }

  private static boolean isSnapshot(Deferred work) {
    return work.kind() == Kind.EXPIRY || work.kind() == Kind.UNDELETE_PERIOD;
  }

  private List<Deferred> of(PoolDirectory poolDir) throws IOException {
    PoolRow pool = poolDir.row();
    List<Deferred> all = new ArrayList<>();
    List<JobRow> jobs =
        context.read(tx -> tx.jobs()).stream().filter(job -> job.pool().equals(pool.id())).toList();
    for (JobRow job : jobs) {
      boolean waits = job.state() == JobState.WAITING && !JobRunner.waitsForServer(job);
      if ((waits || job.state() == JobState.QUEUED || runner.abandoned(job))
          && !runner.isServed(poolDir, job)) {
        all.add(
            new Deferred(Kind.JOB, job.id(), pool.name(), !waits && job.window() == null, true));
      }
    }
    for (UUID layer : PostponedMerges.layers(jobs)) {
      if (context.read(tx -> tx.layer(layer)).isPresent()) {
        all.add(new Deferred(Kind.POSTPONED_MERGE, layer, pool.name(), false, false));
      }
    }
    Set<UUID> deleted = new HashSet<>();
    for (DeletedRow row : context.read(tx -> tx.deletedSnapshots(pool.id()))) {
      deleted.add(row.snapshot());
      boolean due = row.untilMillis() <= context.now();
      all.add(new Deferred(Kind.UNDELETE_PERIOD, row.snapshot(), pool.name(), false, due));
    }
    for (RemarkRow row : context.read(tx -> RemarkRow.ROWS.in(tx, pool.id()).list())) {
      Instant expiry = row.expiry();
      if (expiry != null && !deleted.contains(row.snapshot())) {
        boolean due = expiry.toEpochMilli() <= context.now();
        all.add(new Deferred(Kind.EXPIRY, row.snapshot(), pool.name(), false, due));
      }
    }
    for (CloneRow row : context.read(tx -> CloneRow.ROWS.in(tx, pool.id()).list())) {
      Instant expiry = row.expires();
      if (expiry != null && context.read(tx -> tx.disk(row.disk())).isPresent()) {
        all.add(
            new Deferred(
                Kind.CLONE_EXPIRY,
                row.vm(),
                pool.name(),
                false,
                expiry.toEpochMilli() <= context.now()));
      }
    }
    return all;
  }
}
