// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LeakedClusters;
import io.varve.engine.internal.store.pool.PendingWrites;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.serve.Attachment;
import io.varve.engine.shared.DiskOwner;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;

/// Takes a disk from a host that has failed. No lock is ever broken: if the locks are free, the old
/// owner has exited or the file system has disabled its descriptors.
public final class DiskSeizure {
  private final Context context;
  private final AttachmentRows attachments;
  private final AttachmentStore store;
  private final OwnerRows owners;
  private final Resolver resolver;

  public DiskSeizure(Context context, AttachmentRows attachments, Resolver resolver) {
    this.context = context;
    this.attachments = attachments;
    this.resolver = resolver;
    this.store = new AttachmentStore(context, attachments, resolver);
    this.owners = new OwnerRows(context, attachments);
  }

  /// See [io.varve.engine.shared.Takeovers#seize].
  public boolean seize(DiskOwner expected, Runnable beforeCommit) throws IOException {
    while (true) {
      ResolvedDisk before = resolver.again(expected.disk(), expected.address());
      before.poolDir().requirePresent();
      context.rows().requireWritable(before.poolDir());
      UUID family = before.disk().family();
      try (PoolLocks.Held _ = context.locks().exclusive(before.poolDir(), family)) {
        ResolvedDisk disk = resolver.again(expected.disk(), expected.address());
        if (disk.disk().family().equals(family)) {
          return seize(disk, expected.epoch(), beforeCommit);
        }
      }
    }
  }

  /// The redo logs go first. If this host then dies, the old owner finds its writes lost.
  private boolean seize(ResolvedDisk disk, UUID epoch, Runnable beforeCommit) throws IOException {
    DiskOwner owner = owners.of(disk).filter(now -> now.epoch().equals(epoch)).orElse(null);
    if (owner == null) {
      return false;
    }
    if (owner.isExclusive()) {
      discardLogs(disk, owner);
    }
    beforeCommit.run();
    context.write(tx -> {
      Attachment live = attachments.live(tx, owner.pool(), owner.disk());
      if (live != null) {
        AttachmentRows.in(tx, owner.pool())
            .put(live.revoked().withContent(Attachment.Content.TAKEN_OVER));
      }
      OwnerRow.ROWS.in(tx, owner.pool()).delete(owner.disk());
    });
    return true;
  }

  private void discardLogs(ResolvedDisk disk, DiskOwner owner) throws IOException {
    List<Path> layers = store.writtenLayers(disk);
    for (Path layer : layers) {
      if (ImageUse.of(layer).written()) {
        throw new BusyException(
            ProblemCode.BUSY,
            "host '%s' still has disk '%s' locked".formatted(owner.host().name(), disk.address()),
            "Power it off, or evict it from the shared file system. It keeps its locks for as"
                + " long as its kernel reaches the storage.");
      }
    }
    for (Path layer : layers) {
      PendingWrites.discard(layer);
      // Before the disk is free, because a waiting snapshot would freeze the leaks.
      LeakedClusters.free(context, layer);
    }
  }
}
