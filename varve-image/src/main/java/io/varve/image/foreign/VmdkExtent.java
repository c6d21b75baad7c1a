// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.CorruptImageException;
import io.varve.image.ExtentKind;
import io.varve.image.ImageException;
import io.varve.image.LayerExtent;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.zip.DataFormatException;
import java.util.zip.Deflater;
import java.util.zip.Inflater;
import org.jspecify.annotations.Nullable;

/// One extent of a VMDK. It is either flat, or sparse with grains that are mapped by a directory
/// and tables of 4-byte sector numbers.
final class VmdkExtent {
  private static final long SECTOR = 512;

  /// The table entry for a zeroed grain, if the header enables those.
  private static final long ZEROED = 1;

  private static final int MARKER = 12;

  /// The offset of the header's overhead field, the number of sectors before the first grain.
  private static final int OVERHEAD_AT = 64;

  private final Storage file;
  private final String name;
  private final String type;
  private final long start;
  private final long size;
  private final SparseHeader grains;
  private final long flatOffset;
  private final EntryTable table;
  private final @Nullable SeSparse seSparse;

  /// The position of the next compressed grain; -1 until one is written.
  private long free = -1;

  /// The grain decoded last: reads of one grain in a row decode it once.
  private volatile @Nullable Decoded decoded;

  private record Decoded(long offset, byte[] bytes) {}

  /// @param name of the file as the descriptor has it, empty if the descriptor is embedded
  /// @param type as the descriptor has it, empty if the descriptor is embedded
  /// @param grains null for a flat extent
  /// @param flatOffset bytes before the data of a flat extent
  VmdkExtent(
      Storage file,
      String name,
      String type,
      long start,
      long size,
      @Nullable SparseHeader grains,
      long flatOffset) {
    this(file, name, type, start, size, grains, flatOffset, null);
  }

  VmdkExtent(Storage file, String name, String type, long start, SeSparse seSparse) {
    this(file, name, type, start, seSparse.capacity(), null, 0, seSparse);
  }

  private VmdkExtent(
      Storage file,
      String name,
      String type,
      long start,
      long size,
      @Nullable SparseHeader grains,
      long flatOffset,
      @Nullable SeSparse seSparse) {
    this.seSparse = seSparse;
    this.file = file;
    this.name = name;
    this.type = type;
    this.start = start;
    this.size = size;
    this.grains = grains == null ? SparseHeader.NONE : grains;
    this.flatOffset = flatOffset;
    this.table = new EntryTable(file, ByteOrder.LITTLE_ENDIAN);
  }

  Storage file() {
    return file;
  }

  String name() {
    return name;
  }

  String type() {
    return type;
  }

  long start() {
    return start;
  }

  long end() {
    return start + size;
  }

  long size() {
    return size;
  }

  boolean flat() {
    return grains == SparseHeader.NONE && seSparse == null;
  }

  boolean compressed() {
    return grains.compressed();
  }

  /// Bytes of one grain, 0 in a flat extent.
  long grainBytes() {
    return seSparse == null ? grains.grainSectors() * SECTOR : SeSparse.GRAIN;
  }

  /// Maps a guest offset within this extent.
  LayerExtent piece(long at, long length) throws IOException {
    long in = at - start;
    long part = Math.min(length, end() - at);
    if (seSparse != null) {
      return seSparse.piece(in, at, part);
    }
    if (flat()) {
      return new LayerExtent(at, part, ExtentKind.DATA, flatOffset + in);
    }
    long grain = in / grainBytes();
    long index = grain / grains.entriesPerTable();
    long directoryEntry = directoryEntry(index, in);
    if (directoryEntry == 0) {
      // The whole range of the missing grain table is unallocated.
      long next = (index + 1) * grains.entriesPerTable() * grainBytes();
      return new LayerExtent(at, Math.min(part, next - in), ExtentKind.NONE, -1);
    }
    long inGrain = in % grainBytes();
    part = Math.min(part, grainBytes() - inGrain);
    long fileOffset = directoryEntry * SECTOR + grain % grains.entriesPerTable() * 4;
    long sector = table.int32(fileOffset);
    if (sector == 0) {
      return new LayerExtent(at, part, ExtentKind.NONE, -1);
    }
    if (sector == ZEROED && grains.zeroGrains()) {
      return new LayerExtent(at, part, ExtentKind.ZERO, -1);
    }
    return grains.compressed()
        ? new LayerExtent(at, part, ExtentKind.COMPRESSED, sector * SECTOR)
        : new LayerExtent(at, part, ExtentKind.DATA, sector * SECTOR + inGrain);
  }

