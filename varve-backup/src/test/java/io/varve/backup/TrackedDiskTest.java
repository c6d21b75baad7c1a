// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.backup.restic.Id;
import io.varve.engine.vm.VmBackup;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.List;
import org.junit.jupiter.api.Test;

class TrackedDiskTest {
  private static final long SIZE = 16L << 40;
  private static final int CHUNK = ChunkList.chunkSizeFor(SIZE);

  /// The last block before, and the first one after, a boundary of the queries.
  private static final long CHANGED_BEFORE = (5L << 40) - VmBackup.BLOCK;

  private static final long CHANGED_AFTER = 9L << 40;

  private static final class ThinImage implements VmBackup.Image {
    int dataQueries;
    int bitmapQueries;

    @Override
    public long size() {
      return SIZE;
    }

    @Override
    public BitSet data(long offset, long length) {
      dataQueries++;
      return blocks(offset, length, List.of(0L, CHANGED_BEFORE, CHANGED_AFTER, SIZE - 1));
    }

    @Override
    public BitSet changed(long offset, long length) {
      bitmapQueries++;
      return blocks(offset, length, List.of(CHANGED_BEFORE, CHANGED_AFTER));
    }

    private static BitSet blocks(long offset, long length, List<Long> marked) {
      BitSet blocks = new BitSet();
      marked.stream()
          .filter(at -> at >= offset && at < offset + length)
          .forEach(at -> blocks.set((int) ((at - offset) / VmBackup.BLOCK)));
      return blocks;
    }

    @Override
    public void read(long offset, ByteBuffer target) {
      target.put((byte) 1).position(target.limit());
    }
  }

  @Test
  void aThinDiskNeedsFewQueries() throws IOException {
    ChunkList earlier = new ChunkList(SIZE, CHUNK);
    for (long at : List.of(0L, CHANGED_BEFORE, CHANGED_AFTER, SIZE - 1)) {
      earlier.set(earlier.chunkAt(at), new Id(1, 1, 1, at));
    }
    ThinImage image = new ThinImage();

    TrackedDisk disk =
        new TrackedDisk(
            "vda",
            image,
            CHUNK,
            new ChunkCache.Disk(earlier, new BitSet()),
            TrackedDisk.Changes.TRACKED);

    // The last chunk with data is always read again, to detect a truncation.
    assertThat(disk.toCache().unknown().stream())
        .containsExactly(
            earlier.chunkAt(CHANGED_BEFORE), earlier.chunkAt(CHANGED_AFTER), earlier.count() - 1);
    assertThat(disk.ids().get(0)).isEqualTo(earlier.get(0));
    assertThat(image.dataQueries).isLessThanOrEqualTo(256);
    assertThat(image.bitmapQueries).isEqualTo(4);
  }
}
