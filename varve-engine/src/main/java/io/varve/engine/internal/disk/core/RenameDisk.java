// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.LayerUse;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RenameMarkers;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageInUseException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Renames a disk. No file is renamed.
///
/// 1. Journal the intent.
/// 2. On virtual storage, write a marker file ([RenameMarkers]). This is the commit point.
/// 3. Update the headers of the layers that have no writer, and delete the marker once all are
///    done. If there are many, update only the active layer and leave the rest to [#settle].
/// 4. Update the metadata.
///
/// On external storage the header write is the commit point, so a disk in use is refused. Recovery
/// rolls forward if the marker or the header has the new name. If another disk has taken that name
/// meanwhile, the same steps restore the old one.
public final class RenameDisk extends StepListOperation<RenameDisk.Renamed> {
  /// Limits the duration of a rename, since each header update needs a flush.
  private static final int MOST_AT_ONCE = 32;

  record Renamed(UUID disk, String old, String name) {}

  public RenameDisk(Context context, Journal journal) {
    super("disk-rename", Renamed.class, context, journal);
  }

  /// Renames the disk. The caller holds the family's lock and has checked the name.
  ///
  /// @throws ImageInUseException before any change, if an external image has a writer
  public void rename(ResolvedDisk found, String name) throws IOException {
    DiskRow disk = found.disk();
    run(found.poolDir(), disk.family(), new Renamed(disk.id(), disk.name(), name));
  }

  /// Rolls back if another disk has taken the name meanwhile.
  @Override
  protected void list(Steps steps, Renamed it) {
    PoolDirectory poolDir = steps.poolDir();
    steps
        .onRollback(
            null,
            () -> {
              if (happened(poolDir, it.disk, it.name)) {
                writeName(steps.fence(), it.disk, it.old);
              }
            })
        .commitPoint(() -> happened(poolDir, it.disk, it.name))
        .unlessTaken()
        .step(null, () -> writeName(steps.fence(), it.disk, it.name))
        .commit(tx -> tx.update(Layers.requireDisk(tx, it.disk).withName(it.name)));
  }

  /// Writes the name to the marker file and the headers.
  private void writeName(Fence fence, UUID disk, String name) throws IOException {
    PoolDirectory poolDir = fence.poolDir();
    context.step(name(), "note");
    if (poolDir.virtual()) {
      RenameMarkers.note(fence, disk, name);
    }
    if (mark(poolDir, disk, name, MOST_AT_ONCE)) {
      context.step(name(), "settle");
      RenameMarkers.forget(fence, disk);
    }
  }

  /// Updates the headers. Returns false if any still has the old name.
  ///
  /// @param most with more layers than this, only the active one is updated
  private boolean mark(PoolDirectory poolDir, UUID disk, String name, int most) throws IOException {
    DiskRow row = context.read(tx -> Layers.requireDisk(tx, disk));
    List<LayerRow> own =
        context.read(tx -> tx.layersOfFamily(row.family())).stream()
            .filter(layer -> layer.disk().equals(disk))
            .toList();
    boolean all = true;
    for (LayerRow layer : own) {
      if (own.size() > most && layer.role() != NodeRole.ACTIVE) {
        all = false;
        continue;
      }
      context.step(name(), "mark");
      all &= mark(poolDir, layer, name);
    }
    // Restored metadata may lack the real active layer, which is updated after a rescan.
    return all && (!poolDir.virtual() || LayerUse.isActive(poolDir, row.activeLayer()));
  }

  /// False if it is in use, so that its header could not be changed.
  private boolean mark(PoolDirectory poolDir, LayerRow layer, String name) throws IOException {
    Path file = poolDir.file(layer);
    if (!Files.exists(file)) {
      return true;
    }
    ChainIndexes.Change change =
        layer.role() == NodeRole.ACTIVE
            ? null
            : new ChainIndexes(context).before(poolDir, layer.family(), List.of(layer.id()));
    FileStamps.Change stamp = new FileStamps(context, poolDir).before(List.of(layer.id()));
    try {
      LayerFiles.relabel(file, layer.id(), own -> own.withDisk(own.diskId(), name));
    } catch (ImageInUseException e) {
      if (!poolDir.virtual()) {
        throw e;
      }
      return false;
    }
    if (change != null) {
      change.touched(layer.id());
    }
    stamp.renew();
    return true;
  }

  private boolean happened(PoolDirectory poolDir, UUID disk, String name) throws IOException {
    if (poolDir.virtual()) {
      return RenameMarkers.of(poolDir, disk).filter(name::equals).isPresent()
          || headerHasName(poolDir, disk, name);
    }
    return headerHasName(poolDir, disk, name);
  }

  private boolean headerHasName(PoolDirectory poolDir, UUID disk, String name) throws IOException {
    DiskRow row = context.read(tx -> Layers.requireDisk(tx, disk));
    LayerRow active = context.read(tx -> tx.layer(row.activeLayer())).orElse(null);
    return active != null
        && Files.exists(poolDir.file(active))
        && LayerFiles.identity(poolDir.file(active))
            .filter(own -> own.diskName().equals(name))
            .isPresent();
  }

  /// Applies pending renames to the headers of layers that have no writer. The caller holds the
  /// family's or the pool's lock.
  ///
  /// @param family the family to update, or null for the whole pool
  public void settle(PoolDirectory poolDir, @Nullable UUID family) throws IOException {
    for (Map.Entry<UUID, String> marker : RenameMarkers.all(poolDir).entrySet()) {
      Optional<DiskRow> disk = context.read(tx -> tx.disk(marker.getKey()));
      boolean selected = disk.isPresent() && (family == null || disk.get().family().equals(family));
      if (selected && mark(poolDir, marker.getKey(), marker.getValue(), Integer.MAX_VALUE)) {
        RenameMarkers.forget(Fence.of(poolDir, disk.get().family()), marker.getKey());
      }
    }
  }
}
