// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.image.op.Progress;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Copies an image file byte for byte into a pool, so that it keeps its layout, compression and
/// dirty bitmaps.
public final class LayerTransfer {
  private static final long PIECE = 64L << 20;

  private LayerTransfer() {}

  /// Fills an empty file, with a reflink if possible. Does not flush.
  public static void copy(Context context, FileStorage from, FileStorage to, String phase)
      throws IOException {
    long size = from.size();
    if (FileCopy.reflink(from, 0, to, 0, size)) {
      return;
    }
    Path folder = LayerFiles.folderOf(to.path());
    Progress progress = FreeSpaceGuard.watched(context, folder, context.progress(phase));
    to.truncate(size);
    for (long at = 0; at < size; at += PIECE) {
      Waits.requireWanted();
      long length = Math.min(PIECE, size - at);
      FileCopy.copy(from, at, to, at, length);
      progress.advance(at + length, size);
    }
  }

  /// Gives a pool the layer of another pool: a hard link if possible, otherwise a durable copy with
  /// the same owner. The caller flushes the folder.
  static void bring(Context context, Fence fence, FileStorage from, Path target, boolean writable)
      throws IOException {
    if (fence.addName(from.path(), target)) {
      return;
    }
    try (FileStorage to = fence.createStaged(target, LockMode.WRITER)) {
      Ownership.of(from.path()).giveTo(to.path());
      FileCopy.inheritAttributes(from.path(), to);
      copy(context, from, to, "move");
      to.flush();
    }
    fence.publish(target);
    Fence.setWritable(target, writable);
  }

  /// True if the file may get a second name in that folder.
  public static boolean isOnFileSystemOf(Path file, Path folder) throws IOException {
    return Files.isRegularFile(file) && FileKey.of(file).device() == FileKey.of(folder).device();
  }
}
