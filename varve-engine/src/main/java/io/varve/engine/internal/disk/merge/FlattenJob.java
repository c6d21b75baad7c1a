// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.EndedJobs;
import io.varve.engine.internal.access.job.JobKind;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.access.open.OpenSessions;
import io.varve.engine.internal.disk.integrity.MergeGuard;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.pool.CloseQuietly;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.FlattenPreview;
import io.varve.engine.model.JobState;
import io.varve.image.ImageInUseException;
import io.varve.image.op.internal.LayerMerge;
import io.varve.image.op.internal.MergeCost;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The job that makes a clone independent:
///
/// 1. It copies the data that the clone reads from other disks' layers into the clone's lowest
///    layer. The other disks remain usable.
/// 2. [FlattenCut] detaches the clone, under the family's lock.
///
/// Data that was copied before a crash is not copied again.
public final class FlattenJob implements JobKind {
  public static final String NAME = "flatten";

  private static final String TAKEN = "taken";
  private static final int MAX_ROUNDS = 64;

  private final Context context;
  private final FlattenCut cut;
  private final Reaper reaper;
  private final TakenSnapshot taken;
  private final OpenSessions sessions;
  private final ActiveLayerSwitch activeLayers;
  private final VmReaders readers;

  public FlattenJob(
      Context context,
      FlattenCut cut,
      Reaper reaper,
      OpenSessions sessions,
      ActiveLayerSwitch activeLayers,
      VmReaders readers) {
    this.context = context;
    this.cut = cut;
    this.reaper = reaper;
    this.taken = new TakenSnapshot(context, reaper);
    this.sessions = sessions;
    this.activeLayers = activeLayers;
    this.readers = readers;
  }

  @Override
  public String name() {
    return NAME;
  }

  /// @param taken the layer of a temporary snapshot to delete after flattening, or null
  public static Args args(DiskRow disk, @Nullable UUID taken) {
    return new Args().with("disk", disk.id()).with(TAKEN, taken);
  }

  /// The temporary snapshot that an unfinished flatten job for this disk should have deleted.
  public static Optional<UUID> taken(CatalogTx tx, DiskRow disk) {
    return tx.jobs().stream()
        .filter(job -> job.kind().equals(NAME) && job.state() != JobState.DONE)
        .map(job -> Args.decode(job.args()))
        .filter(args -> args.id("disk").equals(disk.id()))
        .flatMap(args -> Stream.ofNullable(args.idOrNull(TAKEN)))
        .findFirst();
  }

  /// True if the job is a pending or running flatten of this disk.
  public static boolean isFor(JobRow job, DiskRow disk) {
    return job.kind().equals(NAME)
        && !job.state().ended()
        && Args.decode(job.args()).id("disk").equals(disk.id());
  }

  /// The unfinished flatten job, if any, whose target is the disk's active layer.
  public static Optional<JobRow> filling(CatalogTx tx, DiskRow disk) {
    return tx.jobsOfFamily(disk.pool(), disk.family()).stream()
        .filter(job -> isFor(job, disk))
        .filter(_ ->
            FlattenPlan.lowest(Family.of(tx.layersOfFamily(disk.family())), disk)
                .equals(Optional.of(disk.activeLayer())))
        .findFirst();
  }

  /// Estimates the cost. The layers may be in use.
  public FlattenPreview preview(ResolvedDisk found) throws IOException {
    Family family = context.read(tx -> Family.read(tx, found.disk().family()));
    FlattenPlan plan = FlattenPlan.of(family, found.disk());
    requireNoneInside(found.poolDir(), plan);
    long freed = 0;
    for (LayerRow row : plan.unread(family)) {
      try (FileStorage file =
          FileStorage.open(found.poolDir().file(row), FileAccess.READ_ONLY, LockMode.FORCE_SHARE)) {
        freed += Qcow2Space.allocatedBytes(file);
      }
    }
    try (OpenRun run = OpenRun.lookUp(found.poolDir(), plan.run())) {
      MergeCost cost = run.merge().cost(0);
      return new FlattenPreview(
          found.address(), plan.run().gone().size(), cost.movedBytes(), cost.grownBytes(), freed);
    }
  }

