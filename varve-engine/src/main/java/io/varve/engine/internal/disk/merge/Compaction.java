// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.disk.space.DeadData.Dead;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.model.CompactionPlan;
import io.varve.engine.model.CompactionPlan.DeepDisk;
import io.varve.engine.model.CompactionPlan.Step;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.JobState;
import io.varve.engine.model.NodeRole;
import io.varve.image.op.internal.MergeCost;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Queues jobs that free space or shorten chains without losing a snapshot:
///
/// - A retired layer that only one clone reads is merged into that clone.
/// - Unreferenced data is punched out of retired layers that have several readers.
///
/// A deep chain that consists only of snapshots cannot be shortened, and is reported.
public record Compaction(Context context, MergeQueue queue, ReclaimJob reclaim) {

  /// The trigger of the compaction.
  private enum Mode {
    /// A dry run of `MANUAL`, which does all possible work and retries cancelled jobs.
    DRY_RUN,
    MANUAL,
    /// The pool's policy: only work that exceeds its thresholds.
    POLICY
  }

  /// Queues all possible work, regardless of the pool's policy.
  ///
  /// @param dryRun return the plan without queuing jobs
  public CompactionPlan byHand(PoolDirectory poolDir, boolean dryRun) throws IOException {
    if (!poolDir.virtual()) {
      throw external(poolDir.row().name());
    }
    poolDir.requirePresent();
    return plan(poolDir, dryRun ? Mode.DRY_RUN : Mode.MANUAL);
  }

