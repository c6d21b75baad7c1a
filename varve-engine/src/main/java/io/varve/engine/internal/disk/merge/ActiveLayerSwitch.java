// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.DiskAddress;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.EndedJobs;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.engine.policy.Verb;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/// Prepares a merge or a flatten that involves the active layer of a writer that
/// [io.varve.engine.vm.DiskWriter#switchesForMerges].
///
/// The job takes a snapshot and deletes it at once. The writer continues in a new layer, and the
/// job merges only frozen layers. The merged layer stays beneath the new one: see [DeferredMerges].
public record ActiveLayerSwitch(
    Context context,
    OperationRunner operations,
    VmConnector connector,
    Reaper reaper,
    LiveSnapshot snapshot) {
  /// Before a refresh, a larger active layer is frozen, so that libvirt copies an empty one.
  public static final long LARGEST_COPY = 64L << 20;

  /// A delete that frees less than this does not pause the guest for a refresh.
  public static final long WORTH_A_PAUSE = 1L << 20;

  /// Takes an automatic snapshot of a disk that its writer has open, under the family's lock.
  @FunctionalInterface
  public interface LiveSnapshot {
    void take(VmSession writer, ResolvedDisk disk, String name) throws IOException;
  }

  /// Job argument: the active layer that the job was queued to freeze.
  private static final String REQUESTED = "freeze";

  /// Freezes the top layer of the job's merge range, if it has such a writer. The caller must not
  /// hold the family's lock.
  ///
  /// @throws JobWaitException if that fails, and the job has nothing else to merge
  void freeze(JobRun job) throws IOException {
    freeze(job, Set.of());
  }

  /// @param needed retired layers that stay
  void freeze(JobRun job, Set<UUID> needed) throws IOException {
    deleteOwnSnapshot(job);
    UUID requested = job.args().idOrNull(REQUESTED);
    if (requested != null) {
      freezeRequested(job, requested);
    }
    for (MergeRange run : runs(job)) {
      if (run.top().role() == NodeRole.ACTIVE
          && !needed.contains(run.top().parent())
          && !DeferredMerges.isFrozenFor(job, run)) {
        try {
          freeze(job, run);
        } catch (RefusedException _) {
          // The snapshot was refused. Locking the layers will report why the job has to wait.
        } catch (VarveException | JobWaitException e) {
          if (run.gone().size() == 1 || job.row().kind().equals(FlattenJob.NAME)) {
            throw new JobWaitException(Problems.reason(e));
          }
        }
      }
    }
  }

  /// A merge job that gives a running disk a new active layer, even if there is nothing to merge.
  public static JobRow jobFor(Context context, ResolvedDisk found) {
    DiskRow disk = found.disk();
    Args args = MergeQueue.withLayers(new Args(), Set.of()).with(REQUESTED, disk.activeLayer());
    return JobRow.queued(
        context.newId(),
        disk.pool(),
        disk.family(),
        MergeJob.NAME,
        disk.name(),
        args.encode(),
        context.now());
  }

  private void freezeRequested(JobRun job, UUID layer) {
    LayerRow active = context.read(tx -> tx.layer(layer)).orElse(null);
    try {
      if (active != null) {
        freeze(job, active, () -> true);
      }
    } catch (VarveException e) {
      // The job ends by itself once another operation has replaced the layer.
      throw new JobWaitException(Problems.reason(e));
    }
  }

  private List<MergeRange> runs(JobRun job) {
    return context.read(tx -> JobLayers.of(tx, job.row()));
  }

  private void freeze(JobRun job, MergeRange run) throws IOException {
    try (VmSession writer = writerOf(job.poolDir(), run.top())) {
      if (writer == null) {
        return;
      }
    }
    requireFreeSpace(job.poolDir(), run);
    freeze(job, run.top(), () -> runs(job).contains(run));
  }

  /// @param stillNeeded evaluated under the lock, because another operation may have run first
  private void freeze(JobRun job, LayerRow active, BooleanSupplier stillNeeded) {
    DiskRow disk = context.read(tx -> tx.disk(active.disk())).orElse(null);
    if (disk == null) {
      return;
    }
    operations
        .includingMirrors()
        .onDisk(
            DiskAddress.disk(job.poolDir().row().name(), disk.name()),
            found -> {
              if (stillNeeded.getAsBoolean()
                  && found.disk().activeLayer().equals(active.id())
                  && found.disk().family().equals(job.row().family())) {
                takeAndDelete(job, found, active);
              }
              return true;
            });
  }

  private @Nullable VmSession writerOf(PoolDirectory poolDir, LayerRow active) throws IOException {
    Path file = poolDir.file(active);
    VmSession writer =
        Files.exists(file) && ImageUse.of(file).written() ? connector.search().of(file) : null;
    if (writer != null && !writer.vm().switchesForMerges()) {
      writer.close();
      return null;
    }
    return writer;
  }

  /// In a new layer, every client write allocates space, so switch only if the merge will fit.
  private void requireFreeSpace(PoolDirectory poolDir, MergeRange run) {
    FreeSpaceGuard.requireForLayer(context, poolDir);
    try (OpenRun open = OpenRun.look(poolDir, run)) {
      new MergeSpaceGuard(context, poolDir).require("the merge", open.merge().cost(0));
    } catch (IOException _) {
      // The read may have raced with the writer. The merge checks again once the layer is frozen.
    }
  }

  private void takeAndDelete(JobRun job, ResolvedDisk found, LayerRow active) throws IOException {
    Policy.require(context, found.poolDir(), Verb.STORAGE_SNAPSHOT);
    String name =
        AutomaticNames.forJob(
            job.row().id(),
            context.config().clock().instant(),
            each -> context.read(tx -> tx.snapshot(found.disk().id(), each)).isPresent());
    try (VmSession writer = writerOf(found.poolDir(), active)) {
      if (writer == null) {
        return;
      }
      snapshot.take(writer, found, name);
    }
    job.step("frozen");
    delete(job, active.id());
  }

  /// Deletes the snapshot left by a killed run of this job. The caller must not hold the family's
  /// lock.
  void deleteOwnSnapshot(JobRun job) throws IOException {
    UUID family = job.row().family();
    // An interrupted snapshot has no row until it is recovered.
    boolean interrupted = !context.read(tx -> tx.intents(job.row().pool(), family)).isEmpty();
    if (!interrupted && ownLayers(job).isEmpty()) {
      return;
    }
    job.alone(() -> {
      for (UUID layer : ownLayers(job)) {
        delete(job, layer);
      }
      return true;
    });
  }

  /// The layers of the job's snapshots, which may be outside its merge ranges.
  private List<UUID> ownLayers(JobRun job) {
    return context.read(tx -> tx.snapshotsOfFamily(job.row().family())).stream()
        .filter(row -> AutomaticNames.isForJob(row.name(), job.row().id()))
        .map(SnapshotRow::layer)
        .toList();
  }

  private Optional<SnapshotRow> ownSnapshot(JobRun job, UUID layer) {
    return context
        .read(tx -> TakenSnapshot.unneeded(tx, layer))
        .filter(row -> AutomaticNames.isForJob(row.name(), job.row().id()));
  }

  /// The job records the layer first, so that the delete queues no second job for it.
  private void delete(JobRun job, UUID layer) throws IOException {
    SnapshotRow row = ownSnapshot(job, layer).orElse(null);
    if (row == null) {
      return;
    }
    if (job.row().kind().equals(MergeJob.NAME)) {
      DeferredMerges.noteFrozen(job, layer);
    } else {
      job.save(job.args().with(EndedJobs.STAYS, layer));
    }
    reaper.delete(job.poolDir(), job.row().family(), List.of(row), List.of(row.name()));
  }
}
