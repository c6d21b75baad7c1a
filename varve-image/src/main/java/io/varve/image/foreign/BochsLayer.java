// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.ExtentKind;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;

/// A read-only Bochs "growing" image. Little endian.
///
/// | at | bytes | |
/// |---|---|---|
/// | 64 | 4 | version: 0x10000 or 0x20000 |
/// | 68 | 4 | header length; the catalog follows |
/// | 72 | 4 | extents in the catalog |
/// | 76 | 4 | bytes of an extent's bitmap |
/// | 80 | 4 | bytes of an extent |
/// | 84 | 8 | size of the disk; four bytes further on in the newer version |
///
/// An extent is its bitmap, with a bit for each sector that was written, and its sectors.
final class BochsLayer extends ForeignLayer {
  private static final int HEADER = 96;
  private static final int SECTOR = 512;
  private static final int NEWER = 0x20000;
  private static final long NOTHING = 0xffff_ffffL;
  private static final int MOST_ENTRIES = 1 << 20;
  private static final int LARGEST_EXTENT = 1 << 23;

  private final EntryTable table;
  private final long catalog;
  private final long data;
  private final long extent;
  private final long bitmap;

  private BochsLayer(Storage storage, ByteBuffer header) {
    super(storage, LayerFormat.BOCHS, size(header), SECTOR);
    this.table = new EntryTable(storage, ByteOrder.LITTLE_ENDIAN);
    this.catalog = unsigned(header, 68);
    this.data = catalog + unsigned(header, 72) * Integer.BYTES;
    this.bitmap = (1 + (unsigned(header, 76) - 1) / SECTOR) * SECTOR;
    this.extent = unsigned(header, 80);
  }

  private static long unsigned(ByteBuffer header, int at) {
    return header.getInt(at) & 0xffff_ffffL;
  }

  private static long size(ByteBuffer header) {
    return header.getLong(header.getInt(64) == NEWER ? 88 : 84) & -SECTOR;
  }

  private static boolean has(ByteBuffer header, int at, String text) {
    byte[] bytes = (text + "\0").getBytes(StandardCharsets.US_ASCII);
    return header.slice(at, bytes.length).equals(ByteBuffer.wrap(bytes));
  }

  /// True for a header of this format.
  static boolean isHeader(ByteBuffer bytes) {
    if (bytes.limit() < HEADER) {
      return false;
    }
    int version = bytes.duplicate().order(ByteOrder.LITTLE_ENDIAN).getInt(64);
    return has(bytes, 0, "Bochs Virtual HD Image")
        && has(bytes, 32, "Redolog")
        && has(bytes, 48, "Growing")
        && (version == 0x10000 || version == NEWER);
  }

  static BochsLayer open(Storage storage) throws IOException {
    ByteBuffer header = ByteBuffer.allocate(HEADER).order(ByteOrder.LITTLE_ENDIAN);
    storage.read(0, header);
    if (!isHeader(header)) {
      throw Refused.wrongFormat(storage, "Image not in Bochs format");
    }
    long entries = unsigned(header, 72);
    long extent = unsigned(header, 80);
    require(entries <= MOST_ENTRIES, storage, "Catalog size is too large");
    require(extent >= SECTOR, storage, "Extent size must be at least 512");
    require(
        Long.bitCount(extent) == 1, storage, "Extent size " + extent + " is not a power of two");
    require(extent <= LARGEST_EXTENT, storage, "Extent size " + extent + " is too large");
    require(unsigned(header, 76) <= LARGEST_EXTENT, storage, "Bitmap size is too large");
    long size = size(header);
    require(
        size >= 0 && Math.ceilDiv(size, extent) <= entries,
        storage,
        "Catalog size is too small for this disk size");
    return new BochsLayer(storage, header);
  }

  private static void require(boolean holds, Storage file, String words) throws IOException {
    if (!holds) {
      throw Refused.corrupt(file, words);
    }
  }

  private long fileOffset(long number) {
    return data + number * (bitmap + extent);
  }

  @Override
  long tableEnd(long at) throws IOException {
    long number = table.int32(catalog + at / extent * Integer.BYTES);
    return number == NOTHING ? data : fileOffset(number) + bitmap;
  }

  @Override
  LayerExtent piece(long at, long length) throws IOException {
    long number = table.int32(catalog + at / extent * Integer.BYTES);
    long in = at % extent;
    if (number == NOTHING) {
      return new LayerExtent(at, Math.min(length, extent - in), ExtentKind.NONE, -1);
    }
    long part = Math.min(length, SECTOR - in % SECTOR);
    long fileOffset = fileOffset(number);
    long sector = in / SECTOR;
    long word = table.int32(fileOffset + sector / Integer.SIZE * Integer.BYTES);
    return (word >>> (sector % Integer.SIZE) & 1) == 0
        ? new LayerExtent(at, part, ExtentKind.NONE, -1)
        : new LayerExtent(at, part, ExtentKind.DATA, fileOffset + bitmap + in);
  }
}