  public static RefusedException external(String pool) {
    return new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        "pool '" + pool + "' is external storage, where each disk is one image without layers",
        "Delete compute snapshots that are not needed; that frees their clusters at once.");
  }

  /// Queues the work that the pools' policies require.
  ///
  /// @param pool the pool to compact, or null for all
  public void byPolicy(@Nullable UUID pool) {
    List<PoolRow> rows =
        pool == null ? context.presentPools() : context.read(tx -> tx.pool(pool)).stream().toList();
    for (PoolRow row : rows) {
      if (!row.compaction().isOff()) {
        try {
          PoolDirectory poolDir = new PoolDirectory(row);
          poolDir.requirePresent();
          plan(poolDir, Mode.POLICY);
        } catch (IOException | VarveException e) {
          // Other pools and jobs continue, and the next run retries.
          context.warn("pool %s was not compacted".formatted(row.name()), e);
        }
      }
    }
  }

  private CompactionPlan plan(PoolDirectory poolDir, Mode mode) throws IOException {
    List<Step> steps = new ArrayList<>();
    List<DeepDisk> deep = new ArrayList<>();
    Set<UUID> families = new HashSet<>();
    context
        .read(tx -> tx.layersOfPool(poolDir.row().id()))
        .forEach(layer -> families.add(layer.family()));
    for (UUID id : families) {
      for (Found found : findSteps(poolDir, id, mode, deep)) {
        UUID job = mode == Mode.DRY_RUN ? null : queue(poolDir, id, found, mode == Mode.MANUAL);
        Step step = found.step;
        steps.add(new Step(step.kind(), step.subject(), step.movedBytes(), step.freedBytes(), job));
      }
    }
    deep.sort(Comparator.comparing(DeepDisk::disk));
    return new CompactionPlan(poolDir.row().name(), poolDir.row().compaction(), steps, deep);
  }

  /// A possible compaction step.
  ///
  /// @param run the range to merge, or null for a reclaim step
  private record Found(Step step, @Nullable MergeRange run) {}

  /// Finds a family's steps under its shared lock, so that its layer tree cannot change.
  private List<Found> findSteps(PoolDirectory poolDir, UUID id, Mode mode, List<DeepDisk> deep)
      throws IOException {
    List<Found> found = new ArrayList<>();
    try (PoolLocks.Held _ = context.locks().shared(poolDir, id)) {
      Family family = context.read(tx -> Family.read(tx, id));
      if (family.layers().stream().anyMatch(row -> row.role() == NodeRole.RETIRED)) {
        Set<UUID> merging = merge(poolDir, family, mode, found);
        reclaim(poolDir, id, family, merging, mode, found);
      }
      if (mode != Mode.POLICY) {
        deep.addAll(deep(poolDir, family));
      }
    }
    return found;
  }

  private @Nullable UUID queue(PoolDirectory poolDir, UUID id, Found found, boolean manual)
      throws IOException {
    MergeRange run = found.run;
    return run == null
        ? queueReclaim(poolDir, id, found.step.subject())
        : queueMerge(poolDir, context.read(tx -> Family.read(tx, id)), run, manual);
  }

  /// Adds the merge steps, and returns the layers that they remove.
  private Set<UUID> merge(PoolDirectory poolDir, Family family, Mode mode, List<Found> found)
      throws IOException {
    Set<UUID> wanted = mode == Mode.POLICY ? layersOfDeepChains(poolDir, family) : null;
    Set<UUID> merging = new HashSet<>();
    for (MergeRange run : Plan.of(family, Set.of(), true).runs()) {
      if (wanted != null && !run.holds(wanted)) {
        continue;
      }
      run.gone().forEach(row -> merging.add(row.id()));
      String subject = count(run.gone().size()) + " into " + name(poolDir, family, run.top());
      if (mode == Mode.POLICY) {
        found.add(new Found(new Step(MergeJob.NAME, subject, 0, 0, null), run));
        continue;
      }
      try (OpenRun open = OpenRun.look(poolDir, run)) {
        MergeCost cost = open.merge().cost(0);
        Step step = new Step(MergeJob.NAME, subject, cost.movedBytes(), open.freed(cost), null);
        found.add(new Found(step, run));
      }
    }
    return merging;
  }

  private @Nullable UUID queueMerge(
      PoolDirectory poolDir, Family family, MergeRange run, boolean manual) throws IOException {
    Map<UUID, String> gone = new HashMap<>();
    run.gone()
        .forEach(row -> gone.put(row.id(), "a retired layer of " + ownerOf(poolDir, family, row)));
    UUID id = run.top().family();
    try (PoolLocks.Held _ = context.locks().exclusive(poolDir, id)) {
      Family now = context.read(tx -> Family.of(tx.layersOfFamily(id)));
      return context
          .read(tx -> queue.ensure(tx, poolDir.row().id(), id, now, gone, manual))
          .stream()
          .filter(job -> isFor(job, gone.keySet()))
          .findFirst()
          .orElse(null);
    }
  }

  private boolean isFor(UUID job, Set<UUID> layers) {
    return context
        .read(tx -> tx.job(job))
        .filter(
            row -> MergeQueue.layers(Args.decode(row.args())).stream().anyMatch(layers::contains))
        .isPresent();
  }

  private void reclaim(
      PoolDirectory poolDir,
      UUID id,
      Family family,
      Set<UUID> merging,
      Mode mode,
      List<Found> found)
      throws IOException {
    int percent = poolDir.row().compaction().deadPercent();
    if (mode == Mode.POLICY && (percent == 0 || wasStopped(poolDir, id))) {
      return;
    }
    List<Dead> dead = reclaim.find(poolDir, family, merging);
    long bytes = dead.stream().mapToLong(Dead::bytes).sum();
    if (bytes == 0
        || (mode == Mode.POLICY && bytes * 100 < reclaim.frozen(poolDir, family) * percent)) {
      return;
    }
    String subject = "unreferenced data in " + count(dead.size());
    found.add(new Found(new Step(ReclaimJob.NAME, subject, 0, bytes, null), null));
  }

  private UUID queueReclaim(PoolDirectory poolDir, UUID family, String subject) {
    return context.read(tx -> {
      for (JobRow job : tx.jobsOfFamily(poolDir.row().id(), family)) {
        if (job.kind().equals(ReclaimJob.NAME) && !job.state().ended()) {
          return job.id();
        }
      }
      JobRow job = ReclaimJob.queued(context, poolDir, family, subject);
      tx.insert(job);
      return job.id();
    });
  }

  /// True if the last reclaim job failed or was cancelled. Only a user may then queue another.
  private boolean wasStopped(PoolDirectory poolDir, UUID family) {
    return context.read(tx -> tx.jobsOfFamily(poolDir.row().id(), family)).stream()
        .filter(job -> job.kind().equals(ReclaimJob.NAME))
        .reduce((_, later) -> later)
        .filter(job -> job.state() == JobState.CANCELLED || job.state() == JobState.FAILED)
        .isPresent();
  }

  /// The layers of all chains that exceed the pool's depth threshold.
  private static Set<UUID> layersOfDeepChains(PoolDirectory poolDir, Family family) {
    CompactionPolicy policy = poolDir.row().compaction();
    Set<UUID> beneath = new HashSet<>();
    for (LayerRow row : family.layers()) {
      if (row.role() == NodeRole.ACTIVE) {
        List<LayerRow> chain = family.chain(row.id());
        if (policy.isDeep(chain.size())) {
          chain.forEach(layer -> beneath.add(layer.id()));
        }
      }
    }
    return beneath;
  }

  /// The disks of a family that are still too deep after all possible merges.
  private static List<DeepDisk> deep(PoolDirectory poolDir, Family family) {
    Set<UUID> removed = new HashSet<>();
    Plan.of(family, Set.of(), true)
        .runs()
        .forEach(run -> run.gone().forEach(row -> removed.add(row.id())));
    List<DeepDisk> deep = new ArrayList<>();
    for (LayerRow row : family.layers()) {
      DiskRow disk = family.disk(row.disk());
      if (row.role() != NodeRole.ACTIVE || disk == null) {
        continue;
      }
      List<LayerRow> chain =
          family.chain(row.id()).stream().filter(layer -> !removed.contains(layer.id())).toList();
      if (poolDir.row().compaction().isDeep(chain.size())) {
        int shared = (int) chain.stream().filter(l -> l.role() == NodeRole.RETIRED).count();
        deep.add(
            new DeepDisk(
                poolDir.row().name() + "/" + disk.name(),
                chain.size(),
                chain.size() - 1 - shared,
                shared));
      }
    }
    return deep;
  }

  /// The disks of a pool that are still too deep after all possible merges. Reads only metadata.
  public List<DeepDisk> deep(CatalogTx tx, PoolDirectory poolDir) {
    List<DeepDisk> deep = new ArrayList<>();
    Set<UUID> families = new HashSet<>();
    if (poolDir.row().compaction().softDepth() > 0) {
      tx.layersOfPool(poolDir.row().id()).forEach(layer -> families.add(layer.family()));
    }
    for (UUID id : families) {
      deep.addAll(deep(poolDir, Family.read(tx, id)));
    }
    deep.sort(Comparator.comparing(DeepDisk::disk));
    return deep;
  }

  private static String count(int layers) {
    return layers == 1 ? "1 retired layer" : layers + " retired layers";
  }

  private static String ownerOf(PoolDirectory poolDir, Family family, LayerRow row) {
    DiskRow owner = family.disk(row.disk());
    return owner == null ? "a deleted disk" : poolDir.row().name() + "/" + owner.name();
  }

  private static String name(PoolDirectory poolDir, Family family, LayerRow row) {
    SnapshotRow name = family.name(row.id());
    String owner = ownerOf(poolDir, family, row);
    return name != null
        ? owner + "@" + name.name()
        : row.role() == NodeRole.ACTIVE ? owner : "another";
  }
}
