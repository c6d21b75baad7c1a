// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.BackingReference;
import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// A VHDX: headers in the first MiB, then regions, among them the block allocation table. An entry
/// of that table has its state in bits 0 to 2 and the block's offset in the file in bits 20 to 63;
/// after each `chunkRatio` entries comes one for a bitmap of sectors, which matters only with a
/// parent.
///
/// QEMU reports no block status for a VHDX, so everything is reported as data here too. The
/// exception is differencing images, which QEMU does not open.
final class VhdxLayer extends GrowingLayer {
  static final byte[] SIGNATURE = "vhdxfile".getBytes(StandardCharsets.US_ASCII);

  private static final int STATE = 7;
  private static final int STATE_ZERO = 2;
  private static final int STATE_UNMAPPED = 3;
  private static final int STATE_UNMAPPED_OLD = 5;
  private static final int STATE_PRESENT = 6;
  private static final int STATE_PARTLY_PRESENT = 7;
  private static final int BITMAP = 1 << 20;
  private static final long OFFSET = -1L << 20;

  private final VhdxMetadata metadata;
  private final UUID dataGuid;
  private final EntryTable table;
  private final long tableOffset;

  private long lostBlocks;
  private boolean replayed;

  private VhdxLayer(
      Storage storage, VhdxMetadata metadata, UUID dataGuid, long tableOffset, boolean writable) {
    super(
        storage,
        LayerFormat.VHDX,
        metadata.diskSize() & -512L,
        (int) metadata.blockSize(),
        writable);
    this.metadata = metadata;
    this.dataGuid = dataGuid;
    this.table = new EntryTable(storage, ByteOrder.LITTLE_ENDIAN);
    this.tableOffset = tableOffset;
  }

  /// @param notices receives a message for each block beyond the end of the file
  /// @param forCheck count such blocks instead of failing
  static VhdxLayer open(
      Storage storage, Consumer<String> notices, boolean forCheck, boolean writable)
      throws IOException {
    ByteBuffer start = VhdxHeader.bytes(storage, 0, SIGNATURE.length);
    if (!start.flip().limit(SIGNATURE.length).equals(ByteBuffer.wrap(SIGNATURE))) {
      throw new io.varve.image.WrongFormatException(
          storage.name() + ": not in VHDX format, its signature is missing");
    }
    VhdxHeader header = VhdxHeader.read(storage);
    boolean replayed = writable && new VhdxLog(storage, header).replay();
    if (replayed) {
      header = VhdxHeader.read(storage);
    }
    VhdxRegions regions = VhdxRegions.read(storage, header);
    new VhdxLog(storage, header).requireEmpty();
    VhdxMetadata metadata = VhdxMetadata.read(storage, regions.metadataOffset());
    if (metadata.tableCapacity() > regions.batLength() / Long.BYTES) {
      throw Refused.invalid(storage, "the block table of the VHDX is too short for its disk");
    }
    if (metadata.parent() != null && writable) {
      throw Refused.readOnly(storage, "VHDX");
    }
    VhdxLayer layer =
        new VhdxLayer(storage, metadata, header.dataGuid(), regions.batOffset(), writable);
    layer.replayed = replayed;
    layer.requireWhole(regions, notices, forCheck);
    return layer;
  }

  /// Verifies that each present block is inside the file and overlaps no region. Stops at the end
  /// of the file, beyond which the table reads as unallocated.
  private void requireWhole(VhdxRegions regions, Consumer<String> notices, boolean forCheck)
      throws IOException {
    long file = (storage().size() + 511) & -512L;
    long entries =
        Math.min(metadata.tableEntries(), Math.max(0, file - tableOffset) / Long.BYTES + 1);
    long ratio = metadata.chunkRatio();
    for (long i = 0; i < entries; i++) {
      long entry = table.int64(tableOffset + i * Long.BYTES);
      boolean payload = (i + 1) % (ratio + 1) != 0;
      if (!payload && metadata.parent() != null) {
        requireBitmap(regions, entry, file);
      }
      if (payload && (entry & STATE) >= STATE_PRESENT) {
        String lost = beyondEnd(i, entry & OFFSET, file);
        if (lost != null) {
          notices.accept(lost);
          lostBlocks++;
          if (!forCheck) {
            throw Refused.invalid(storage(), lost);
          }
          continue;
        }
        regions.requireFree(entry & OFFSET, metadata.blockSize());
      }
    }
  }

  private void requireBitmap(VhdxRegions regions, long entry, long file) throws IOException {
    long offset = entry & OFFSET;
    if ((entry & STATE) != STATE_PRESENT) {
      return;
    }
    if (offset < 0 || offset > file - BITMAP) {
      throw Refused.invalid(storage(), "a bitmap of the VHDX is beyond the end of the file");
    }
    regions.requireFree(offset, BITMAP);
  }

  /// Returns the error message if a block extends beyond the end of the file, otherwise null.
  private @Nullable String beyondEnd(long index, long offset, long file) {
    long block = index - index / (metadata.chunkRatio() + 1);
    long rest = metadata.diskSize() - block * metadata.blockSize();
    long length = Math.min(metadata.blockSize(), rest);
    if (offset < 0 || offset >= file) {
      return "VHDX BAT entry %d start offset %s points after end of file (%d). Image has probably been truncated."
          .formatted(index, Long.toUnsignedString(offset), file);
    }
    if (length > file - offset) {
      return "VHDX BAT entry %d end offset %d points after end of file (%d). Image has probably been truncated."
          .formatted(index, offset + length - 1, file);
    }
    return null;
  }

