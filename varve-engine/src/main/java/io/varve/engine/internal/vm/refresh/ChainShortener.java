// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.refresh;

import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.job.BeforeSnapshot;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.access.machine.LayerLimits;
import io.varve.engine.internal.disk.merge.MergeTiming;
import io.varve.engine.internal.disk.merge.PostponedMerges;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Runs the postponed merges of disks that are near libvirt's limit, and refreshes their chains, so
/// that a postponed merge never prevents a snapshot.
public record ChainShortener(
    Context context, PostponedMerges postponed, JobRunner jobs, StaleChains chains)
    implements BeforeSnapshot {

  @Override
  public boolean prepare(List<ResolvedDisk> disks) {
    List<UUID> queued = new ArrayList<>();
    try {
      for (ResolvedDisk disk : disks) {
        if (disk.poolDir().virtual() && MergeTiming.isNearLimit(depth(disk), LayerLimits.LOWEST)) {
          queued.addAll(postponed.queueAtLimit(disk.poolDir(), disk.disk().family()));
        }
      }
      if (!queued.isEmpty()) {
        Set<UUID> affected = chains.disksOfJobs(queued);
        jobs.runAll(job -> queued.contains(job.id()));
        chains.refreshDue(affected);
      }
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      // The snapshot may still fit, and is refused otherwise.
      context.warn("deleted snapshots were not merged, and count against libvirt's limit", e);
    }
    return !queued.isEmpty();
  }

  private int depth(ResolvedDisk disk) {
    return context.read(tx ->
        tx.layer(disk.disk().activeLayer()).map(top -> Layers.chain(tx, top).size()).orElse(0));
  }
}
