// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.journal;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.JobWaitException;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.UnknownReaders;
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

/// What a file has to prove before a verb deletes it, or a job punches it. One that does not stays
/// as it is: another file may read it, and the doctor tells of it.
public final class Proof {
  private final Context context;
  private final PoolSite site;
  private final boolean late;
  private @Nullable UnknownReaders readers;

  /// @param late time has gone by since the verb itself looked who reads its files
  Proof(Context context, PoolSite site, boolean late) {
    this.context = context;
    this.site = site;
    this.late = late;
  }

  /// Refuses to punch the layers of a family while a file reads them that the catalog does not
  /// know: through any of them it may see what their disks hide.
  public static void requireUnread(Context context, PoolSite site, Collection<LayerRow> family)
      throws IOException {
    UnknownReaders readers = UnknownReaders.of(context, site);
    for (LayerRow row : family) {
      if (readers.read(row.id())) {
        throw JobWaitException.blocked(readers.why(row.id()) + ". " + readers.cure(row.id()));
      }
    }
  }

  /// The same right before a frozen layer is punched, which has to be what it was.
  public static void requirePunchable(
      Context context, PoolSite site, Collection<LayerRow> family, LayerRow layer)
      throws IOException {
    requireUnread(context, site, family);
    Path file = site.file(layer);
    if (!Files.exists(file) || !new Proof(context, site, false).mayGo(file, layer.id(), false)) {
      throw JobWaitException.blocked(
          file + " is not the frozen layer that the metadata lists. Rescan the pool");
    }
  }

  /// True if the file is there, and is this layer. What is no image is none.
  static boolean isLayer(Path file, UUID layer) throws IOException {
    try {
      return LayerFiles.isLayer(file, layer);
    } catch (ImageException _) {
      return false;
    }
  }

  /// True if the file is gone, or still is the layer that the verb meant. A program may write to
  /// it.
  ///
  /// @param active whether the layer took the writes of a disk. One that was frozen since is what
  ///   another layer stands on, and one that takes writes again is a disk's
  boolean mayGo(Path file, UUID layer, boolean active) throws IOException {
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
      // Nobody reads a layer whose header is damaged.
      return true;
    }
  }

  private boolean isRead(UUID layer) throws IOException {
    if (readers == null) {
      readers = UnknownReaders.of(context, site);
    }
    return readers.read(layer);
  }

  boolean isUsed(Path file, UUID layer) throws IOException {
    return isRead(layer) || ImageUse.of(file).written();
  }
}
