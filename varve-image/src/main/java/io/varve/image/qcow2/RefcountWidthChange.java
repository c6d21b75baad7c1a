// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.CorruptImageException;
import io.varve.image.ImageException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.Limits;
import io.varve.image.qcow2.format.RefcountTableEntry;
import io.varve.image.qcow2.format.RefcountWidth;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.HashSet;
import java.util.Set;

/// Changes the refcount width. It appends a new table and new blocks, in which the old ones are
/// free, and switches to them with one write to the header's first sector. The image is unchanged
/// until then.
public final class RefcountWidthChange {
  private static final int ORDER_END = 100;

  private final Storage storage;
  private final Header header;
  private final Geometry old;
  private final Geometry wanted;
  private final long[] oldTable;

  /// The clusters of the old table and blocks.
  private final Set<Long> oldClusters = new HashSet<>();

  /// The table indexes of the new blocks that have a non-zero refcount.
  private final BitSet blocks = new BitSet();

  private final long start;
  private int tableClusters;
  private long loaded = -1;
  private byte[] block = new byte[0];

  private RefcountWidthChange(Storage storage, Header header, int order) throws IOException {
    this.storage = storage;
    this.header = header;
    this.old = header.geometry();
    this.wanted = new Geometry(header.clusterBits(), header.extendedL2(), order);
    int entries = (int) (((long) header.refcountTableClusters() << header.clusterBits()) / 8);
    EntryTable table = EntryTable.load(storage, header.refcountTableOffset(), entries);
    this.oldTable = new long[entries];
    for (int i = 0; i < entries; i++) {
      oldTable[i] = RefcountTableEntry.offset(table.get(i));
      if (oldTable[i] < 0 || !old.isClusterAligned(oldTable[i])) {
        throw ImageException.inWords(
            "Input/output error",
            new CorruptImageException(
                "%s: refcount table entry %d: found offset %#x; repair it first (check -r all)"
                    .formatted(storage.name(), i, oldTable[i])));
      }
    }
    this.start = Math.max(old.clustersFor(storage.size()), endOfCounted());
  }

  /// One past the last cluster with a refcount. In a truncated file this is beyond the end, and
  /// tables may still refer to the missing clusters.
  private long endOfCounted() throws IOException {
    for (int i = oldTable.length - 1; i >= 0; i--) {
      long first = (long) i << old.refcountBlockBits();
      long cluster = oldTable[i] == 0 ? first : first + old.refcountBlockEntries();
      for (; cluster > first; cluster--) {
        if (count(cluster - 1) != 0) {
          return cluster;
        }
      }
    }
    return 0;
  }

  /// Changes the width of a closed version 3 image to which the caller has exclusive access.
  ///
  /// @param bits 1, 2, 4, 8, 16, 32 or 64
  /// @throws UnsupportedImageException if a count does not fit
  /// @throws CorruptImageException if its refcount table is damaged
  public static void run(Storage storage, int bits, CheckProgress progress) throws IOException {
    int order = Integer.numberOfTrailingZeros(bits);
    if (Integer.bitCount(bits) != 1 || order > Limits.MAX_REFCOUNT_ORDER) {
      throw new UnsupportedImageException(
          "Refcount width must be a power of two and may not exceed 64 bits");
    }
    Header header = HeaderFile.read(storage).header();
    if (header.refcountOrder() == order) {
      return;
    }
    RefcountWidthChange change = new RefcountWidthChange(storage, header, order);
    change.findOwn();
    change.findBlocks(progress);
    change.place();
    change.write(progress);
    change.activate();
  }

  private void findOwn() {
    long table = header.refcountTableOffset() >>> header.clusterBits();
    for (int i = 0; i < header.refcountTableClusters(); i++) {
      oldClusters.add(table + i);
    }
    for (long offset : oldTable) {
      if (offset != 0) {
        oldClusters.add(offset >>> header.clusterBits());
      }
    }
  }

  /// The new refcount of an existing cluster.
  private long count(long cluster) throws IOException {
    int index = (int) (cluster >>> old.refcountBlockBits());
    if (index >= oldTable.length || oldTable[index] == 0) {
      return 0;
    }
    if (loaded != index) {
      ByteBuffer bytes = ByteBuffer.allocate(header.clusterSize());
      storage.read(oldTable[index], bytes);
      block = bytes.array();
      loaded = index;
    }
    int at = (int) (cluster & (old.refcountBlockEntries() - 1));
    long count = RefcountWidth.get(block, at, header.refcountOrder());
    return count != 0 && oldClusters.contains(cluster) ? count - 1 : count;
  }

