// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Checks a file before an operation deletes it or a job punches holes in it. A file that fails the
/// check is kept, because another file may read it; `doctor` reports it.
public final class DeletePrecondition {
  private final Context context;
  private final PoolDirectory poolDir;
  private final boolean late;
  private @Nullable UnknownReaders readers;

  /// @param late true if the operation's own check for unknown readers is out of date
  DeletePrecondition(Context context, PoolDirectory poolDir, boolean late) {
    this.context = context;
    this.poolDir = poolDir;
    this.late = late;
  }

  /// Refuses to punch holes in a family while an unlisted file reads one of its layers. That file
  /// may see data that all known disks hide.
  public static void requireUnread(
      Context context, PoolDirectory poolDir, Collection<LayerRow> family) throws IOException {
    UnknownReaders readers = UnknownReaders.of(context, poolDir);
    for (LayerRow row : family) {
      // Data that a disk or a snapshot reads is never punched.
      if (row.role() == NodeRole.RETIRED ? readers.read(row.id()) : readers.readByFile(row.id())) {
        throw JobWaitException.blocked(readers.why(row.id()) + ". " + readers.cure(row.id()));
      }
    }
  }

  /// Like [#requireUnread], and the file must still be the listed frozen layer.
  public static void requirePunchable(
      Context context, PoolDirectory poolDir, Collection<LayerRow> family, LayerRow layer)
      throws IOException {
    requireUnread(context, poolDir, family);
    Path file = poolDir.file(layer);
    if (!Files.exists(file)
        || !new DeletePrecondition(context, poolDir, false).mayDelete(file, layer.id(), false)) {
      throw JobWaitException.blocked(
          file + " is not the frozen layer that the metadata lists. Rescan the pool");
    }
  }

  /// Returns true if the file exists and is this layer, and false if it is not an image.
  static boolean isLayer(Path file, UUID layer) throws IOException {
    try {
      return LayerFiles.isLayer(file, layer);
    } catch (ImageException _) {
      return false;
    }
  }

  /// Returns true if the file is missing, or is still the intended layer. Does not check whether it
  /// is open.
  ///
  /// @param active the role that it is expected to have. A layer that was frozen since backs
  ///   another one, and a layer that became active again belongs to a disk
  boolean mayDelete(Path file, UUID layer, boolean active) throws IOException {
    try {
      boolean same =
          LayerFiles.identity(file)
              .filter(own -> own.layerId().equals(layer))
              .filter(own -> active == (own.role() == VarveIdentity.Role.ACTIVE))
              .isPresent();
      return same && !(late && isRead(layer));
    } catch (WrongFormatException _) {
      return false;
    } catch (NoSuchFileException | ImageException _) {
      // A layer with a damaged header has no readers. A block device may now be another volume.
      return Files.notExists(file) || Files.isRegularFile(file);
    }
  }

  private boolean isRead(UUID layer) throws IOException {
    if (readers == null) {
      readers = UnknownReaders.of(context, poolDir);
    }
    return readers.read(layer);
  }

  boolean isUsed(Path file, UUID layer) throws IOException {
    return isRead(layer) || ImageUse.of(file).written();
  }
}
