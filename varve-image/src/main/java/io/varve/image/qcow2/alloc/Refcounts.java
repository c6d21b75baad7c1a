// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.alloc;

import io.varve.image.CorruptImageException;
import io.varve.image.ImageException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.RefcountTableEntry;
import io.varve.image.qcow2.format.RefcountWidth;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.qcow2.metadata.ImageDamage;
import io.varve.image.qcow2.metadata.MetadataBlock;
import io.varve.image.qcow2.metadata.MetadataCache;
import io.varve.image.qcow2.metadata.WriteStage;
import java.io.IOException;

/// The reference count of each host cluster (spec: "Reference count handling").
///
/// It reads and changes counts; it never allocates. A cluster whose refcount block does not exist
/// has the count 0 and is *not covered*: [RefcountBlocks] adds blocks. Guarded by the layer's lock.
public final class Refcounts {
  private final String name;
  private final ImageDamage damage;
  private final Geometry geometry;
  private final MetadataCache cache;
  private final int order;
  private final int entriesPerCachedBlock;
  private EntryTable table;

  /// @param damage is notified of a corrupt table
  public Refcounts(
      String name, Geometry geometry, MetadataCache cache, EntryTable table, ImageDamage damage) {
    this.name = name;
    this.damage = damage;
    this.geometry = geometry;
    this.cache = cache;
    this.table = table;
    this.order = geometry.refcountOrder();
    this.entriesPerCachedBlock = cache.blockSize() * 8 >> order;
  }

  public EntryTable table() {
    return table;
  }

  void replaceTable(EntryTable larger) {
    table = larger;
  }

  /// True if a refcount block holds the count of this cluster.
  public boolean covered(long cluster) {
    long index = cluster >>> geometry.refcountBlockBits();
    return index < table.size() && RefcountTableEntry.offset(table.get((int) index)) != 0;
  }

  /// True if the table names this cluster as a refcount block.
  boolean isBlock(long cluster) {
    return table.leadsTo(cluster, geometry, RefcountTableEntry::offset);
  }

  /// The first of `count` clusters from `first` on that no refcount block covers, or -1.
  long firstNotCovered(long first, long count) {
    for (long at = first; at < first + count; at = endOfBlock(at)) {
      if (!covered(at)) {
        return at;
      }
    }
    return -1;
  }

  /// The exclusive end of the range that this cluster's refcount block covers, or would cover.
  long endOfBlock(long cluster) {
    int bits = geometry.refcountBlockBits();
    return ((cluster >>> bits) + 1) << bits;
  }

  /// Contiguous clusters whose refcounts are in the same cached slice.
  private final class Run {
    private final MetadataBlock block;
    private final long first;
    private final long end;

    /// Up to `most` clusters from `first`, which must be covered, within one slice.
    Run(long first, long most) throws IOException {
      this.block = cache.getCounts(positionOf(first));
      this.first = first;
      this.end = first + Math.min(most, entriesPerCachedBlock - indexIn(first));
    }

    int length() {
      return (int) (end - first);
    }

    /// The first cluster at or after `from` with this refcount, or the end of the run if there is
    /// none.
    long next(long from, long value) {
      int left = (int) (end - from);
      int found = RefcountWidth.find(block.bytes(), indexIn(from), left, order, value);
      return found < 0 ? end : from + found - indexIn(from);
    }

    /// The first cluster at or after `from` with another refcount, or the end of the run if there
    /// is none.
    long nextOther(long from, long value) {
      int left = (int) (end - from);
      int found = RefcountWidth.findOther(block.bytes(), indexIn(from), left, order, value);
      return found < 0 ? end : from + found - indexIn(from);
    }

    void add(int delta) {
      RefcountWidth.add(block.bytes(), indexIn(first), length(), order, delta);
      cache.markDirty(block, WriteStage.BEFORE_REFERENCES);
    }
  }

  /// The refcount, as an unsigned number; 0 if no block covers the cluster.
  public long get(long cluster) throws IOException {
    return new Cursor().get(cluster);
  }