  /// The number of blocks beyond the end of the file.
  long lostBlocks() {
    return lostBlocks;
  }

  /// True if opening the image replayed its log after an unclean shutdown.
  boolean replayed() {
    return replayed;
  }

  private long entryAt(long at) {
    long block = at / metadata.blockSize();
    return tableOffset + (block + block / metadata.chunkRatio()) * Long.BYTES;
  }

  /// An image that was opened for a check may still have blocks at any offset.
  private long entryOf(long at) throws IOException {
    long entry = table.int64(entryAt(at));
    if ((entry & STATE) >= STATE_PRESENT
        && Long.compareUnsigned(entry & OFFSET, VhdxRegions.MAX_OFFSET) > 0) {
      throw Refused.invalid(storage(), "a block of the VHDX has an invalid offset");
    }
    return entry;
  }

  @Override
  LayerExtent piece(long at, long length) throws IOException {
    long part = Math.min(length, metadata.blockSize() - at % metadata.blockSize());
    return metadata.parent() == null
        ? new LayerExtent(at, part, ExtentKind.DATA, -1)
        : ownPiece(at, part);
  }

  /// Returns an extent within one block of a differencing image.
  private LayerExtent ownPiece(long at, long length) throws IOException {
    long entry = entryOf(at);
    long host = (entry & OFFSET) + at % metadata.blockSize();
    return switch ((int) entry & STATE) {
      case 0 -> new LayerExtent(at, length, ExtentKind.NONE, -1);
      case 1, STATE_ZERO, STATE_UNMAPPED, STATE_UNMAPPED_OLD ->
          new LayerExtent(at, length, ExtentKind.ZERO, -1);
      case STATE_PRESENT -> new LayerExtent(at, length, ExtentKind.DATA, host);
      case STATE_PARTLY_PRESENT -> ownSectors(at, length, host);
      default -> throw unknownState(entry);
    };
  }

  private LayerExtent ownSectors(long at, long length, long host) throws IOException {
    long sector = metadata.sectorSize();
    long ratio = metadata.chunkRatio();
    long chunk = at / metadata.blockSize() / ratio;
    long entry = table.int64(tableOffset + ((chunk + 1) * (ratio + 1) - 1) * Long.BYTES);
    if ((entry & STATE) != STATE_PRESENT) {
      throw Refused.invalid(storage(), "a block of the VHDX lacks its bitmap");
    }
    long in = at - chunk * ratio * metadata.blockSize();
    long rest = in % sector;
    long run =
        new SectorBitmap(table, false)
            .run(entry & OFFSET, in / sector, Math.ceilDiv(length + rest, sector));
    long alike = Math.min(length, Math.abs(run) * sector - rest);
    return run > 0
        ? new LayerExtent(at, alike, ExtentKind.DATA, host)
        : new LayerExtent(at, alike, ExtentKind.NONE, -1);
  }

  private IOException unknownState(long entry) {
    return Refused.invalid(storage(), "a block of the VHDX is in state " + ((int) entry & STATE));
  }

  @Override
  public Optional<BackingReference> backing() {
    return Optional.ofNullable(parent()).map(link -> new BackingReference(link.name(), "vhdx"));
  }

  /// A sector of a differencing image may be its own or its parent's.
  @Override
  public int subclusterSize() {
    return parent() == null ? clusterSize() : (int) metadata.sectorSize();
  }

  /// The ID by which differencing images refer to this one.
  UUID id() {
    return dataGuid;
  }

  @Nullable ParentLink parent() {
    return metadata.parent();
  }

  /// Looks up the block's actual allocation, for a write.
  @Override
  LayerExtent placed(LayerExtent extent) throws IOException {
    long entry = entryOf(extent.start());
    return (entry & STATE) == STATE_PRESENT
        ? new LayerExtent(
            extent.start(),
            extent.length(),
            ExtentKind.DATA,
            (entry & OFFSET) + extent.start() % metadata.blockSize())
        : new LayerExtent(extent.start(), extent.length(), ExtentKind.ZERO, -1);
  }

  /// Blocks are aligned to 1 MiB. The table update is within one sector, so it needs no log entry.
  @Override
  void allocate(long at, Below below) throws IOException {
    long host = -(-storage().size() & OFFSET);
    storage().truncate(host + metadata.blockSize());
    table.put64(entryAt(at), host | STATE_PRESENT);
  }

  @Override
  void beforeFirstChange() throws IOException {
    VhdxHeader.renew(storage());
  }

  @Override
  void readData(LayerExtent extent, ByteBuffer dst) throws IOException {
    if (extent.hostOffset() >= 0) {
      storage().read(extent.hostOffset(), dst);
      return;
    }
    long entry = entryOf(extent.start());
    switch ((int) entry & STATE) {
      case STATE_PRESENT ->
          storage().read((entry & OFFSET) + extent.start() % metadata.blockSize(), dst);
      case 0, 1, STATE_ZERO, STATE_UNMAPPED, STATE_UNMAPPED_OLD ->
          dst.put(new byte[dst.remaining()]);
      default -> throw unknownState(entry);
    }
  }
}
