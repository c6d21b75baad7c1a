// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.merge.RetireLayer;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// The layers of a disk that cannot be read: their files are missing or no valid images, or they
/// are backed by such a file.
///
/// @param broken those whose own file is at fault, including those of other disks in its chains
/// @param lost the disk's own, children first
record LostLayers(ResolvedDisk disk, Family family, Set<UUID> broken, List<LayerRow> lost) {
  /// Reads headers and tables, and no guest data. Nothing may write to the disk.
  static LostLayers of(Context context, ResolvedDisk disk) throws IOException {
    Family family = context.read(tx -> Family.read(tx, disk.disk().family()));
    Set<UUID> checked = new HashSet<>();
    Set<UUID> broken = new HashSet<>();
    List<LayerRow> lost = new ArrayList<>();
    for (LayerRow own : family.layersOf(disk.disk().id())) {
      List<LayerRow> chain = family.chain(own.id());
      for (LayerRow layer : chain) {
        if (checked.add(layer.id()) && isBroken(disk.poolDir(), layer)) {
          broken.add(layer.id());
        }
      }
      if (chain.stream().map(LayerRow::id).anyMatch(broken::contains)) {
        lost.add(own);
      }
    }
    lost.sort(Comparator.comparingInt(layer -> -family.chain(layer.id()).size()));
    return new LostLayers(disk, family, broken, lost);
  }

  private static boolean isBroken(PoolDirectory poolDir, LayerRow layer) throws IOException {
    return RestoreFetch.damageOf(() -> {
      try (Qcow2Layer image = LayerFiles.openToInspect(poolDir.file(layer))) {
        LayerFiles.requireLayer(image, layer.id());
        if (image.info().corrupt()) {
          throw new DamagedException(
              ProblemCode.CORRUPT_IMAGE, image.name() + " is marked as corrupt", "");
        }
        // The refcounts of a layer that a merge is writing to may be in the middle of a change.
        if (!ImageUse.of(poolDir.file(layer)).written()
            && !Qcow2Check.checkAfterCrash(image.storage()).sound()) {
          throw new DamagedException(
              ProblemCode.CORRUPT_IMAGE, image.name() + " has errors in its metadata", "");
        }
      }
      LayerFiles.requireWhole(poolDir.file(layer));
    })
        != null;
  }

  boolean includes(UUID layer) {
    return lost.stream().anyMatch(each -> each.id().equals(layer));
  }

  /// True if a repair of the broken files would make others readable again, such as a clone's.
  boolean hideIntactFiles() {
    return broken.stream()
        .flatMap(id -> family.children(id).stream())
        .anyMatch(
            child -> !broken.contains(child.id()) && Files.exists(disk.poolDir().file(child)));
  }

  /// The names of their snapshots, oldest first.
  List<String> snapshots() {
    return family.storageNames(disk.disk().id()).stream()
        .filter(row -> includes(row.layer()))
        .map(SnapshotRow::name)
        .toList();
  }

  /// Removes them from the disk, under the family's lock. Their files are set aside, and none is
  /// deleted. Layers that back a clone are only retired, so that restoring the file still saves the
  /// clone. The active layer keeps its row until a revert replaces it.
  ///
  /// It needs no journal: after a crash, the moved files are missing, so the same layers are lost.
  void discard(Context context) throws IOException {
    PoolDirectory poolDir = disk.poolDir();
    Set<UUID> shared = new HashSet<>();
    family.layers().stream()
        .filter(layer -> !layer.disk().equals(disk.disk().id()))
        .forEach(layer -> family.chain(layer.id()).forEach(each -> shared.add(each.id())));
    for (LayerRow layer : lost) {
      context.step("restore", "set-aside");
      Path file = poolDir.file(layer);
      if (!shared.contains(layer.id()) && Files.exists(file)) {
        new SetAside(poolDir).take(file);
        context
            .config()
            .progress()
            .warning(
                "the unreadable layer %s of %s was moved to %s"
                    .formatted(
                        layer.file(), disk.address(), poolDir.root().resolve(SetAside.FOLDER)));
      } else if (!broken.contains(layer.id())) {
        RetireLayer.mark(context, poolDir, layer.family(), layer.id(), 0);
      }
    }
    new ChainIndexes(context)
        .lost(poolDir, disk.disk().family(), lost.stream().map(LayerRow::id).toList());
    context.step("restore", "discard");
    context.write(tx -> lost.forEach(layer -> forget(tx, layer, shared.contains(layer.id()))));
  }

  private static void forget(CatalogTx tx, LayerRow layer, boolean shared) {
    tx.snapshotOfLayer(layer.id()).ifPresent(snapshot -> tx.deleteSnapshot(snapshot.id()));
    if (layer.role() == NodeRole.ACTIVE) {
      tx.update(layer.withParent(null));
    } else if (shared) {
      tx.deleteDeleted(layer.id());
      tx.update(layer.withRole(NodeRole.RETIRED, layer.frozenMillis()));
    } else {
      tx.deleteLayer(layer.id());
    }
  }
}
