// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;

/// Saves the blocks that a repair is about to overwrite, as a qcow2 image in [SetAside]. It has no
/// backing file, because merges change and delete the pool's layers.
final class OverwrittenBlocks {
  private OverwrittenBlocks() {}

  /// The image is durable on return. It lacks the blocks that cannot be read.
  static void save(
      Context context, PoolDirectory poolDir, LayerRow layer, GoodBlocks present, RangeSet blocks)
      throws IOException {
    FreeSpaceGuard.in(context, poolDir.root()).require("the repair", blocks.bytes());
    Path image = new SetAside(poolDir).unused(poolDir.file(layer).getFileName() + ".overwritten");
    context
        .locks()
        .withAnyFence(
            poolDir,
            fence -> {
              try (FileStorage storage = fence.createStaged(image, LockMode.NONE)) {
                Ownership.of(poolDir.file(layer)).giveTo(storage.path());
                Qcow2Create.create(storage, Qcow2CreateOptions.ofSize(present.size()));
                try (Qcow2Layer target =
                    Qcow2Layer.open(ForwardingStorage.handleOn(storage), LayerFiles.readWrite())) {
                  copy(layer, present, blocks, target);
                }
                storage.flush();
              }
              fence.publishNew(image);
              Directories.flush(LayerFiles.folderOf(image));
            });
    context
        .config()
        .progress()
        .warning("the blocks that the repair overwrites are kept in " + image);
  }

  private static void copy(LayerRow layer, GoodBlocks present, RangeSet blocks, Qcow2Layer target)
      throws IOException {
    ByteBuffer block = ByteBuffer.allocate(Blocks.SIZE);
    for (int i = 0; i < blocks.count(); i++) {
      for (long at = blocks.start(i); at < blocks.end(i); at += Blocks.SIZE) {
        if (present.readLocal(layer, at, block)) {
          int length = (int) Math.min(Blocks.SIZE, target.size() - at);
          target.write(GuestOffset.of(at), block.slice(0, length), Below.NOTHING);
        }
      }
    }
  }
}
