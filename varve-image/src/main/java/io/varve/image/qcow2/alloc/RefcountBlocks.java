// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.alloc;

import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.RefcountTableEntry;
import io.varve.image.qcow2.format.RefcountWidth;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.qcow2.metadata.FlushOrder;
import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.Map;

/// Adds refcount blocks, and a larger refcount table when the blocks outgrow it; gives up those
/// that count nothing.
///
/// A new block takes the next free cluster, behind the clusters that made it necessary. A larger
/// table moves: table and blocks are written past everything in use, made durable, and one 12-byte
/// header write switches over (spec: "Reference count handling"; flush order in [FlushOrder]).
public class RefcountBlocks {
  /// QEMU opens no image with a larger refcount table (`QCOW_MAX_REFTABLE_SIZE`).
  private static final long MAX_TABLE_BYTES = 8L << 20;

  private final Storage storage;
  private final CountParts parts;
  private final Geometry geometry;
  private final Refcounts refcounts;
  private final ClusterAllocator allocator;

  public RefcountBlocks(CountParts parts, ClusterAllocator allocator) {
    this.storage = parts.storage();
    this.parts = parts;
    this.geometry = parts.geometry();
    this.refcounts = parts.refcounts();
    this.allocator = allocator;
  }

  /// Makes sure that a refcount block covers `cluster`, or one step towards that: it may take any
  /// free cluster for itself, so the caller searches again.
  public void cover(long cluster) throws IOException {
    if (refcounts.covered(cluster)) {
      return;
    }
    long block = allocator.find(1);
    allocator.requireRoom(block, 1);
    allocator.requireNotFirst(block, "refcount block");
    parts.overlaps().requireFree(block, 1);
    addBlock(cluster, block);
  }

  /// Hooks up a new block, which counts itself or is counted elsewhere. If that place has no block
  /// either, that one comes first, and the caller asks again.
  protected void addBlock(long cluster, long block) throws IOException {
    long index = cluster >>> geometry.refcountBlockBits();
    if (index >= refcounts.table().size()) {
      growTable(cluster, block);
      return;
    }
    if (block >>> geometry.refcountBlockBits() != index && !refcounts.covered(block)) {
      cover(block);
      return;
    }
    makeBlank(block);
    refcounts.table().set((int) index, geometry.hostOffset(block));
    try {
      refcounts.set(block, 1);
    } catch (IOException e) {
      // A block without its own count would be handed out a second time.
      refcounts.table().set((int) index, 0);
      throw e;
    }
    parts.metadata().add(block);
  }

  private void makeBlank(long cluster) throws IOException {
    long position = geometry.hostOffset(cluster);
    parts.cache().drop(position, geometry.clusterSize());
    if (allocator.blank(cluster)) {
      // Whole, as QEMU writes it: a table that is a hole in part looks preallocated.
      storage.write(position, ByteBuffer.allocate(geometry.clusterSize()));
    } else {
      storage.zero(position, geometry.clusterSize());
    }
    allocator.usedUpTo(cluster + 1);
  }

  /// Moves the table to an area of its own that begins where a block's range begins, behind
  /// everything in use, and makes it half as large again as needed.
  ///
  /// @param block becomes the block that covers `cluster`, if it can be counted: it counts itself
  ///   or has a block already. Else that block comes first, and the caller of [#cover] asks again
  protected void growTable(long cluster, long block) throws IOException {
    int bits = geometry.refcountBlockBits();
    long first = ((Math.max(cluster, block) >>> bits) + 1) << bits;
    long blocks = blocksFor(first, true);
    Area area = areaFrom(first, blocks, blocks + (blocks + 1) / 2, 0);
    boolean countsItself = block >>> bits == cluster >>> bits;
    boolean counted = countsItself || refcounts.covered(block);
    try {
      if (counted) {
        writeOwnBlock(cluster, block, countsItself);
        area.table()[(int) (cluster >>> bits)] = geometry.hostOffset(block);
      }
      moveTable(area);
    } catch (IOException e) {
      if (counted && !countsItself) {
        giveBack(block);
      }
      throw e;
    }
    if (counted) {
      parts.metadata().add(block);
    }
  }

