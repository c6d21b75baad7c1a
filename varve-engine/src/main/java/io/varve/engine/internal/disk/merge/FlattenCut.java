// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.model.JobState;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Detaches a branch from its family, once its lowest layer no longer needs a backing file. The
/// commit point is the header write that clears the backing file. The branch becomes a new family
/// with the ID of that layer, which is the ID that a rescan would assign.
public final class FlattenCut extends StepListOperation<FlattenCut.Cut> {
  /// @param root the lowest layer of the branch
  record Cut(UUID root) {}

  public FlattenCut(Context context, Journal journal) {
    super("flatten-cut", Cut.class, context, journal);
  }

  /// Detaches the branch under the family's lock. Returns false, without changes, if the layer tree
  /// no longer matches the plan.
  ///
  /// @throws JobWaitException if a merge is running in the family
  boolean cut(PoolDirectory poolDir, DiskRow disk, FlattenPlan plan, OpenRun run)
      throws IOException {
    DiskRow now = context.read(tx -> tx.disk(disk.id())).orElse(null);
    if (now == null || !now.family().equals(disk.family())) {
      return false;
    }
    if (!plan.same(FlattenPlan.of(context.read(tx -> Family.read(tx, now.family())), now))) {
      return false;
    }
    requireNoMerge(poolDir, disk.family());
    LayerRow root = plan.run().top();
    run(
        poolDir,
        disk.family(),
        new Cut(root.id()),
        steps ->
            steps.step(
                "switch",
                () -> {
                  VarveIdentity header = LayerFiles.requireLayer(run.keptLayer(), root.id());
                  VarveIdentity own = context.read(tx -> RetireLayer.told(tx, root.id(), header));
                  run.keptLayer().setBackingAndIdentity(null, own.withParent(null));
                }));
    return true;
  }

  /// A running merge would commit in the family in which it started.
  private void requireNoMerge(PoolDirectory poolDir, UUID family) {
    for (JobRow job : context.read(tx -> tx.jobsOfFamily(poolDir.row().id(), family))) {
      if (job.kind().equals(MergeJob.NAME) && job.state() == JobState.RUNNING) {
        throw new JobWaitException("a merge is running on disks that share its layers");
      }
    }
  }

  @Override
  protected void list(Steps steps, Cut it) {
    Set<UUID> branch =
        context.read(tx -> Family.of(tx.layersOfFamily(steps.family())).branch(it.root));
    steps
        .commitPoint(() -> steps.hasIdentity(it.root, own -> own.withParent(null)))
        .commit(tx -> commit(tx, steps.family(), it.root, branch))
        // Otherwise the old family's chain index could outlive all of its layers.
        .lost(List.copyOf(branch));
  }

  private static void commit(CatalogTx tx, UUID family, UUID root, Set<UUID> branch) {
    Set<UUID> disks = new HashSet<>();
    for (LayerRow row : tx.layersOfFamily(family)) {
      if (branch.contains(row.id())) {
        LayerRow moved = row.id().equals(root) ? row.withParent(null) : row;
        tx.update(moved.withFamily(root));
        disks.add(row.disk());
      }
    }
    for (DiskRow disk : tx.disksOfFamily(family)) {
      if (disks.contains(disk.id())) {
        tx.update(disk.withFamily(root));
      }
    }
  }
}
