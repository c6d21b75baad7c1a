// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.open;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.image.ImageException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.UUID;

/// Detects whether a layer created by a journaled operation has been used since. If so, the
/// operation completed, even if its intent is still in the journal, and recovery must keep the
/// layer.
public final class LayerUse {
  private LayerUse() {}

  /// True if an operation that created disks must have completed, because some of their layers have
  /// since been merged or deleted, or new ones added.
  ///
  /// @param layers in the order in which they were published
  public static boolean ofDisks(
      Context context, PoolDirectory poolDir, List<UUID> layers, Collection<UUID> disks)
      throws IOException {
    boolean missing = false;
    for (UUID layer : layers) {
      boolean there = Files.exists(poolDir.file(PoolDirectory.fileName(layer)));
      if (there && missing) {
        return true;
      }
      missing |= !there;
    }
    return UnknownReaders.of(context, poolDir).goOnFrom(layers, disks);
  }

  /// True if the layer exists and is open, has been written, or has been frozen.
  public static boolean of(PoolDirectory poolDir, UUID id) throws IOException {
    Path file = poolDir.file(PoolDirectory.fileName(id));
    return Files.exists(file) && (ImageUse.of(file).read() || hasGoneOn(poolDir, id));
  }

  /// True if the layer exists and has been used as the disk's active layer. A mere reader, such as
  /// a backup, does not count: if a VM has written to the backing file, that file is the current
  /// one.
  public static boolean hasGoneOn(PoolDirectory poolDir, UUID id) throws IOException {
    Path file = poolDir.file(PoolDirectory.fileName(id));
    if (!Files.exists(file)) {
      return false;
    }
    if (ImageUse.of(file).written() || !isActive(poolDir, id)) {
      return true;
    }
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      return FileFacts.holdsAnything(layer);
    }
  }

  /// True if the file exists and its header marks it as active.
  public static boolean isActive(PoolDirectory poolDir, UUID id) throws IOException {
    Path file = poolDir.file(PoolDirectory.fileName(id));
    return Files.exists(file)
        && LayerFiles.identity(file)
            .filter(own -> own.layerId().equals(id))
            .filter(own -> own.role() == VarveIdentity.Role.ACTIVE)
            .isPresent();
  }

  /// True if the header of a supposedly active layer marks it as frozen, which means that a
  /// snapshot was taken through another catalog. False for a damaged file.
  public static boolean isFrozen(PoolDirectory poolDir, UUID id) throws IOException {
    try {
      return LayerFiles.identity(poolDir.file(PoolDirectory.fileName(id)))
          .filter(own -> own.layerId().equals(id))
          .filter(own -> own.role() != VarveIdentity.Role.ACTIVE)
          .isPresent();
    } catch (ImageException | NoSuchFileException _) {
      return false;
    }
  }
}
