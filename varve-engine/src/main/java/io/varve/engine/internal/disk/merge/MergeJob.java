// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.JobKind;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.access.open.OpenSessions;
import io.varve.engine.internal.disk.integrity.MergeGuard;
import io.varve.engine.internal.disk.space.MergedFiles;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.CloseQuietly;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.model.JobState;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageInUseException;
import io.varve.image.op.internal.LayerMerge;
import io.varve.image.op.internal.MergeCost;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CancellationException;

/// The job that removes retired layers by merging them with their only remaining child.
///
/// 1. Under the family's lock, it plans from the current tree and locks the layer files.
/// 2. Without that lock, it copies data into the target layer. Sessions, snapshots and operations
///    on other layers can run concurrently.
/// 3. Under the lock again, it runs [MergeCommit].
///
/// Under a running disk, [PunchFirst] precedes these steps and may postpone them. If a VM or the
/// server writes to the child, [ActiveLayerSwitch] runs next.
///
/// Step 2 saves checkpoints in the job's row. Repeating part of the copy after a crash is harmless.
public record MergeJob(
    Context context,
    MergeCommit commit,
    Reaper reaper,
    OpenSessions sessions,
    ActiveLayerSwitch activeLayers,
    VmReaders readers,
    PunchFirst punchFirst)
    implements JobKind {
  static final String NAME = "merge";

  private static final int MAX_ROUNDS = 64;
  static final long CHECKPOINT = 256L << 20;

  /// Job argument for [DeadDataPunch]: whether data from below the merged range may have been
  /// copied.
  static final String FROM_BENEATH = "from-beneath";

  @Override
  public String name() {
    return NAME;
  }

  /// Makes a pool's unfinished merges copy from the start. A restored target may lack what they
  /// have copied.
  public static void forgetProgress(CatalogTx tx, UUID pool) {
    for (JobRow job : begun(tx, pool)) {
      tx.update(job.withArgs(Args.decode(job.args()).with("cursor", 0).encode()));
    }
  }

  /// The layers that a pool's unfinished merges may have changed.
  public static Set<UUID> layersInProgress(CatalogTx tx, UUID pool) {
    Set<UUID> layers = new HashSet<>();
    begun(tx, pool).forEach(job -> layers.addAll(Args.decode(job.args()).ids("run")));
    return layers;
  }

  private static List<JobRow> begun(CatalogTx tx, UUID pool) {
    return tx.jobs().stream()
        .filter(job -> job.pool().equals(pool) && job.kind().equals(NAME))
        .filter(job -> job.state() != JobState.DONE)
        .filter(job -> Args.decode(job.args()).textOrNull("run") != null)
        .toList();
  }

  @Override
  public Set<UUID> unaffectedDisks(CatalogTx tx, JobRow job) {
    return JobLayers.unaffectedDisks(tx, job);
  }

  @Override
  public void run(JobRun job) throws IOException {
    punchFirst.run(job, () -> plan(job));
    for (int round = 0; round < MAX_ROUNDS; round++) {
      activeLayers.freeze(job, context.domains().read(context, false).keySet());
      Optional<OpenRun> claimed = job.alone(() -> claim(job));
      if (claimed.isEmpty()) {
        return;
      }
      List<FileStamps.Change> stamps = new ArrayList<>();
      Optional<Work> merged;
      try {
        merged =
            CloseQuietly.by(
                claimed.get(),
                run -> {
                  stamps.add(new MergeGuard(context, job).beforeOpen(run.rows()));
                  Work work = begin(job, run);
                  long end = move(job, run, work);
                  job.step("commit");
                  return commit(job, run, end) ? Optional.of(work) : Optional.empty();
                });
      } catch (JobWaitException e) {
        stamps.forEach(FileStamps.Change::renew);
        readers.unshare(job, claimed.get(), e);
        continue;
      }
      stamps.forEach(FileStamps.Change::renew);
      if (merged.isPresent()) {
        finish(job, claimed.get(), merged.get());
      }
    }
    throw new JobWaitException("the tree of the disk keeps changing");
  }

  @Override
  public void cancelled(JobRun job) throws IOException {
    activeLayers.deleteOwnSnapshot(job);
    // Also cancel the merge of layers that have joined the range since the job was queued.
    job.save(MergeQueue.withAll(job.args(), plan(job)));
    String run = job.args().textOrNull("run");
    if (run != null && !run.isEmpty()) {
      new CancelledCopies(context, job).free(run, (int) job.args().number("kept"));
    }
  }

  /// @param end the cursor at the end of the copy
  private boolean commit(JobRun job, OpenRun run, long end) throws IOException {
    MergedFiles.record(job.args(), job.poolDir(), run.rows()).ifPresent(job::save);
    try {
      return job.alone(() -> {
        requireKnown(job.poolDir(), run.rows());
        run.requireReplaceable();
        return sessions.replacing(
            job.poolDir(), run.rows(), () -> commit.commit(job.poolDir(), run));
      });
    } catch (JobWaitException e) {
      // The next run only has to commit.
      job.save(job.args().with("cursor", end).with("open", false));
      throw e;
    }
  }

  /// Locks the job's next merge range in the current tree. Empty if nothing is left to merge.
  private Optional<OpenRun> claim(JobRun job) throws IOException {
    Set<UUID> wanted = MergeQueue.layers(job.args());
    UUID family = job.row().family();
    Plan plan = plan(job);
    if (plan.removed().stream().anyMatch(row -> wanted.contains(row.id()))) {
      job.freed(reaper.removeUnread(job.poolDir(), family, null).bytes());
    }
    for (MergeRange run : plan.runs()) {
      if (run.holds(wanted) && !DeferredMerges.leave(job, run)) {
        requireMergeable(job.poolDir(), run.top());
        List<LayerRow> changed = new ArrayList<>(run.gone());
        changed.addFirst(run.top());
        requireKnown(job.poolDir(), changed);
        job.step("claim");
        return Optional.of(claim(job.poolDir(), EarlierMerge.of(job).next(job.poolDir(), run)));
      }
    }
    return Optional.empty();
  }

  /// A retired layer that a domain needs counts as a snapshot, so the others are merged around it.
  private Plan plan(JobRun job) throws IOException {
    Set<UUID> needed = context.domains().read(context, false).keySet();
    List<LayerRow> layers =
        context.read(tx -> tx.layersOfFamily(job.row().family())).stream()
            .map(row ->
                row.role() == NodeRole.RETIRED && needed.contains(row.id())
                    ? row.withRole(NodeRole.SNAPSHOT, row.frozenMillis())
                    : row)
            .toList();
    return Plan.of(
        Family.of(layers), MergeQueue.layers(job.args()), MergeQueue.isManual(job.args()));
  }

  /// If the active layer is in use, which may last for months, locks only the layers below it.
  private OpenRun claim(PoolDirectory poolDir, MergeRange run) throws IOException {
    ChainIndexes indexes = new ChainIndexes(context);
    OpenRun.ForeignReaders foreign = (layer, above) -> readers.anyBeside(poolDir, layer, above);
    try {
      return OpenRun.claim(poolDir, run, indexes, foreign);
    } catch (ImageInUseException e) {
      if (run.gone().size() < 2 || run.top().role() != NodeRole.ACTIVE) {
        throw e;
      }
      return OpenRun.claim(poolDir, run.beneath(), indexes, foreign);
    }
  }

  /// Blocks the job if an untracked file is backed by a layer whose contents the merge changes.
  private void requireKnown(PoolDirectory poolDir, List<LayerRow> changed) throws IOException {
    UnknownReaders unknown = UnknownReaders.of(context, poolDir);
    for (LayerRow row : changed) {
      // The top layer keeps its name and its content.
      if (row.equals(changed.getFirst()) ? unknown.readByFile(row.id()) : unknown.read(row.id())) {
        throw JobWaitException.blocked(unknown.why(row.id()) + ". " + unknown.cure(row.id()));
      }
    }
  }

  private static void requireMergeable(PoolDirectory poolDir, LayerRow top) throws IOException {
    if (!Files.exists(poolDir.file(top))) {
      throw new JobWaitException("its child layer " + poolDir.file(top) + " is missing");
    }
    try (Qcow2Layer layer = LayerFiles.openToInspect(poolDir.file(top))) {
      if (layer.info().snapshots() > 0) {
        throw JobWaitException.blocked(
            ("%s is backed by it and contains compute snapshots that depend on it: delete"
                    + " them, or delete the snapshot stored in that file")
                .formatted(poolDir.file(top)));
      }
    }
  }

  /// @param merge the copy to run
  /// @param cursor where it resumes
  /// @param total its total size in bytes
  /// @param earlier the bytes copied by this job's previous merges
  /// @param before the allocated size of the layers before the merge
  private record Work(LayerMerge merge, long cursor, long total, long earlier, long before) {}

  private Work begin(JobRun job, OpenRun run) throws IOException {
    Args args = job.args();
    EarlierMerge before = EarlierMerge.of(job);
    boolean same = before.goesOn(job.poolDir(), run);
    long wasted = same ? before.inVain() : before.inVain(run, job.done());
    run.begin(same ? before.kept() : -1, wasted);
    same = same && run.keeper() == before.kept();
    LayerMerge merge = run.merge();
    long cursor = same ? args.number("cursor") : 0;
    MergeCost cost = merge.cost(cursor);
    MergeSpaceGuard space = new MergeSpaceGuard(context, job.poolDir());
    if (space.lacks(cost)) {
      merge = space.beginAlone(run, cost);
      cursor = 0;
      cost = merge.cost(0);
    }
    long rest = cost.movedBytes();
    long earlier = same ? args.number("earlier") : job.done();
    Work work =
        new Work(
            merge,
            cursor,
            same ? args.number("total") : rest,
            earlier,
            same ? args.number("before") : run.allocatedBytes());
    job.save(
        EarlierMerge.saved(args, job.poolDir(), run, wasted)
            .with("cursor", cursor)
            .with("total", work.total)
            .with("earlier", earlier)
            .with("before", work.before)
            .with(FROM_BENEATH, args.flag(FROM_BENEATH) || run.takesFromBeneath())
            .with("open", true));
    job.plan(earlier + work.total, earlier + work.total - rest);
    return work;
  }

  /// Copies the data and returns the final cursor.
  private long move(JobRun job, OpenRun run, Work work) throws IOException {
    run.requireSeen();
    job.step("move");
    long[] reached = {work.cursor, 0};
    MergeSpaceGuard.Returns returns = new MergeSpaceGuard(context, job.poolDir()).returns(run);
    try {
      new MergeGuard(context, job).beforeMerge(run.rows());
      work.merge.run(
          work.cursor,
          (bytes, _, cursor) -> {
            returns.moved(bytes, cursor);
            reached[0] = cursor;
            reached[1] += bytes;
            if (reached[1] >= CHECKPOINT) {
              reached[1] = 0;
              run.keptLayer().flush();
              job.save(job.args().with("cursor", cursor));
            }
            job.moved(bytes);
          });
    } catch (CancellationException | JobWaitException e) {
      run.keptLayer().flush();
      run.cutTail();
      job.save(job.args().with("cursor", reached[0]).with("open", false));
      throw e;
    }
    job.step("flush");
    run.keptLayer().flush();
    run.cutTail();
    run.share();
    job.check();
    return reached[0];
  }

  private void finish(JobRun job, OpenRun run, Work work) throws IOException {
    Path top = job.poolDir().file(run.top());
    try (FileStorage file = FileStorage.open(top, FileAccess.READ_ONLY, LockMode.NONE)) {
      job.freed(work.before - Qcow2Space.allocatedBytes(file));
    }
    job.save(job.args().with("run", "").with("earlier", work.earlier + work.total));
    job.alone(() -> {
      run.merged();
      return reaper.collect(job.poolDir(), job.row().family(), false);
    });
  }
}