  public static void requireNoneInside(PoolDirectory poolDir, FlattenPlan plan) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToInspect(poolDir.file(plan.run().top()))) {
      if (layer.info().snapshots() > 0) {
        throw new RefusedException(
            ProblemCode.HAS_COMPUTE_SNAPSHOTS,
            "the disk's lowest layer contains compute snapshots that depend on its backing file",
            "Delete those snapshots first.");
      }
    }
  }

  @Override
  public Set<UUID> unaffectedDisks(CatalogTx tx, JobRow job) {
    return JobLayers.unaffectedDisks(tx, job);
  }

  @Override
  public void run(JobRun job) throws IOException {
    for (int round = 0; round < MAX_ROUNDS; round++) {
      UUID family = job.row().family();
      activeLayers.freeze(job);
      Claimed claimed = job.alone(() -> claim(job)).orElse(null);
      if (!job.row().family().equals(family)) {
        continue;
      }
      if (claimed == null || filledAndCut(job, claimed)) {
        collect(job);
        return;
      }
    }
    throw new JobWaitException("the tree of the disk keeps changing");
  }

  @Override
  public void cancelled(JobRun job) throws IOException {
    activeLayers.deleteOwnSnapshot(job);
    String run = job.args().textOrNull("run");
    if (run != null) {
      new CancelledCopies(context, job).free(run, 0);
    }
  }

  /// False if the job must claim its layers again.
  private boolean filledAndCut(JobRun job, Claimed claimed) throws IOException {
    try {
      boolean done = fillAndCut(job, claimed);
      claimed.stamps.renew();
      return done;
    } catch (JobWaitException e) {
      claimed.stamps.renew();
      readers.unshare(job, claimed.run, e);
      return false;
    }
  }

  private boolean fillAndCut(JobRun job, Claimed claimed) throws IOException {
    return CloseQuietly.by(
        claimed.run,
        run -> {
          move(job, run);
          job.step("commit");
          return job.alone(() ->
              sessions.cutting(
                  job.poolDir(),
                  claimed.disk.family(),
                  run.top().id(),
                  claimed.plan.branch(),
                  () -> cut.cut(job.poolDir(), claimed.disk, claimed.plan, run)));
        });
  }

  private record Claimed(DiskRow disk, FlattenPlan plan, OpenRun run, FileStamps.Change stamps) {}

  /// Empty if the disk is gone or already independent, or if the job moved to another family.
  private Optional<Claimed> claim(JobRun job) throws IOException {
    UUID id = job.args().id("disk");
    DiskRow disk = context.read(tx -> tx.disk(id)).orElse(null);
    if (disk == null) {
      requireGone(job, id);
      return Optional.empty();
    }
    FlattenPlan plan;
    try {
      plan = context.read(tx -> FlattenPlan.of(Family.read(tx, disk.family()), disk));
    } catch (RefusedException e) {
      if (e.code() == ProblemCode.INVALID_REQUEST) {
        return Optional.empty();
      }
      throw e;
    }
    if (!disk.family().equals(job.row().family())) {
      follow(job, disk.family());
      return Optional.empty();
    }
    requireNoneInside(job.poolDir(), plan);
    job.step("claim");
    OpenRun run = OpenRun.claimReader(job.poolDir(), plan.run());
    try {
      FileStamps.Change stamps = new MergeGuard(context, job).beforeOpen(run.rows());
      run.begin(0, 0);
      return Optional.of(new Claimed(disk, plan, run, stamps));
    } catch (IOException | RuntimeException e) {
      run.close();
      throw e;
    }
  }

  /// Blocks the job while the disk can be undeleted, because it would then still need flattening.
  private void requireGone(JobRun job, UUID disk) {
    UUID pool = job.row().pool();
    if (context.read(
        tx -> tx.deletedSnapshots(pool).stream().anyMatch(row -> row.snapshot().equals(disk)))) {
      throw JobWaitException.blocked("its disk was deleted and is still recoverable");
    }
  }

  /// Moves the job to the disk's new family, after another flatten detached the disk's branch.
  private void follow(JobRun job, UUID family) {
    context.write(tx -> {
      JobRow row = tx.job(job.row().id()).orElseThrow();
      tx.deleteJob(row.id());
      tx.insert(row.withFamily(family));
    });
    job.check();
  }

  private void move(JobRun job, OpenRun run) throws IOException {
    LayerMerge merge = run.merge();
    MergeCost cost = merge.cost(0);
    new MergeSpaceGuard(context, job.poolDir()).require("the flattening", cost);
    long rest = cost.movedBytes();
    job.plan(job.done() + rest, job.done());
    // Record the locked layer, so that operations and sessions can ask this job to yield.
    job.save(job.args().with("run", run.top().id()).with("open", true));
    run.requireSeen();
    job.step("move");
    long[] unflushed = {0};
    try {
      new MergeGuard(context, job).beforeCopy(run.rows());
      merge.run(
          0,
          (bytes, _, _) -> {
            unflushed[0] += bytes;
            // Bounds the final flush, which a client that wants the disk must wait for.
            if (unflushed[0] >= MergeJob.CHECKPOINT) {
              unflushed[0] = 0;
              run.keptLayer().flush();
            }
            job.moved(bytes);
          });
    } catch (CancellationException | JobWaitException e) {
      run.keptLayer().flush();
      run.cutTail();
      job.save(job.args().with("open", false));
      throw e;
    }
    job.step("flush");
    run.keptLayer().flush();
    run.cutTail();
    job.check();
  }

  /// Collects unreferenced layers in both the old and the new family.
  private void collect(JobRun job) throws IOException {
    UUID id = job.args().id("disk");
    DiskRow disk = context.read(tx -> tx.disk(id)).orElse(null);
    try {
      collect(job, job.row().family());
      if (disk != null) {
        if (EndedJobs.staying(job.row()) != null) {
          // The job's record defers the merge of the layer that it froze, but only in its own
          // family.
          follow(job, disk.family());
        }
        collect(job, disk.family());
      }
    } catch (ImageInUseException | BusyException e) {
      context.warn("the space of retired layers is reclaimed later", e);
    }
    UUID snapshot = job.args().idOrNull(TAKEN);
    if (snapshot != null) {
      // Collection skips a named snapshot. If the family is busy, the next run retries this.
      taken.release(job, snapshot);
    }
  }

  private void collect(JobRun job, UUID family) throws IOException {
    job.freed(job.alone(family, () -> reaper.collect(job.poolDir(), family, false)).freedBytes());
  }
}