  /// Moves the table to `start`, behind everything in use, with blocks that count it, `count`
  /// clusters behind it and `more` besides. Returns the first cluster behind it.
  long moveTable(long start, long count, long more) throws IOException {
    long blocks = blocksFor(start + count + more, false);
    Area area = areaFrom(start, blocks, blocks, count);
    moveTable(area);
    return area.end();
  }

  /// Clusters that a larger table goes to, behind the blocks that it lacks from there on.
  ///
  /// @param table its entries, as they are so far
  /// @param blocks how many of them count the area and what is to lie behind
  private record Area(long first, long tableFirst, long end, long[] table, int blocks) {}

  /// All counts are durable after it.
  ///
  /// @param behind clusters for which there must be room behind it
  private Area areaFrom(long first, long blocks, long entries, long behind) throws IOException {
    long tableClusters = geometry.clustersFor(entries * Long.BYTES);
    if (tableClusters * geometry.clusterSize() > MAX_TABLE_BYTES) {
      throw new NoSpaceException(
          storage.name()
              + ": the refcount table has reached 8 MiB, the most that QEMU opens; larger clusters"
              + " (cluster_size=65536 and up) hold more");
    }
    long[] table =
        refcounts
            .table()
            .copyOfEntries((int) (tableClusters * geometry.clusterSize() / Long.BYTES));
    long tableFirst = first;
    for (int i = (int) (first >>> geometry.refcountBlockBits()); i < blocks; i++) {
      tableFirst += table[i] == 0 ? 1 : 0;
    }
    long end = tableFirst + tableClusters;
    allocator.requireRoom(first, end + behind - first);
    parts.overlaps().requireFree(first, end - first);
    if (parts.order().hasChanges()) {
      parts.order().commitCounts();
    }
    takeArea(first, end);
    return new Area(first, tableFirst, end, table, (int) blocks);
  }

  /// Says that these clusters are about to be written, past the cache.
  protected void takeArea(long first, long end) {
    parts.cache().drop(geometry.hostOffset(first), geometry.hostOffset(end - first));
    allocator.usedUpTo(end);
  }

  /// How many blocks count `clusters` clusters, the blocks themselves and their table.
  ///
  /// @param room with some room to grow
  private long blocksFor(long clusters, boolean room) {
    long wanted = clusters;
    boolean roomAdded = !room;
    long blocks = 0;
    long table = 0;
    for (long last = -1; ; ) {
      blocks = Math.ceilDiv(wanted + table + blocks, geometry.refcountBlockEntries());
      table = geometry.clustersFor(blocks * Long.BYTES);
      long sum = wanted + blocks + table;
      if (sum == last && roomAdded) {
        return blocks;
      }
      if (sum == last) {
        roomAdded = true;
        wanted += (table + 1) / 2;
        sum = 0;
      }
      last = sum;
    }
  }

  /// Nothing refers to this block: what is there may go to others.
  protected void giveBack(long block) throws IOException {
    allocator.unallocate(block, 1);
  }

  /// Writes a block of a larger table.
  protected void storeBlock(long position, byte[] counts) throws IOException {
    storage.write(position, ByteBuffer.wrap(counts));
  }

  /// Blocks first, which count the area, then the table; the header names that, and the old one is
  /// given up.
  private void moveTable(Area area) throws IOException {
    long[] entries = area.table();
    long next = area.first();
    boolean counted = false;
    for (int i = (int) (next >>> geometry.refcountBlockBits()); i < area.blocks(); i++) {
      if (entries[i] == 0) {
        entries[i] = geometry.hostOffset(next++);
        storeBlock(entries[i], countingBlock(i, area.first(), area.end()));
      } else {
        long from = Math.max(area.first(), (long) i << geometry.refcountBlockBits());
        long to = Math.clamp(area.end(), from, refcounts.endOfBlock(from));
        refcounts.set(from, to - from, 1);
        counted = true;
      }
    }
    if (counted) {
      parts.order().commitCounts();
    }
    EntryTable old = refcounts.table();
    EntryTable table = new EntryTable(geometry.hostOffset(area.tableFirst()), entries);
    storeTable(table.offset(), entries);
    parts.header().writeRefcountTable(table.offset(), (int) (area.end() - area.tableFirst()));
    parts.order().barrier();

    refcounts.replaceTable(table);
    parts.order().attachRefcountTable(table);
    parts.metadata().add(area.first(), area.end() - area.first());
    freeOldTable(old);
  }

