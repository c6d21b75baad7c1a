// SPDX-License-Identifier: Apache-2.0
package io.varve.img.open;

import io.varve.image.LayerFormat;
import io.varve.image.op.internal.BlockStatus;
import io.varve.nbd.Export;
import io.varve.nbd.NbdClient;
import java.io.IOException;

/// What a map shows of a raw disk on a server: the server's own words, in the context that the user
/// chose (`x-dirty-bitmap`) or that of allocation.
public final class ServerStatus {
  private ServerStatus() {}

  /// The beginning of a stretch as the server tells of it; the same one for any other disk.
  public static BlockStatus of(OpenedImage image, BlockStatus status) throws IOException {
    boolean raw = image.layers().get(status.depth()).format() == LayerFormat.RAW;
    if (!raw || !(status.host() instanceof NbdClient disk) || disk.details().contexts().isEmpty()) {
      return status;
    }
    String context = disk.details().contexts().getLast();
    First first = new First(context.equals(Export.DEPTH), disk.details().blocks().minimum());
    disk.status(context, status.start(), status.length(), first);
    return first.of(status);
  }

  /// Joins stretches that are alike.
  private static final class First implements Export.StatusSink {
    private final boolean depth;
    private final int block;
    private long length;
    private long flags;

    First(boolean depth, int block) {
      this.depth = depth;
      this.block = block;
    }

    @Override
    public boolean stretch(long stretch, long told) {
      // Of the layers beneath the second QEMU tells as of the second.
      long these = depth ? Math.min(told, 2) : told;
      if (length > 0 && these != flags) {
        return false;
      }
      if (stretch % block != 0) {
        partOfBlock(stretch, these);
        return false;
      }
      flags = these;
      length += stretch;
      return true;
    }

    /// A block of which only a part is told of counts as data.
    private void partOfBlock(long stretch, long told) {
      if (length == 0) {
        flags = stretch > block ? told : 0;
        length = Math.max(block, stretch - stretch % block);
      }
    }

    BlockStatus of(BlockStatus status) {
      boolean data = (flags & Export.HOLE) == 0;
      boolean zero = (flags & Export.ZERO) != 0;
      boolean told = data || zero;
      return new BlockStatus(
          status.start(),
          Math.min(length, status.length()),
          status.depth(),
          told,
          zero,
          data,
          false,
          told ? status.start() : -1,
          told ? status.host() : null);
    }
  }
}