  public void set(long cluster, long count) throws IOException {
    set(cluster, 1, count);
  }

  /// Stores the same count for `count` covered clusters from `first` on.
  public void set(long first, long count, long value) throws IOException {
    for (long at = first; at < first + count; ) {
      Run run = new Run(at, first + count - at);
      RefcountWidth.fill(run.block.bytes(), indexIn(at), run.length(), order, value);
      cache.markDirty(run.block, WriteStage.BEFORE_REFERENCES);
      at = run.end;
    }
  }

  /// Preallocates file system space for the refcounts of these covered clusters. In a new layer the
  /// refcount block is mostly a hole. Running out of space there would fail the next flush, and
  /// with it all writes since the previous one.
  void reserve(long first, long count) throws IOException {
    for (long at = first; at < first + count; ) {
      Run run = new Run(at, first + count - at);
      cache.reserve(run.block);
      at = run.end;
    }
  }

  /// The number of consecutive free clusters starting at `first`, which must be covered. Limited to
  /// `most`, and to one cached piece of a refcount block.
  long freeFrom(long first, long most) throws IOException {
    return new Run(first, most).nextOther(first, 0) - first;
  }

  /// The number of consecutive clusters with this refcount, starting at `first` and limited to
  /// `most`. They need not be covered.
  long withCount(long first, long most, long value) throws IOException {
    Cursor counts = new Cursor();
    long found = 0;
    while (found < most && counts.get(first + found) == value) {
      found += counts.alike(first + found, most - found);
    }
    return found;
  }

  /// Increments the refcounts of up to `count` clusters from `first`, within one cached slice, and
  /// returns their number. An exception leaves them unchanged.
  ///
  /// @throws UnsupportedImageException if a refcount would overflow
  public long increment(long first, long count) throws IOException {
    Run run = referenced(first, count);
    long full = run.next(first, geometry.maxRefcount());
    if (full < run.end) {
      throw new UnsupportedImageException(
          "%s: refcount of cluster at %#x: is %s, the most that %d bits can hold; an image with wider"
                  .formatted(
                      name,
                      geometry.hostOffset(full),
                      Long.toUnsignedString(geometry.maxRefcount()),
                      1 << order)
              + " refcounts (refcount_bits=16) can take it");
    }
    run.add(1);
    return run.length();
  }

  /// Decrements the refcounts of up to `count` clusters from `first`, within one cached slice, and
  /// returns their number. An exception leaves them unchanged.
  ///
  /// @param freed receives the clusters that reach 0, in ascending order
  public long decrement(long first, long count, FreedRun freed) throws IOException {
    Run run = referenced(first, count);
    run.add(-1);
    for (long at = run.next(first, 0); at < run.end; ) {
      long stop = run.nextOther(at, 0);
      freed.freed(at, stop - at);
      at = run.next(stop, 0);
    }
    return run.length();
  }

  /// Receives a contiguous range of freed clusters.
  @FunctionalInterface
  public interface FreedRun {
    void freed(long first, long count);
  }

  /// The beginning of a run of clusters, none of which may have the count 0.
  private Run referenced(long first, long count) throws IOException {
    if (!covered(first)) {
      throw unreferenced(first);
    }
    Run run = new Run(first, count);
    long zero = run.next(first, 0);
    if (zero < run.end) {
      throw unreferenced(zero);
    }
    return run;
  }

  private CorruptImageException unreferenced(long cluster) {
    return ImageException.inWords(
        "Invalid argument",
        new CorruptImageException(
            "%s: refcount of cluster at %#x: is 0 although the cluster is in use; run a check with repair"
                .formatted(name, geometry.hostOffset(cluster))));
  }

  /// Reads the refcounts of nearby clusters without a lookup each. Valid until a count changes; for
  /// one thread.
  public Cursor cursor() {
    return new Cursor();
  }

  /// See [#cursor()].
  public final class Cursor {
    private long piece = -1;
    private byte[] bytes = {};

