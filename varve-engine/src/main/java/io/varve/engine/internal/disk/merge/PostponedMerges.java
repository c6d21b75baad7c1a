// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.drift.LayerHeaders;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.job.EndedJobs;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.disk.merge.MergeTiming.Due;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// The merges that [PunchFirst] has put off. The job that punched the layers lists them in its row,
/// and [MergeQueue] skips them. Upkeep queues a new job when the merge is due, or when the guest
/// may have overwritten enough to punch again.
public record PostponedMerges(Context context, MergeTiming timing) {
  /// Job argument: the state of each range's top layer before the punch. See [#stateOf].
  private static final String PUNCHED = "punched";

  /// An active layer that grows by this much may hide as much more. Less on a small file system.
  private static final long GROWTH = 64L << 20;

  /// The layers whose merges these jobs have postponed. Some may have been merged since.
  public static Set<UUID> layers(List<JobRow> jobs) {
    Set<UUID> layers = new HashSet<>();
    jobs.forEach(job -> layers.addAll(EndedJobs.postponed(job)));
    return layers;
  }

  /// Changes when more data of the range may be dead.
  static String stateOf(PoolDirectory poolDir, MergeRange range) throws IOException {
    LayerRow top = range.top();
    return top.role() == NodeRole.ACTIVE
        ? top.id()
            + "/"
            + Files.size(poolDir.file(top))
                / Math.clamp(MergeTiming.dueBytes(poolDir) / 8, 1 << 20, GROWTH)
        : top.id().toString();
  }

  /// Takes ranges from a job, and replaces the records of earlier jobs for their layers. Runs under
  /// the family's lock, so that the next delete does not rely on this job, which is about to end.
  ///
  /// @param punched the ranges with their states
  void record(JobRun job, Map<MergeRange, String> punched) {
    Set<UUID> layers = new HashSet<>(EndedJobs.postponed(job.row()));
    punched.keySet().forEach(range -> range.gone().forEach(row -> layers.add(row.id())));
    Set<UUID> own = MergeQueue.layers(job.args());
    own.removeAll(layers);
    job.save(
        MergeQueue.withLayers(job.args(), own)
            .withList(EndedJobs.POSTPONED, List.copyOf(layers))
            .withList(PUNCHED, List.copyOf(punched.values()))
            .with(
                EndedJobs.NOTE,
                "the merge is postponed, so the guest was not paused; to merge now, with a short"
                    + " pause: varve pool collect "
                    + job.poolDir().row().name()));
    context.write(tx -> {
      for (JobRow other : tx.jobsOfFamily(job.row().pool(), job.row().family())) {
        List<UUID> left = new ArrayList<>(EndedJobs.postponed(other));
        if (other.state().ended() && left.removeAll(layers)) {
          Args args = Args.decode(other.args()).withList(EndedJobs.POSTPONED, left);
          tx.update(other.withArgs(args.encode()));
        }
      }
    });
  }

  /// Queues a job for each postponed range of a family that is due, or has more to punch.
  public void queueDue(PoolDirectory poolDir, UUID family) throws IOException {
    queue(poolDir, family, false);
  }

  /// Queues only the merges that a chain needs to stay within its limit, and returns their jobs.
  public List<UUID> queueAtLimit(PoolDirectory poolDir, UUID family) throws IOException {
    return queue(poolDir, family, true);
  }

  private List<UUID> queue(PoolDirectory poolDir, UUID family, boolean onlyAtLimit)
      throws IOException {
    List<JobRow> jobs = context.read(tx -> tx.jobsOfFamily(poolDir.row().id(), family));
    Set<UUID> layers = layers(jobs);
    List<UUID> queued = new ArrayList<>();
    if (layers.isEmpty()) {
      return queued;
    }
    Family tree = context.read(tx -> Family.of(tx.layersOfFamily(family)));
    for (MergeRange range : Plan.of(tree, layers, false).runs()) {
      if (range.holds(layers) && !runsElsewhere(poolDir, tree, range)) {
        Due due = timing.of(poolDir, tree, range);
        boolean wanted =
            due == Due.AT_LIMIT
                || (!onlyAtLimit && (due == Due.NOW || !isPunched(jobs, poolDir, range)));
        if (wanted && (due == Due.LATER || canMerge(poolDir, tree, range))) {
          queued.addAll(context.read(tx -> new MergeQueue(context).resume(tx, range, layers)));
        }
      }
    }
    return queued;
  }

  private static boolean isPunched(List<JobRow> jobs, PoolDirectory poolDir, MergeRange range)
      throws IOException {
    String state = stateOf(poolDir, range);
    return jobs.stream()
        .filter(job -> range.holds(Set.copyOf(EndedJobs.postponed(job))))
        .anyMatch(job -> Args.decode(job.args()).list(PUNCHED).contains(state));
  }

  /// Compute snapshots in the top layer depend on the range as it is, and would block the job.
  private boolean canMerge(PoolDirectory poolDir, Family tree, MergeRange range)
      throws IOException {
    return !LayerHeaders.hasSnapshots(poolDir.file(range.top()))
        && !isSavedToFile(poolDir, tree, range);
  }

  /// Without libvirt's hook, a file from `virsh save` is restored only with the layers that it
  /// names.
  private boolean isSavedToFile(PoolDirectory poolDir, Family tree, MergeRange range)
      throws IOException {
    NextStartGuard guard = new NextStartGuard(context, timing.connector());
    for (LayerRow active : MergeTiming.disksAbove(tree, range)) {
      DiskRow disk = context.read(tx -> tx.disk(active.disk())).orElse(null);
      if (disk == null || MergeTiming.isWritten(poolDir, active)) {
        continue;
      }
      for (RegisteredVm vm : timing.connector().catalog().having(List.of(disk.id()))) {
        try {
          if (guard.isSavedToFile(vm.name(), List.of(new ResolvedDisk(poolDir, disk)))) {
            return true;
          }
        } catch (VmException e) {
          context.warn("merges wait, because VM '%s' may have been saved".formatted(vm.name()), e);
          return true;
        }
      }
    }
    return false;
  }

  /// Only the host that runs a VM can ask it, or punch under it.
  private boolean runsElsewhere(PoolDirectory poolDir, Family tree, MergeRange range) {
    OwnerRows owners = new OwnerRows(context, timing.connector().writers().rows());
    return owners.isShared(poolDir)
        && context.read(tx ->
            MergeTiming.disksAbove(tree, range).stream()
                .flatMap(active -> owners.of(tx, active.pool(), active.disk()).stream())
                .anyMatch(owner -> owner.isExclusive() && !owners.isSelf(owner.host())));
  }

  /// The families of a pool that still have layers with a postponed merge.
  public static Collection<UUID> families(CatalogTx tx, UUID pool) {
    return tx.jobs().stream()
        .filter(job -> job.pool().equals(pool))
        .flatMap(job -> EndedJobs.postponed(job).stream())
        .flatMap(layer -> tx.layer(layer).stream())
        .map(LayerRow::family)
        .distinct()
        .toList();
  }
}