  private long directoryEntry(long index, long in) throws IOException {
    if (index >= grains.directorySize()) {
      throw new CorruptImageException(
          "%s: the grain directory of the VMDK ends before sector %d"
              .formatted(file.name(), in / SECTOR));
    }
    return table.int32(grains.directoryOffset() + index * 4);
  }

  /// Describes what is missing from a truncated file; null if the file is complete. Only the start
  /// of a grain must be inside the file, because QEMU 2.0 and older omitted the last grain's
  /// trailing zeros.
  @Nullable String lost() throws IOException {
    long length = Math.ceilDiv(file.size(), SECTOR) * SECTOR;
    if (seSparse != null) {
      return lostSeSparse(length);
    }
    if (flat()) {
      return flatOffset + size > length
          ? lost("the end of its data", flatOffset + size, length)
          : null;
    }
    long tables = Math.ceilDiv(size, grains.entriesPerTable() * grainBytes());
    long directoryEnd = grains.directoryOffset() + tables * Integer.BYTES;
    if (directoryEnd > length) {
      return lost("the end of the grain directory", directoryEnd, length);
    }
    for (long index = 0; index < tables; index++) {
      long first = index * grains.entriesPerTable();
      long count = Math.min(grains.entriesPerTable(), Math.ceilDiv(size, grainBytes()) - first);
      long at = directoryEntry(index, first * grainBytes()) * SECTOR;
      if (at > 0 && at + count * Integer.BYTES > length) {
        return lost("the end of a grain table", at + count * Integer.BYTES, length);
      }
      for (long i = 0; at > 0 && i < count; i++) {
        long grain = table.int32(at + i * Integer.BYTES) * SECTOR;
        if (grain >= length) {
          return lost(
              "the grain of guest offset " + (start + (first + i) * grainBytes()), grain, length);
        }
      }
    }
    return null;
  }

  private @Nullable String lostSeSparse(long length) throws IOException {
    for (long at = start; at < end(); ) {
      LayerExtent extent = piece(at, end() - at);
      if (extent.kind() == ExtentKind.DATA && extent.hostOffset() >= length) {
        return lost("the grain of guest offset " + at, extent.hostOffset(), length);
      }
      at = extent.end();
    }
    return null;
  }

  private String lost(String what, long at, long length) {
    return "%s ends at %d, before %s at %d".formatted(file.name(), length, what, at);
  }

  boolean zeroGrains() {
    return grains.zeroGrains();
  }

  /// Allocates the grain for a guest offset at the end of the file.
  ///
  /// @param shown its initial content; null for zeros
  void allocate(long at, @Nullable ByteBuffer shown) throws IOException {
    long host = Math.ceilDiv(file.size(), grainBytes()) * grainBytes();
    if (shown != null) {
      file.write(host, shown);
    }
    file.truncate(host + grainBytes());
    enter(at, host / SECTOR);
  }

  /// Marks the grain at a guest offset as zeroed.
  void enterZeros(long at) throws IOException {
    enter(at, ZEROED);
  }

  /// Compresses a grain, and appends it at a sector boundary.
  void append(long at, byte[] grain) throws IOException {
    Deflater deflater = new Deflater();
    byte[] packed = new byte[MARKER + 2 * grain.length];
    deflater.setInput(grain);
    deflater.finish();
    int length = deflater.deflate(packed, MARKER, packed.length - MARKER);
    deflater.end();
    ByteBuffer marker = ByteBuffer.wrap(packed).order(ByteOrder.LITTLE_ENDIAN);
    marker.putLong((at - start) / grainBytes() * grains.grainSectors()).putInt(length);
    long host = free < 0 ? endOfGrains() : free;
    long end = Math.ceilDiv(host + MARKER + length, SECTOR) * SECTOR;
    file.write(host, marker.clear().limit((int) (end - host)));
    enter(at, host / SECTOR);
    free = end;
  }

