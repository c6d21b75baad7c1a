// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.replica.SnapshotContent.Extent;
import io.varve.engine.vm.VmBackup;
import io.varve.ffi.IoMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.OptionalLong;

/// Compares an image with a snapshot. It fetches no data that the source can compare by its hash.
final class ImageComparison {
  private static final int BLOCK = VmBackup.BLOCK;
  private static final int BLOCKS_PER_READ = 16;

  /// The range that one query of the maps covers.
  private static final long WINDOW = 1L << 30;

  private final SnapshotContent content;
  private final VmBackup.Image image;
  private final ByteBuffer expected = IoMemory.allocate(BLOCKS_PER_READ * BLOCK);
  private final ByteBuffer found = IoMemory.allocate(BLOCKS_PER_READ * BLOCK);

  /// @param image has at least the size of the snapshot
  ImageComparison(SnapshotContent content, VmBackup.Image image) {
    this.content = content;
    this.image = image;
  }

  /// The offset of the first byte that differs.
  OptionalLong firstDifference() throws IOException {
    for (Extent range : content.differences(image)) {
      for (long at = 0; at < range.length(); at += WINDOW) {
        OptionalLong offset = compare(range.offset() + at, Math.min(WINDOW, range.length() - at));
        if (offset.isPresent()) {
          return offset;
        }
      }
    }
    return OptionalLong.empty();
  }

  private OptionalLong compare(long offset, long length) throws IOException {
    BitSet blocks = image.data(offset, length);
    content
        .map(offset, length)
        .forEach(each -> ChainImage.mark(blocks, each.offset() - offset, each.length()));
    for (int first = blocks.nextSetBit(0); first >= 0; ) {
      Waits.requireWanted();
      int end = Math.min(blocks.nextClearBit(first), first + BLOCKS_PER_READ);
      long at = offset + (long) first * BLOCK;
      int bytes = (int) (offset + Math.min(length, (long) end * BLOCK) - at);
      content.read(at, expected.clear().limit(bytes));
      image.read(at, found.clear().limit(bytes));
      int mismatch = expected.rewind().mismatch(found.rewind());
      if (mismatch >= 0) {
        return OptionalLong.of(at + mismatch);
      }
      first = blocks.nextSetBit(end);
    }
    return OptionalLong.empty();
  }
}
