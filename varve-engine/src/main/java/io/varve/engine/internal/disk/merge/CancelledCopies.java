// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.disk.integrity.MergeGuard;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.ImageInUseException;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// Frees the data that a cancelled job has copied. All of its source layers still exist.
///
/// If the target was the top layer, it drops the clusters that equal its backing chain. A lower
/// target drops the clusters that the layers above it hide, since it is only read through them.
///
/// This needs exclusive access, because a reader with a cached index would read holes. If the layer
/// is in use, the copies remain for a later merge.
final class CancelledCopies {
  private final Context context;
  private final JobRun job;
  private final PoolDirectory poolDir;
  private final MergeGuard guard;

  CancelledCopies(Context context, JobRun job) {
    this.context = context;
    this.job = job;
    this.poolDir = job.poolDir();
    this.guard = new MergeGuard(context, job);
  }

  /// @param run the IDs of the job's layers, top first, separated by spaces
  /// @param keeper the index of the target layer
  void free(String run, int keeper) throws IOException {
    List<LayerRow> rows = new ArrayList<>();
    for (String id : run.isEmpty() ? new String[0] : run.split(" ")) {
      Optional<LayerRow> row = context.read(tx -> tx.layer(UUID.fromString(id)));
      if (row.isEmpty()) {
        return;
      }
      rows.add(row.get());
    }
    if (keeper >= rows.size() || guard.isUntouched(rows.subList(1, rows.size()))) {
      return;
    }
    LayerRow kept = rows.get(keeper);
    job.alone(() -> {
      try (FileStorage file = LayerFiles.unfrozen(poolDir.file(kept), LockMode.KEY_CHANGER)) {
        long before = Qcow2Space.allocatedBytes(file);
        free(kept, rows.subList(0, keeper));
        job.freed(before - Qcow2Space.allocatedBytes(file));
      } catch (ImageInUseException _) {
        return false;
      }
      new ChainIndexes(context).lost(poolDir, kept.family(), List.of(kept.id()));
      return true;
    });
  }

  private void free(LayerRow kept, List<LayerRow> above) throws IOException {
    FileStorage file = LayerFiles.unfrozen(poolDir.file(kept), LockMode.NONE);
    try (Qcow2Layer layer = Qcow2Layer.open(file, LayerFiles.readWrite())) {
      LayerFiles.requireLayer(layer, kept.id());
      if (above.isEmpty()) {
        freeSame(layer, kept);
      }
      for (LayerRow row : above) {
        freeHidden(layer, row);
      }
      layer.flush();
    }
  }

  private void freeHidden(Qcow2Layer layer, LayerRow above) throws IOException {
    try (Qcow2Layer upper = LayerFiles.openToInspect(poolDir.file(above))) {
      long end = Math.min(layer.size(), upper.size());
      long cluster = layer.clusterSize();
      for (long at = 0; at < end; ) {
        LayerExtent held = upper.lookup(GuestOffset.of(at), end - at);
        long first = Math.ceilDiv(at, cluster) * cluster;
        long last = held.end() / cluster * cluster;
        if (held.kind() != ExtentKind.NONE && last > first) {
          new Qcow2Intake(layer).drop(GuestOffset.of(first), last - first);
        }
        at = held.end();
      }
    }
  }

  private void freeSame(Qcow2Layer layer, LayerRow kept) throws IOException {
    UUID parent = kept.parent();
    if (parent == null) {
      return;
    }
    ChainOptions options =
        ChainOptions.readOnly(poolDir.gate()).withMaxDepth(Layers.MAX_DEPTH).withRequireWhole(true);
    LayerRow base = context.read(tx -> Layers.require(tx, parent));
    int cluster = layer.clusterSize();
    RangeSet.Builder equal = new RangeSet.Builder();
    try (Chain beneath = Chain.open(poolDir.file(base), LayerFormat.QCOW2, options)) {
      LayerFiles.requireLineage(beneath);
      ByteBuffer own = ByteBuffer.allocate(cluster);
      ByteBuffer below = ByteBuffer.allocate(cluster);
      long end = Math.min(layer.size(), beneath.size());
      long at = 0;
      while (at + cluster <= end) {
        LayerExtent held = layer.lookup(GuestOffset.of(at), end - at);
        if (held.kind() == ExtentKind.DATA && held.length() >= cluster) {
          layer.readHeld(GuestOffset.of(at), own.clear());
          beneath.read(GuestOffset.of(at), below.clear());
          if (own.clear().equals(below.clear())) {
            equal.add(at, at + cluster);
          }
        }
        // A partly allocated cluster was written by the guest, so it is kept.
        at =
            held.kind() == ExtentKind.NONE
                ? Math.max(at + cluster, held.end() / cluster * cluster)
                : at + cluster;
      }
    }
    // An earlier merge may have copied a cluster down. No checksum there describes it.
    RangeSet copies = equal.build();
    copies = copies.without(guard.changedBlocks(base, copies).roundedOut(cluster));
    for (int i = 0; i < copies.count(); i++) {
      new Qcow2Intake(layer).drop(GuestOffset.of(copies.start(i)), copies.end(i) - copies.start(i));
    }
  }
}
