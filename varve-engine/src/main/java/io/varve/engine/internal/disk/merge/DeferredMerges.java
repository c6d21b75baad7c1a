// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.EndedJobs;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.model.NodeRole;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.LayerUsage;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// Defers the merge of the one retired layer that [ActiveLayerSwitch] leaves below the active layer
/// of a running VM or a served disk.
///
/// Merging it would freeze another layer, and so on forever. The job therefore records the layer in
/// its row, and [MergeQueue] skips it. The record is cleared once a merge needs no new layer,
/// because the client has disconnected or the disk has another snapshot.
public record DeferredMerges(Context context, MergeQueue queue) {
  /// Job argument: the layer that the job froze last.
  private static final String FROZEN = "frozen";

  /// Records a layer that the job has frozen, and adds it to the layers to merge.
  static void noteFrozen(JobRun job, UUID layer) {
    Set<UUID> layers = MergeQueue.layers(job.args());
    layers.add(layer);
    job.save(MergeQueue.withLayers(job.args(), layers).with(FROZEN, layer));
  }

  /// True if the job's own switch created the top layer of this range.
  static boolean isFrozenFor(JobRun job, MergeRange run) {
    return run.gone().getFirst().id().equals(job.args().idOrNull(FROZEN));
  }

  /// Defers the range if its only retired layer is the one that the job froze. Runs under the
  /// family's lock, so that the next delete does not rely on this job, which is about to end.
  static boolean leave(JobRun job, MergeRange run) {
    if (!isOneBeneathDisk(run) || !isFrozenFor(job, run)) {
      return false;
    }
    UUID layer = run.gone().getFirst().id();
    Set<UUID> layers = MergeQueue.layers(job.args());
    layers.remove(layer);
    job.save(MergeQueue.withLayers(job.args(), layers).with(EndedJobs.STAYS, layer));
    return true;
  }

  private static boolean isOneBeneathDisk(MergeRange run) {
    return run.top().role() == NodeRole.ACTIVE && run.gone().size() == 1;
  }

  /// Matches the ranges that these jobs have deferred.
  static Predicate<MergeRange> leftBy(List<JobRow> jobs) {
    Set<UUID> layers =
        jobs.stream().map(EndedJobs::staying).filter(Objects::nonNull).collect(Collectors.toSet());
    return run -> isOneBeneathDisk(run) && layers.contains(run.gone().getFirst().id());
  }

  /// The empty active layers that have a writer and are backed by a deferred layer. A merge would
  /// only replace them with another empty layer.
  static Set<UUID> idleReaders(Context context, PoolDirectory poolDir, UUID family, Family tree)
      throws IOException {
    Predicate<MergeRange> left =
        leftBy(context.read(tx -> tx.jobsOfFamily(poolDir.row().id(), family)));
    Set<UUID> idle = new HashSet<>();
    for (MergeRange run : Plan.of(tree, Set.of(), true).runs()) {
      Path file = poolDir.file(run.top());
      if (left.test(run) && isEmpty(file) && ImageUse.of(file).written()) {
        idle.add(run.top().id());
      }
    }
    return idle;
  }

  /// An unflushed write is in no index yet, but its data makes the file longer than its index.
  private static boolean isEmpty(Path file) {
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      for (long at = 0; at < layer.size(); ) {
        LayerExtent extent = layer.lookup(GuestOffset.of(at), layer.size() - at);
        if (extent.kind() != ExtentKind.NONE) {
          return false;
        }
        at = extent.end();
      }
      LayerUsage usage = layer.usage();
      return usage.fileBytes() <= usage.indexBytes();
    } catch (IOException _) {
      // The read may have raced with the writer.
      return false;
    }
  }

  /// Queues the deferred merges that no longer need a new layer.
  ///
  /// @param free tests whether the child of a deferred layer can be merged now
  public void queue(Predicate<LayerRow> free) {
    for (JobRow job : context.read(tx -> tx.jobs())) {
      UUID layer = job.state().ended() ? EndedJobs.staying(job) : null;
      try {
        if (layer != null && context.read(tx -> tx.children(layer)).stream().anyMatch(free)) {
          context.write(tx -> queue(tx, job));
        }
      } catch (VarveException _) {
        // The pool is unavailable, or read-only for this user. The next call retries.
      }
    }
  }

  private void queue(CatalogTx tx, JobRow job) {
    tx.update(job.withArgs(Args.decode(job.args()).with(EndedJobs.STAYS, "").encode()));
    Family tree = Family.of(tx.layersOfFamily(job.family()));
    queue.ensure(tx, job.pool(), job.family(), tree, Map.of(), false);
  }
}
