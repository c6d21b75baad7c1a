// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.function.Predicate;

/// Decides whether a disk still has the content of a snapshot. Every such decision is made here.
///
/// A disk is unchanged only if its files prove it:
///
/// - No program has it open for writing. A writer may have metadata that is not flushed yet.
/// - No layer above the snapshot holds data or zeros. That includes the layers of deleted
///   snapshots, which stay in the chain until they are merged.
/// - All of these layers have the snapshot's size.
///
/// For a compute snapshot, the image's index must equal the snapshot's. Nothing is cached, and an
/// error is thrown and never counts as "unchanged".
public final class DiskChanges {
  private DiskChanges() {}

  /// True if the disk equals the nearest snapshot in its chain, which for a fast clone may belong
  /// to another disk. A disk without any snapshot is unchanged while it is empty.
  public static boolean isUnchanged(Context context, ResolvedDisk found) throws IOException {
    DiskRow disk = found.disk();
    Family near = context.read(tx -> Family.near(tx, disk, disk.activeLayer()));
    return isUnchanged(
        found.poolDir(), disk, chain(context, disk), layer -> near.name(layer) != null);
  }

  /// True if the disk equals this storage snapshot, also if newer snapshots without any change are
  /// between the two.
  public static boolean equalsSnapshot(Context context, ResolvedDisk found, SnapshotRow snapshot)
      throws IOException {
    List<LayerRow> chain = chain(context, found.disk());
    return chain.stream().anyMatch(layer -> layer.id().equals(snapshot.layer()))
        && isUnchanged(found.poolDir(), found.disk(), chain, snapshot.layer()::equals);
  }

  private static List<LayerRow> chain(Context context, DiskRow disk) {
    LayerRow active = Layers.active(context, disk);
    return context.read(tx -> Layers.chain(tx, active));
  }

  /// @param chain the active layer first
  /// @param isSnapshot selects the layer to compare with
  private static boolean isUnchanged(
      PoolDirectory poolDir, DiskRow disk, List<LayerRow> chain, Predicate<UUID> isSnapshot)
      throws IOException {
    Path active = poolDir.file(chain.getFirst());
    // The lock is checked first: a writer that has closed the file has written its metadata.
    if (ImageUse.of(active).written()) {
      return false;
    }
    long size;
    try (Qcow2Layer layer = LayerFiles.openWhole(active)) {
      if (layer.identity().filter(own -> own.role() != VarveIdentity.Role.ACTIVE).isPresent()) {
        // The metadata log is older than the files; the real active layer is unknown.
        return false;
      }
      for (InternalSnapshot inside : layer.snapshots().list()) {
        if (inside.id().equals(disk.computeParent())) {
          return !FileFacts.differ(layer, layer.snapshots().view(inside));
        }
      }
      if (FileFacts.holdsAnything(layer)) {
        return false;
      }
      size = layer.size();
    }
    for (LayerRow row : chain.subList(1, chain.size())) {
      try (Qcow2Layer layer = LayerFiles.openWhole(poolDir.file(row))) {
        if (layer.size() != size) {
          return false;
        }
        if (isSnapshot.test(row.id())) {
          return true;
        }
        if (FileFacts.holdsAnything(layer)) {
          return false;
        }
      }
    }
    return chain.getLast().parent() == null;
  }
}