  /// Makes the new table durable.
  protected void storeTable(long position, long[] entries) throws IOException {
    EntryTable.store(storage, position, entries);
    parts.order().barrier();
  }

  /// Writes the block outside of the area, and sees that it is counted.
  protected void writeOwnBlock(long cluster, long block, boolean countsItself) throws IOException {
    long end = countsItself ? block + 1 : block;
    takeArea(block, block + 1);
    storage.write(
        geometry.hostOffset(block),
        ByteBuffer.wrap(countingBlock(cluster >>> geometry.refcountBlockBits(), block, end)));
    if (!countsItself) {
      refcounts.set(block, 1);
      parts.order().commitCounts();
    }
  }

  /// A block that counts 1 for those clusters of its range that lie in `[first, end)`.
  protected final byte[] countingBlock(long tableIndex, long first, long end) {
    byte[] block = new byte[geometry.clusterSize()];
    long base = tableIndex << geometry.refcountBlockBits();
    long from = Math.max(first, base);
    long to = Math.min(end, base + geometry.refcountBlockEntries());
    for (long cluster = from; cluster < to; cluster++) {
      RefcountWidth.set(block, (int) (cluster - base), geometry.refcountOrder(), 1);
    }
    return block;
  }

  /// What cannot be freed leaks: the new table is in use.
  protected void freeOldTable(EntryTable old) {
    long first = geometry.hostCluster(old.offset());
    long end = first + geometry.clustersFor(old.byteLength());
    parts.metadata().remove(first, end - first);
    try {
      for (long at = first; at < end; ) {
        at += refcounts.decrement(at, end - at, (from, _) -> allocator.mayBeFree(from));
      }
    } catch (IOException e) {
      allocator.tellNotFreed(e);
    }
  }

  /// Gives up blocks that count nothing, or themselves alone: after a disk has shrunk they are all
  /// that keeps the end of its file. First the table no longer names them, durably, then their own
  /// counts fall. All counts are durable before and after.
  public void dropEmpty(DroppedClusters dropped) throws IOException {
    EntryTable table = refcounts.table();
    Map<Integer, Long> empty = new LinkedHashMap<>();
    for (int i = 0; i < table.size(); i++) {
      long block = geometry.hostCluster(RefcountTableEntry.offset(table.get(i)));
      if (block != 0 && countsNothingBut(block, i)) {
        empty.put(i, block);
      }
    }
    if (empty.isEmpty()) {
      return;
    }
    // Only then: a count that lies in another of them is still asked for above.
    empty.keySet().forEach(index -> table.set(index, 0));
    parts.order().commitCounts();
    for (long block : empty.values()) {
      parts.cache().drop(geometry.hostOffset(block), geometry.clusterSize());
      if (refcounts.covered(block)) {
        dropped.drop(block, 1, Loss.DELETED);
      } else {
        parts.metadata().remove(block);
        allocator.mayBeFree(block);
      }
    }
    parts.order().commit();
    parts.order().commitCounts();
  }

  private boolean countsNothingBut(long block, int index) throws IOException {
    long end = (index + 1L) << geometry.refcountBlockBits();
    long at = (long) index << geometry.refcountBlockBits();
    at += refcounts.withCount(at, end - at, 0);
    return at == end
        || (at == block && refcounts.withCount(at + 1, end - at - 1, 0) == end - at - 1);
  }
}
