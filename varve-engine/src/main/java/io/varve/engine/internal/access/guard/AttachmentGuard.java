// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.guard;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.access.attach.AttachmentErrors;
import io.varve.engine.internal.access.attach.AttachmentRows;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.serve.Attachment;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Refuses operations on attached disks. Callers hold the family's lock.
public final class AttachmentGuard {
  private final Context context;
  private final DiskWriters writers;
  private final AttachmentRows rows;
  private final OwnerRows owners;

  public AttachmentGuard(Context context, DiskWriters writers) {
    this.context = context;
    this.writers = writers;
    this.rows = writers.rows();
    this.owners = new OwnerRows(context, rows);
  }

  /// Checks that this host may change a disk. Every operation that changes one calls it.
  ///
  /// @throws BusyException if another host owns it, or its file is migrating
  public void requireThisHost(ResolvedDisk disk) {
    Attachment row = rows.live(disk);
    if (row != null && !rows.isLocal(row)) {
      throw AttachmentErrors.otherHost(row);
    }
    owners.requireChangeable(disk);
  }

  /// Checks that a disk is not attached, before an operation changes its content or size, or
  /// deletes it.
  ///
  /// @throws ImageInUseException if its server has it open
  /// @throws BusyException if a guest is waiting to reconnect to it, or it is attached on another
  ///   host
  public void requireUnattached(ResolvedDisk disk) throws IOException {
    Attachment row = settled(disk);
    if (row != null) {
      Path active = disk.poolDir().file(Layers.active(context, disk.disk()));
      FileStorage.open(active, FileAccess.READ_ONLY, LockMode.SHARED_READER).close();
      // The last client may have disconnected meanwhile, and the server closed the disk.
      if (settled(disk) != null) {
        throw AttachmentErrors.awaited(row);
      }
    }
  }

  /// Checks that no client depends on a disk's name. Clients request the disk by name each time
  /// they connect.
  ///
  /// @throws BusyException if it is attached
  public void requireNameUnused(ResolvedDisk disk) throws IOException {
    if (settled(disk) != null) {
      throw new BusyException(
          ProblemCode.BUSY,
          "a client has this disk from varve serve, and requests it by name after each restart",
          "Shut its VM down, then try again while varve serve runs.");
    }
  }

  /// The disk's attachment, after its server has finished closing disks.
  private @Nullable Attachment settled(ResolvedDisk disk) throws IOException {
    requireThisHost(disk);
    if (rows.live(disk) == null) {
      return null;
    }
    writers.statuses(disk.poolDir().row().id());
    EngineCall.expireReads();
    return rows.live(disk);
  }
}
