// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.ExtentKind;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/// A read-only compressed loop image (version 2), as used on old live CDs. Big endian. A 128-byte
/// script is followed by the block size, the block count, and the offset of each compressed block;
/// one more offset marks the end of the last.
final class CloopLayer extends ForeignLayer {
  static final String SCRIPT =
      """
      #!/bin/sh
      #V2.0 Format
      modprobe cloop file=$0 && mount -r -t iso9660 /dev/cloop $1
      """;
  private static final int NUMBERS_AT = 128;
  private static final int TABLE_AT = 136;
  private static final long LARGEST_BLOCK = 64 << 20;
  private static final long MOST_BLOCKS = (512 << 20) / Long.BYTES;

  private final EntryTable table;
  private final Inflated packed;
  private final int block;

  private CloopLayer(Storage storage, long block, long blocks) {
    super(storage, LayerFormat.CLOOP, block * blocks, 512);
    this.table = new EntryTable(storage, ByteOrder.BIG_ENDIAN);
    this.packed = new Inflated(storage, false);
    this.block = (int) block;
  }

  static CloopLayer open(Storage storage) throws IOException {
    ByteBuffer numbers = ByteBuffer.allocate(8);
    storage.read(NUMBERS_AT, numbers);
    long block = numbers.getInt(0) & 0xffff_ffffL;
    long blocks = numbers.getInt(4) & 0xffff_ffffL;
    require(block != 0, storage, "block_size cannot be zero");
    require(block % 512 == 0, storage, "block_size " + block + " must be a multiple of 512");
    require(block <= LARGEST_BLOCK, storage, "block_size " + block + " must be 64 MB or less");
    require(
        blocks < MOST_BLOCKS,
        storage,
        "image requires too many offsets, try increasing block size");
    CloopLayer layer = new CloopLayer(storage, block, blocks);
    // Offsets beyond the end of the file are all zero.
    long stored = Math.min(blocks, storage.size() / Long.BYTES);
    for (long i = 0; i < stored; i++) {
      layer.packedLength(i);
    }
    return layer;
  }

  private static void require(boolean holds, Storage file, String words) throws IOException {
    if (!holds) {
      throw Refused.corrupt(file, words);
    }
  }

  private long fileOffset(long index) throws IOException {
    return table.int64(TABLE_AT + index * Long.BYTES);
  }

  private int packedLength(long index) throws IOException {
    long from = fileOffset(index);
    long to = fileOffset(index + 1);
    if (from < 0 || to < from) {
      throw corruptAt(index, "offsets not monotonically increasing");
    }
    if (to - from > 2 * LARGEST_BLOCK) {
      throw corruptAt(index, "invalid compressed block size");
    }
    return (int) (to - from);
  }

  private IOException corruptAt(long index, String what) {
    return Refused.corrupt(
        storage(), "%s at index %d, image file is corrupt".formatted(what, index + 1));
  }

  @Override
  long tableEnd(long at) {
    return TABLE_AT + (at / block + 2) * Long.BYTES;
  }

  /// The format does not record holes, so every block is data.
  @Override
  LayerExtent piece(long at, long length) throws IOException {
    long part = Math.min(length, block - at % block);
    return new LayerExtent(at, part, ExtentKind.COMPRESSED, fileOffset(at / block));
  }

  @Override
  void readCompressed(long at, ByteBuffer dst) throws IOException {
    long index = at / block;
    packed.read(fileOffset(index), packedLength(index), block, (int) (at % block), dst);
  }
}