    private Cursor() {}

    /// The refcount, as returned by [Refcounts#get].
    public long get(long cluster) throws IOException {
      return find(cluster) ? RefcountWidth.get(bytes, indexIn(cluster), order) : 0;
    }

    /// The length, from 1 to `count`, of a run of equal refcounts that starts at `first`. It need
    /// not be maximal.
    public int alike(long first, long count) throws IOException {
      if (!find(first)) {
        return (int) Math.min(count, endOfBlock(first) - first);
      }
      int inPiece = (int) Math.min(count, entriesPerCachedBlock - indexIn(first));
      return RefcountWidth.alike(bytes, indexIn(first), inPiece, order);
    }

    /// Loads the slice for this cluster. Returns false if it is not covered.
    private boolean find(long cluster) throws IOException {
      long wanted = cluster - indexIn(cluster);
      if (wanted != piece) {
        if (!covered(cluster)) {
          return false;
        }
        bytes = cache.getCounts(positionOf(cluster)).bytes();
        piece = wanted;
      }
      return true;
    }
  }

  /// The first cluster at or after `from` with the count 0, covered or not.
  public long firstFree(long from) throws IOException {
    long cluster = from;
    while (covered(cluster)) {
      Run run = new Run(cluster, entriesPerCachedBlock);
      cluster = run.next(cluster, 0);
      if (cluster < run.end) {
        break;
      }
    }
    return cluster;
  }

  /// How many clusters below `end` have a count above 0; stops at `most`.
  public long usedBelow(long end, long most) throws IOException {
    Cursor counts = cursor();
    long used = 0;
    for (long at = 0; at < end && used < most; ) {
      int alike = counts.alike(at, end - at);
      used += counts.get(at) != 0 ? alike : 0;
      at += alike;
    }
    return used;
  }

  /// One past the last cluster below `end` that has a non-zero refcount.
  public long endOfUsed(long end) throws IOException {
    // Nothing beyond the table's range has a refcount, however long the file is.
    long cluster = Math.min(end, (long) table.size() << geometry.refcountBlockBits());
    while (cluster > 0 && get(cluster - 1) == 0) {
      cluster =
          covered(cluster - 1)
              ? cluster - 1
              : endOfBlock(cluster - 1) - geometry.refcountBlockEntries();
    }
    return cluster;
  }

  /// Host offset of the refcount block with this table index, checked.
  private long blockOffset(long tableIndex) throws CorruptImageException {
    long entry = table.get((int) tableIndex);
    long offset = RefcountTableEntry.offset(entry);
    if (!geometry.isClusterAligned(offset)) {
      throw damage.fatal(
          "Refblock offset %s unaligned (reftable index: %s)"
              .formatted(ImageDamage.hex(offset), ImageDamage.hex(tableIndex)));
    }
    if (offset < 0 || offset > Long.MAX_VALUE - geometry.clusterSize()) {
      throw ImageException.inWords(
          "Input/output error",
          new CorruptImageException(
              "%s: refcount table entry %d: expected an offset below 2^63, found %#x"
                  .formatted(name, tableIndex, entry)));
    }
    return offset;
  }

  /// Fails if the table has an unaligned block offset.
  public void requireBlocksAligned() throws CorruptImageException {
    for (int i = 0; i < table.size(); i++) {
      long offset = RefcountTableEntry.offset(table.get(i));
      if (!geometry.isClusterAligned(offset)) {
        throw damage.fatal(
            "Cannot get entry from refcount block cache: Offset "
                + ImageDamage.hex(offset)
                + " is unaligned");
      }
    }
  }

  private long positionOf(long cluster) throws CorruptImageException {
    int bits = geometry.refcountBlockBits();
    long inBlock = cluster & ((1L << bits) - 1);
    return blockOffset(cluster >>> bits) + ((inBlock << order) >>> 3);
  }

  private int indexIn(long cluster) {
    return (int) cluster & (entriesPerCachedBlock - 1);
  }
}
