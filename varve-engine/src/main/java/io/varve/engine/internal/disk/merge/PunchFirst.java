// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.disk.merge.MergeTiming.Due;
import io.varve.engine.internal.disk.space.DeadData;
import io.varve.engine.internal.disk.space.LayerSpaces;
import io.varve.engine.internal.disk.space.SpaceTree;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.ConcurrentReadRetry;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.model.JobState;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The first phase of a merge job under a running disk: it punches out the data that the range's
/// top layer hides, which needs no free space and no pause (ADR 64).
///
/// | The range | Punched | Merged |
/// |---|---|---|
/// | can wait, according to [MergeTiming] | yes | later; see [PostponedMerges] |
/// | is due, and its merge lacks space | yes | now, if it fits then |
/// | is due | no | now |
/// | has a reader that might see the holes, or much dead data that cannot be punched | no | now |
public record PunchFirst(
    Context context, LayerSpaces spaces, DeadDataPunch punch, PostponedMerges postponed) {

  /// Job argument: an earlier run has punched and then left the merge waiting. Its command has
  /// reported that space, so the next run counts from zero.
  private static final String REPORTED = "reported";

  public static PunchFirst of(Context context, LayerSpaces spaces, VmReaders readers) {
    MergeTiming timing = new MergeTiming(context, readers.connector());
    return new PunchFirst(
        context, spaces, new DeadDataPunch(context, readers), new PostponedMerges(context, timing));
  }

  /// Removes the postponed ranges from the job, which then merges the others.
  ///
  /// @param plan plans from the current tree
  void run(JobRun job, Problems.Body<Plan> plan) throws IOException {
    if (job.args().flag(REPORTED)) {
      job.freed(-job.row().freedBytes());
      job.save(job.args().with(REPORTED, false));
    }
    Set<MergeRange> seen = new HashSet<>();
    Map<MergeRange, String> punched = new HashMap<>();
    // A delete may extend a range while it is being punched.
    do {
      for (MergeRange range : ranges(job, plan)) {
        if (seen.add(range) && !DeferredMerges.isFrozenFor(job, range)) {
          reclaim(job, range, punched);
        }
      }
    } while (!punched.isEmpty() && !job.alone(() -> record(job, plan, seen, punched)));
  }

  private static List<MergeRange> ranges(JobRun job, Problems.Body<Plan> plan) throws IOException {
    Set<UUID> own = MergeQueue.layers(job.args());
    return plan.run().runs().stream().filter(range -> range.holds(own)).toList();
  }

  private boolean record(
      JobRun job, Problems.Body<Plan> plan, Set<MergeRange> seen, Map<MergeRange, String> punched)
      throws IOException {
    List<MergeRange> ranges = ranges(job, plan);
    punched.keySet().retainAll(ranges);
    boolean complete = seen.containsAll(ranges);
    if (complete && !punched.isEmpty()) {
      postponed.record(job, punched);
    }
    return complete;
  }

  /// @param punched receives the range and its state if its merge can wait
  private void reclaim(JobRun job, MergeRange range, Map<MergeRange, String> punched)
      throws IOException {
    PoolDirectory poolDir = job.poolDir();
    Family family = context.read(tx -> Family.of(tx.layersOfFamily(job.row().family())));
    LayerRow running = runningDisk(poolDir, family, range);
    if (running == null) {
      return;
    }
    Due due = postponed.timing().of(poolDir, family, range);
    if (due == Due.AT_LIMIT) {
      // One refresh then serves all merges.
      postponed.queueAtLimit(poolDir, job.row().family());
    }
    boolean mayWait = due == Due.LATER && !MergeQueue.isManual(job.args());
    if ((!mayWait && !lacksSpace(poolDir, range)) || !canPunch(poolDir, running)) {
      return;
    }
    DeadDataPunch.Claims claims;
    try {
      claims = job.alone(() -> claim(poolDir, range));
    } catch (JobWaitException | ImageInUseException _) {
      // The merge frees the space instead, or reports what it waits for.
      return;
    }
    try (claims) {
      job.step("look");
      String state = PostponedMerges.stateOf(poolDir, range);
      DeadData.Hidden hidden = hidden(poolDir, claims.family(), range, List.of());
      boolean waits = mayWait && hidden.leftBytes() < MergeTiming.dueBytes(poolDir);
      if (waits || lacksSpace(poolDir, range)) {
        punch.punch(job, claims, hidden.dead(), range.rows(), _ -> job.check());
      }
      if (waits) {
        punched.put(range, state);
      } else if (!hidden.dead().isEmpty()) {
        job.save(job.args().with(REPORTED, true));
      }
    }
  }

  private DeadDataPunch.Claims claim(PoolDirectory poolDir, MergeRange range) throws IOException {
    Family family = context.read(tx -> Family.read(tx, range.top().family()));
    if (!range.rows().stream().allMatch(row -> row.equals(family.layer(row.id())))) {
      throw new JobWaitException("the tree of the disk has changed");
    }
    requireNoCopy(range);
    return punch.claim(poolDir, family, range.gone());
  }

  /// What an unfinished merge has copied down looks dead, and what it has copied up hides data only
  /// until the job is cancelled.
  private void requireNoCopy(MergeRange range) {
    Set<UUID> copied = new HashSet<>();
    for (JobRow job :
        context.read(tx -> tx.jobsOfFamily(range.top().pool(), range.top().family()))) {
      Args args = Args.decode(job.args());
      if (job.state() != JobState.DONE && args.textOrNull("run") != null) {
        copied.addAll(args.ids("run"));
      }
    }
    if (range.rows().stream().anyMatch(row -> copied.contains(row.id()))) {
      throw new JobWaitException("a job has begun to copy data between these layers");
    }
  }

  /// The bytes that a delete would punch out of this range. Empty if it would merge the range.
  ///
  /// @param removed the layers whose files the delete removes
  public OptionalLong preview(
      PoolDirectory poolDir, Family family, MergeRange range, Collection<LayerRow> removed)
      throws IOException {
    LayerRow running = runningDisk(poolDir, family, range);
    if (running == null
        || postponed.timing().of(poolDir, retired(family, range), range) != Due.LATER
        || !canPunch(poolDir, running)) {
      return OptionalLong.empty();
    }
    try {
      requireNoCopy(range);
      punch.requireKnownReaders(poolDir, family, range.gone());
    } catch (JobWaitException _) {
      // The job merges in this case too.
      return OptionalLong.empty();
    }
    DeadData.Hidden hidden = hidden(poolDir, retired(family, range), range, removed);
    return hidden.leftBytes() < MergeTiming.dueBytes(poolDir)
        ? OptionalLong.of(hidden.deadBytes())
        : OptionalLong.empty();
  }

  /// The family after the snapshots of this range have been deleted.
  private static Family retired(Family family, MergeRange range) {
    return Family.of(
        family.layers().stream()
            .map(row ->
                range.gone().contains(row)
                    ? row.withRole(NodeRole.RETIRED, row.frozenMillis())
                    : row)
            .toList());
  }

  /// Reads only the range and its direct children, each of which counts as a reader of everything.
  private DeadData.Hidden hidden(
      PoolDirectory poolDir, Family family, MergeRange range, Collection<LayerRow> removed)
      throws IOException {
    List<LayerRow> rows = new ArrayList<>(family.chain(range.gone().getLast().id()).subList(0, 1));
    range.gone().forEach(row -> rows.addAll(family.children(row.id())));
    rows.removeAll(removed);
    Family part = Family.of(rows);
    return DeadData.hidden(SpaceTree.of(poolDir, part, spaces), part.layers());
  }

  private static @Nullable LayerRow runningDisk(
      PoolDirectory poolDir, Family family, MergeRange range) throws IOException {
    for (LayerRow active : MergeTiming.disksAbove(family, range)) {
      if (MergeTiming.isWritten(poolDir, active)) {
        return active;
      }
    }
    return null;
  }

  /// Probes an active layer, because the probe may change a file's time stamps.
  private static boolean canPunch(PoolDirectory poolDir, LayerRow active) throws IOException {
    Path file = poolDir.file(active);
    if (!Files.isWritable(file)) {
      return false;
    }
    try (FileStorage probe = Fence.openForWriting(file, LockMode.NONE)) {
      return probe.capabilities().punch();
    }
  }

  /// True if the merge, or the new active layer and the refresh that it needs, may not fit.
  private boolean lacksSpace(PoolDirectory poolDir, MergeRange range) throws IOException {
    long usable = FreeSpaceGuard.in(context, poolDir.folder()).usable();
    if (usable < ActiveLayerSwitch.LARGEST_COPY) {
      return true;
    }
    long files = 0;
    for (LayerRow row : range.rows()) {
      files += poolDir.file(row).toFile().length();
    }
    return files > usable
        && ConcurrentReadRetry.steady(() -> {
          try (OpenRun open = OpenRun.look(poolDir, range)) {
            return new MergeSpaceGuard(context, poolDir).lacks(open.merge().cost(0));
          }
        });
  }
}