  private void findBlocks(CheckProgress progress) throws IOException {
    int bits = 1 << wanted.refcountOrder();
    for (long cluster = 0; cluster < start; cluster++) {
      if ((cluster & (old.refcountBlockEntries() - 1)) == 0) {
        int index = (int) (cluster >>> old.refcountBlockBits());
        report(progress, index);
        if (index >= oldTable.length || oldTable[index] == 0) {
          cluster += old.refcountBlockEntries() - 1;
          continue;
        }
      }
      long count = count(cluster);
      if (count != 0) {
        if (bits < Long.SIZE && Long.compareUnsigned(count, (1L << bits) - 1) > 0) {
          // Formatted as in C, where zero has no prefix.
          String at = (cluster == 0 ? "" : "0x") + Long.toHexString(old.hostOffset(cluster));
          throw new UnsupportedImageException(
              "Cannot decrease refcount entry width to %d bits: Cluster at offset %s has a refcount of %s"
                  .formatted(bits, at, Long.toUnsignedString(count)));
        }
        blocks.set(indexOf(cluster));
      }
    }
    for (long i = Math.ceilDiv(start, old.refcountBlockEntries()); i < 2L * oldTable.length; i++) {
      report(progress, i);
    }
  }

  /// Reports progress on QEMU's scale: three passes over the old table, two of them for allocation.
  private void report(CheckProgress progress, long entriesSeen) {
    progress.advance(entriesSeen, 3L * oldTable.length);
  }

  /// Sizes the new structures, iterating until they also cover their own clusters.
  private void place() throws IOException {
    long size = 0;
    while (size != tableClusters + blocks.cardinality() || size == 0) {
      size = (long) tableClusters + blocks.cardinality();
      blocks.set(indexOf(start), indexOf(start + Math.max(1, size) - 1) + 1);
      long tableBytes = (long) blocks.length() * Long.BYTES;
      if (tableBytes > Limits.MAX_REFCOUNT_TABLE_BYTES) {
        throw new UnsupportedImageException(
            storage.name()
                + ": refcounts of that width need a table above 8 MiB; convert the image to larger"
                + " clusters instead");
      }
      tableClusters = (int) wanted.clustersFor(tableBytes);
    }
  }

  private void write(CheckProgress progress) throws IOException {
    ByteBuffer table = ByteBuffer.allocate(tableClusters << header.clusterBits());
    long at = start + tableClusters;
    for (int index = blocks.nextSetBit(0); index >= 0; index = blocks.nextSetBit(index + 1)) {
      long offset = wanted.hostOffset(at++);
      table.putLong(index * Long.BYTES, offset);
      storage.write(offset, ByteBuffer.wrap(block(index)));
    }
    storage.write(wanted.hostOffset(start), table);
    for (int i = 0; i <= oldTable.length; i++) {
      report(progress, 2L * oldTable.length + i);
    }
    storage.flush();
  }

  private byte[] block(int index) throws IOException {
    byte[] bytes = new byte[header.clusterSize()];
    long first = (long) index << wanted.refcountBlockBits();
    long end = start + tableClusters + blocks.cardinality();
    for (int i = 0; i < wanted.refcountBlockEntries() && first + i < end; i++) {
      long cluster = first + i;
      RefcountWidth.set(bytes, i, wanted.refcountOrder(), cluster < start ? count(cluster) : 1);
    }
    return bytes;
  }

  /// Rewrites bytes 48 to 99, which start with the table's location and end with the width. The
  /// fields between are preserved.
  private void activate() throws IOException {
    ByteBuffer fields = ByteBuffer.allocate(ORDER_END - Header.REFCOUNT_TABLE_AT);
    storage.read(Header.REFCOUNT_TABLE_AT, fields);
    fields.putLong(0, wanted.hostOffset(start)).putInt(8, tableClusters);
    fields.putInt(fields.capacity() - 4, wanted.refcountOrder());
    storage.write(Header.REFCOUNT_TABLE_AT, fields.flip());
    storage.flush();
  }

  private int indexOf(long cluster) {
    return (int) (cluster >>> wanted.refcountBlockBits());
  }
}
