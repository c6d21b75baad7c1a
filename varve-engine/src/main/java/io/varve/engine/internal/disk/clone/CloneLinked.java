// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.clone;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.access.open.LayerUse;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EmptyLayer;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.FolderFlush;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// Creates a batch of fast clones, each an overlay. The batch shares one read of the base, one
/// flush of the files, one flush of the directory and one transaction. Recovery rolls forward if
/// all overlays exist or any has been used, and otherwise deletes them all.
public final class CloneLinked extends StepListOperation<CloneLinked.Batch> {
  /// The clones, one for each index of the lists.
  record Batch(
      UUID base, long size, List<String> names, List<UUID> disks, List<UUID> layers, long when) {
    /// The clones whose layer is in `wanted`.
    Batch only(List<UUID> wanted) {
      return new Batch(base, size, pick(names, wanted), pick(disks, wanted), wanted, when);
    }

    private <T> List<T> pick(List<T> all, List<UUID> wanted) {
      return wanted.stream().map(layer -> all.get(layers.indexOf(layer))).toList();
    }

    VarveIdentity identity(int i) {
      return VarveIdentity.active(layers.get(i), base, disks.get(i), names.get(i), when);
    }
  }

  public CloneLinked(Context context, Journal journal) {
    super("clone-fast", Batch.class, context, journal);
  }

  /// Creates one disk per name under the family's lock.
  ///
  /// @param base the backing layer, whose chain the caller has checked
  /// @param names unused disk names
  /// @param disks an unused ID for each name
  public void make(PoolDirectory poolDir, LayerRow base, List<String> names, List<UUID> disks)
      throws IOException {
    Qcow2Info info;
    try (Qcow2Layer layer = LayerFiles.openToInspect(poolDir.file(base))) {
      LayerFiles.requireLayer(layer, base.id());
      info = layer.info();
    }
    List<UUID> layers = names.stream().map(_ -> context.newId()).toList();
    long when = Timestamps.next(context.now(), base.frozenMillis());
    Batch batch = new Batch(base.id(), info.virtualSize(), names, disks, layers, when);
    run(
        poolDir,
        base.family(),
        batch,
        steps -> steps.step(null, () -> overlays(poolDir, base, info, batch)));
  }

  private void overlays(PoolDirectory poolDir, LayerRow base, Qcow2Info info, Batch batch)
      throws IOException {
    List<Path> files =
        batch.layers.stream().map(id -> poolDir.file(PoolDirectory.fileName(id))).toList();
    EmptyLayer overlay = EmptyLayer.of(Overlays.on(poolDir, info, base.file(), batch.identity(0)));
    Fence fence = Fence.of(poolDir, base.family());
    List<Path> staged = new ArrayList<>();
    try (FolderFlush folder = FolderFlush.open(poolDir.folder())) {
      for (int i = 0; i < files.size(); i++) {
        context.step(name(), "overlay");
        try (FileStorage storage = fence.createStaged(files.get(i), LockMode.NONE)) {
          FileCopy.inheritAttributes(poolDir.file(base), storage);
          overlay.write(storage, batch.identity(i));
          staged.add(storage.path());
        }
        long each = overlay.bytes();
        context.config().progress().progress("clone", (i + 1) * each, files.size() * each);
      }
      folder.files(staged);
      context.step(name(), "publish");
      for (Path file : files) {
        fence.publish(file);
      }
      folder.names();
    }
  }

  private static void commit(CatalogTx tx, PoolDirectory poolDir, Batch batch) {
    UUID family = Layers.require(tx, batch.base).family();
    List<DiskRow> disks = new ArrayList<>();
    List<LayerRow> layers = new ArrayList<>();
    for (int i = 0; i < batch.names.size(); i++) {
      DiskRow disk =
          new DiskRow(
              batch.disks.get(i),
              poolDir.row().id(),
              family,
              batch.names.get(i),
              batch.size,
              batch.layers.get(i),
              null,
              batch.when,
              0);
      disks.add(disk);
      layers.add(Layers.newActive(disk, disk.activeLayer(), batch.base, batch.when));
    }
    tx.insertDisks(disks);
    tx.insertLayers(layers);
  }

  @Override
  protected void list(Steps steps, Batch batch) throws IOException {
    PoolDirectory poolDir = steps.poolDir();
    if (!steps.recovering()) {
      steps.commit(tx -> commit(tx, poolDir, batch));
      return;
    }
    List<UUID> used = filter(batch, layer -> LayerUse.of(poolDir, layer));
    List<UUID> existing = filter(batch, layer -> LayerFiles.isLayer(steps.file(layer), layer));
    // Skip layers that have been frozen since. A rescan finds the current state of those disks.
    List<UUID> active = filter(batch, layer -> LayerUse.isActive(poolDir, layer));
    // A used clone proves that the operation completed, and that the metadata is an older copy.
    boolean completed = steps.crashed() && existing.equals(batch.layers) || !used.isEmpty();
    steps
        .onRollback(null, () -> remove(steps.fence(), batch.layers))
        .commitPoint(() -> completed && !active.isEmpty())
        .unlessTaken()
        .commit(tx -> commit(tx, poolDir, batch.only(active)))
        .step(null, () -> remove(steps.fence(), batch.layers));
  }

  private interface Which {
    boolean is(UUID layer) throws IOException;
  }

  private static List<UUID> filter(Batch batch, Which which) throws IOException {
    List<UUID> found = new ArrayList<>();
    for (UUID layer : batch.layers) {
      if (which.is(layer)) {
        found.add(layer);
      }
    }
    return found;
  }

  /// Deletes the overlays that are neither recorded nor used.
  private void remove(Fence fence, List<UUID> layers) throws IOException {
    PoolDirectory poolDir = fence.poolDir();
    try (FolderFlush folder = FolderFlush.open(poolDir.folder())) {
      for (UUID layer : layers) {
        Path file = poolDir.file(PoolDirectory.fileName(layer));
        fence.discardStaged(file);
        if (context.read(tx -> tx.layer(layer)).isEmpty() && !LayerUse.of(poolDir, layer)) {
          fence.delete(file);
        }
      }
      folder.names();
    }
  }
}
