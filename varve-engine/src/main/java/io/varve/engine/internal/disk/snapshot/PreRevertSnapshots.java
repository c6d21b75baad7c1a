// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.CorruptImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Preserves the state of disks before a revert for which the caller gave no snapshot name. If the
/// pool has a grace period for deleted snapshots, that state is kept as a deleted snapshot, and can
/// be undeleted during the same period.
public final class PreRevertSnapshots {
  private static final String NAME = "before-revert-";

  private final Context context;
  private final Reaper reaper;
  private final FreeNames names;

  public PreRevertSnapshots(Context context, Reaper reaper) {
    this.context = context;
    this.reaper = reaper;
    this.names = new FreeNames(context);
  }

  /// A temporary snapshot name for the disks' current state. Null if that state could not be
  /// undeleted, or if nothing was written since the last snapshots.
  public @Nullable String name(List<ResolvedDisk> disks) throws IOException {
    boolean kept = disks.stream().allMatch(disk -> disk.poolDir().row().undeleteMillis() > 0);
    if (!kept || !anyChanged(disks)) {
      return null;
    }
    for (int i = 1; ; i++) {
      String name = NAME + i;
      if (isFree(disks, name)) {
        return name;
      }
    }
  }

  /// A disk is skipped only if it is provably damaged. Any other error may be transient, and makes
  /// the revert fail.
  private boolean anyChanged(List<ResolvedDisk> disks) throws IOException {
    for (ResolvedDisk disk : disks) {
      if (!hasReadableActiveLayer(disk)) {
        return false;
      }
    }
    for (ResolvedDisk disk : disks) {
      try {
        if (!DiskChanges.isUnchanged(context, disk)) {
          return true;
        }
      } catch (NoSuchFileException | CorruptImageException | WrongFormatException _) {
        // Its chain is damaged, so its state could not be restored. The caller has confirmed.
      }
    }
    return false;
  }

  /// A revert is the repair for a damaged active layer, which cannot be frozen as a snapshot.
  private boolean hasReadableActiveLayer(ResolvedDisk disk) throws IOException {
    LayerRow active = context.read(tx -> tx.layer(disk.disk().activeLayer())).orElse(null);
    if (active == null) {
      return false;
    }
    try (Qcow2Layer _ = LayerFiles.openToInspect(disk.poolDir().file(active))) {
      return true;
    } catch (NoSuchFileException | CorruptImageException | WrongFormatException _) {
      return false;
    }
  }

  private boolean isFree(List<ResolvedDisk> disks, String name) throws IOException {
    for (ResolvedDisk disk : disks) {
      Set<String> deleted =
          context.read(tx -> tx.deletedSnapshots(disk.poolDir().row().id())).stream()
              .map(DeletedRow::name)
              .collect(Collectors.toSet());
      if (deleted.contains(name)) {
        return false;
      }
      try {
        names.require(disk, name);
      } catch (AlreadyExistsException _) {
        return false;
      }
    }
    return true;
  }

  /// Deletes the snapshots that the revert took under that name. They can be undeleted during each
  /// pool's grace period.
  public void endUnder(@Nullable String name, List<ResolvedDisk> disks) throws IOException {
    if (name == null) {
      return;
    }
    for (ResolvedDisk disk : disks) {
      SnapshotRow row = context.read(tx -> tx.snapshot(disk.disk().id(), name)).orElse(null);
      if (row != null) {
        long until = context.now() + disk.poolDir().row().undeleteMillis();
        String shown = disk.disk().name() + "@" + name;
        reaper.deleteUntil(
            disk.poolDir(), disk.disk().family(), List.of(row), List.of(shown), until);
      }
    }
  }
}