  /// The end of the last compressed grain, or of the metadata if there is none.
  private long endOfGrains() throws IOException {
    ByteBuffer number = ByteBuffer.allocate(Long.BYTES).order(ByteOrder.LITTLE_ENDIAN);
    file.read(OVERHEAD_AT, number);
    long last = 0;
    for (long at = start; at < end(); ) {
      LayerExtent extent = piece(at, end() - at);
      last = extent.kind() == ExtentKind.COMPRESSED ? Math.max(last, extent.hostOffset()) : last;
      at = extent.end();
    }
    if (last == 0) {
      return number.getLong(0) * SECTOR;
    }
    ByteBuffer marker = ByteBuffer.allocate(MARKER).order(ByteOrder.LITTLE_ENDIAN);
    file.read(last, marker);
    return Math.ceilDiv(last + MARKER + marker.getInt(8), SECTOR) * SECTOR;
  }

  /// Appends the end-of-stream marker, a zero sector, if any grain was written. Sequential readers
  /// such as vSphere require it.
  void endStream() throws IOException {
    if (free >= 0) {
      file.truncate(free);
      file.truncate(free + SECTOR);
      free = -1;
    }
  }

  private void enter(long at, long sector) throws IOException {
    long grain = (at - start) / grainBytes();
    long index = grain / grains.entriesPerTable();
    long in = grain % grains.entriesPerTable() * Integer.BYTES;
    long first = directoryEntry(index, at - start);
    if (first == 0 || sector > 0xffff_ffffL) {
      throw Refused.unsupported(
          file, first == 0 ? "the VMDK lacks a grain table" : "the VMDK is full");
    }
    if (grains.copyOffset() != 0) {
      long second = table.int32(grains.copyOffset() + index * Integer.BYTES);
      if (second != 0) {
        table.put32(second * SECTOR + in, sector);
      }
    }
    table.put32(first * SECTOR + in, sector);
  }

  /// Fills `dst` from the grain at a host offset.
  void readGrain(long offset, long at, ByteBuffer dst) throws IOException {
    Decoded grain = decoded;
    if (grain == null || grain.offset() != offset) {
      grain = new Decoded(offset, decode(offset));
      decoded = grain;
    }
    int from = (int) ((at - start) % grainBytes());
    if (from + dst.remaining() > grain.bytes().length) {
      throw damaged(offset, "it is too short");
    }
    dst.put(grain.bytes(), from, dst.remaining());
  }

  private byte[] decode(long offset) throws IOException {
    int most = 2 * (int) grainBytes();
    int length = (int) grainBytes();
    long from = offset;
    if (grains.markers()) {
      ByteBuffer marker = ByteBuffer.allocate(MARKER).order(ByteOrder.LITTLE_ENDIAN);
      file.read(offset, marker);
      length = marker.getInt(8);
      from += MARKER;
    }
    if (length <= 0 || length > most) {
      throw damaged(offset, "it has " + Integer.toUnsignedString(length) + " compressed bytes");
    }
    byte[] packed = new byte[length];
    file.read(from, ByteBuffer.wrap(packed));
    byte[] bytes = new byte[(int) grainBytes()];
    Inflater inflater = new Inflater();
    try {
      inflater.setInput(packed);
      int filled = 0;
      while (!inflater.finished()) {
        int n = inflater.inflate(bytes, filled, bytes.length - filled);
        filled += n;
        if (n == 0 && !inflater.finished()) {
          throw damaged(offset, "its data does not end");
        }
      }
      return filled == bytes.length ? bytes : java.util.Arrays.copyOf(bytes, filled);
    } catch (DataFormatException e) {
      throw damaged(offset, "its data cannot be decoded: " + e.getMessage());
    } finally {
      inflater.end();
    }
  }

  private CorruptImageException damaged(long offset, String what) {
    return ImageException.inWords(
        "Invalid argument",
        Refused.invalid(file, "compressed grain at " + offset + " of the VMDK: " + what));
  }

  /// The geometry of a sparse extent.
  ///
  /// @param directoryOffset of the grain directory, bytes
  /// @param directorySize its entries
  /// @param entriesPerTable the number of grains in one table
  /// @param copyOffset the byte offset of the redundant grain directory; 0 for none
  /// @param markers each compressed grain begins with its number and length
  /// @param zeroGrains the sector number 1 means zeros
  record SparseHeader(
      long capacity,
      long grainSectors,
      long directoryOffset,
      long directorySize,
      long copyOffset,
      long entriesPerTable,
      boolean compressed,
      boolean markers,
      boolean zeroGrains) {
    static final SparseHeader NONE = new SparseHeader(0, 0, 0, 0, 0, 0, false, false, false);
  }
}
