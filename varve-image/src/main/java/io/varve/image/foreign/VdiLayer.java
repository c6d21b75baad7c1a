// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.jspecify.annotations.Nullable;

/// A VirtualBox disk image: a table of block numbers, then blocks of 1 MiB. Little endian.
///
/// | bytes | field |
/// |---|---|
/// | 0x40-0x43 | signature 0xbeda107f |
/// | 0x44-0x47 | version 1.1 |
/// | 0x4c-0x4f | type: 1 dynamic, 2 static |
/// | 0x154-0x157 | offset of the table |
/// | 0x158-0x15b | offset of the blocks |
/// | 0x168-0x16b | sector size, 512 |
/// | 0x170-0x177 | size of the disk |
/// | 0x178-0x17b | block size, 1 MiB |
/// | 0x180-0x183 | blocks of the disk |
/// | 0x184-0x187 | blocks allocated |
/// | 0x1a8-0x1c7 | UUIDs of link and parent, zero |
final class VdiLayer extends GrowingLayer {
  static final int SIGNATURE = 0xbeda107f;
  static final int HEADER = 512;
  static final int VERSION = 0x0001_0001;
  static final int STATIC = 2;
  static final int BLOCK = 1 << 20;
  static final long MOST_BLOCKS = ((1L << 31) - HEADER) / 4;
  private static final int ALLOCATED_AT = 0x184;

  /// This and higher entries mark a discarded or unallocated block.
  static final long NO_BLOCK = 0xffff_fffeL;

  private final EntryTable table;
  private final long tableOffset;
  private final long dataOffset;
  private final long blocks;
  private long allocated;
  private final boolean isStatic;

  private VdiLayer(Storage storage, ByteBuffer header, boolean writable) {
    super(storage, LayerFormat.VDI, (header.getLong(0x170) + 511) & -512L, BLOCK, writable);
    this.table = new EntryTable(storage, ByteOrder.LITTLE_ENDIAN);
    this.tableOffset = unsigned(header, 0x154);
    this.dataOffset = unsigned(header, 0x158);
    this.blocks = unsigned(header, 0x180);
    this.allocated = unsigned(header, ALLOCATED_AT);
    this.isStatic = header.getInt(0x4c) == STATIC;
  }

  private static long unsigned(ByteBuffer header, int at) {
    return header.getInt(at) & 0xffff_ffffL;
  }

  static VdiLayer open(Storage storage, boolean writable) throws IOException {
    ByteBuffer header = ByteBuffer.allocate(HEADER).order(ByteOrder.LITTLE_ENDIAN);
    storage.read(0, header);
    requireSound(storage, header);
    return new VdiLayer(storage, header, writable);
  }

  private static void requireSound(Storage file, ByteBuffer header) throws IOException {
    long size = header.getLong(0x170);
    if (Long.compareUnsigned(size, MOST_BLOCKS * BLOCK) > 0) {
      throw Refused.unsupported(
          file,
          "Unsupported VDI image size (size is 0x%x, max supported is 0x%x)"
              .formatted(size, MOST_BLOCKS * BLOCK));
    }
    if (header.getInt(0x40) != SIGNATURE) {
      throw Refused.wrongFormat(
          file, "Image not in VDI format (bad signature %08x)".formatted(header.getInt(0x40)));
    }
    int version = header.getInt(0x44);
    require(version == VERSION, file, "version %d.%d", version >>> 16, version & 0xffff);
    long map = unsigned(header, 0x154);
    require(map % 512 == 0, file, "unaligned block map offset 0x%x", map);
    long data = unsigned(header, 0x158);
    require(data % 512 == 0, file, "unaligned data offset 0x%x", data);
    long sector = unsigned(header, 0x168);
    require(sector == 512, file, "sector size %d is not 512", sector);
    long block = unsigned(header, 0x178);
    require(block == BLOCK, file, "block size %d is not %d", block, BLOCK);
    long blocks = unsigned(header, 0x180);
    long rounded = (size + 511) & -512L;
    require(
        rounded <= blocks * BLOCK,
        file,
        "disk size %d, image bitmap has room for %d",
        rounded,
        blocks * BLOCK);
    require(isZero(header, 0x1a8), file, "non-NULL link UUID");
    require(isZero(header, 0x1b8), file, "non-NULL parent UUID");
    require(blocks <= MOST_BLOCKS, file, "too many blocks %d, max is %d", blocks, MOST_BLOCKS);
  }

  private static boolean isZero(ByteBuffer header, int uuidAt) {
    return header.getLong(uuidAt) == 0 && header.getLong(uuidAt + 8) == 0;
  }

  private static void require(boolean holds, Storage file, String what, Object... found)
      throws IOException {
    if (!holds) {
      throw Refused.unsupported(file, "unsupported VDI image (" + what.formatted(found) + ")");
    }
  }

  /// A block's table entry; [#NO_BLOCK] or more if it is unallocated.
  long number(long block) throws IOException {
    return table.int32(tableOffset + block * 4);
  }

  @Override
  LayerExtent piece(long at, long length) throws IOException {
    long in = at % BLOCK;
    long part = Math.min(length, BLOCK - in);
    long number = number(at / BLOCK);
    return number >= NO_BLOCK
        ? new LayerExtent(at, part, ExtentKind.ZERO, -1)
        : new LayerExtent(at, part, ExtentKind.DATA, dataOffset + number * BLOCK + in);
  }

  /// Places the new block after both the last block and the end of the file.
  @Override
  void allocate(long at, Below below) throws IOException {
    long behind = Math.ceilDiv(Math.max(0, storage().size() - dataOffset), BLOCK);
    long number = Math.max(allocated, behind);
    if (number >= MOST_BLOCKS) {
      throw Refused.corrupt(storage(), "the VDI has no number left for a block");
    }
    storage().truncate(dataOffset + (number + 1) * BLOCK);
    table.put32(ALLOCATED_AT, number + 1);
    table.put32(tableOffset + at / BLOCK * 4, number);
    allocated = number + 1;
  }

  /// A static image has all its blocks preallocated.
  @Override
  public boolean seemsPreallocated() {
    return isStatic;
  }

  long blocks() {
    return blocks;
  }

  /// The number of entries of the block map that the file lacks, if positive.
  long blocksBeyondFile() throws IOException {
    return blocks - Math.max(0, storage().size() - tableOffset) / Integer.BYTES;
  }

  /// Describes what is missing from a truncated file; null if the file is complete.
  @Nullable String lost() throws IOException {
    long length = (storage().size() + 511) & -512L;
    long used = Math.ceilDiv(size(), BLOCK);
    long tableEnd = tableOffset + used * Integer.BYTES;
    if (tableEnd > length) {
      return "%s ends at %d, before the end of its block map at %d"
          .formatted(name(), length, tableEnd);
    }
    for (long block = 0; block < used; block++) {
      long number = number(block);
      long end = dataOffset + number * BLOCK + Math.min(BLOCK, size() - block * BLOCK);
      if (number < NO_BLOCK && end > length) {
        return "%s ends at %d, before the end of the block of guest offset %d at %d"
            .formatted(name(), length, block * BLOCK, end);
      }
    }
    return null;
  }

  /// The header's count of allocated blocks.
  long allocatedBlocks() {
    return allocated;
  }
}
