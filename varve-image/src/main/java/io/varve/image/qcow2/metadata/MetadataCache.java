// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.metadata;

import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;

/// Pieces of L2 tables and refcount blocks in memory, under one bound for the whole layer.
///
/// - A block is `min(cluster, 4096)` bytes, keyed by its number in the file.
/// - A caller that reads a table from one end to the other gets the rest of it with the second
///   block.
/// - Clean blocks are evicted by a second-chance clock; others stay until an [Epoch] has brought
///   them to the disk.
/// - Loading may happen from many threads at once (shared lock); changing, dropping and writing
///   only under the layer's exclusive lock.
public class MetadataCache {
  /// Largest piece of one write when neighbours are dirty together.
  private static final int MAX_GATHERED = 1 << 20;

  static final int MAX_BLOCK = 4096;

  /// What a subclass may ask for.
  protected static final int LARGEST_BLOCK = 64 << 10;

  private static final int MAX_ADDED = 64 << 10;
  private static final int MAX_AHEAD = 64 << 10;

  /// A layer deep in a chain is asked for a range at a time and needs no more.
  private static final int LEAST = 2;

  private final Storage storage;
  private final int clusterSize;
  private final int blockSize;
  private final int mostGathered;
  private volatile int maxBlocks;

  /// Host offset behind what was loaded last; no other thread has to see it at once.
  private volatile long following = -1;

  private final ConcurrentHashMap<Long, MetadataBlock> blocks = new ConcurrentHashMap<>();

  /// What [#storedFrom] has found, until something is written.
  private final ConcurrentHashMap<Long, Long> stored = new ConcurrentHashMap<>();

  /// Changed blocks that reach the disk before references, and with them, by host offset.
  private final TreeMap<Long, MetadataBlock> early = new TreeMap<>();

  private final TreeMap<Long, MetadataBlock> late = new TreeMap<>();

  /// Blocks that the disk does not hold yet as they are here, though no change of them waits.
  private final List<MetadataBlock> sealed = new ArrayList<>();

  private final AtomicBoolean evicting = new AtomicBoolean();

  public MetadataCache(Storage storage, int clusterSize, long maxBytes) {
    this(storage, clusterSize, maxBytes, MAX_BLOCK, MAX_GATHERED);
  }

  /// @param mostInBlock bytes of a block at most
  /// @param mostGathered bytes of neighbours that are written at once, at least those of a block
  protected MetadataCache(
      Storage storage, int clusterSize, long maxBytes, int mostInBlock, int mostGathered) {
    this.storage = storage;
    this.clusterSize = clusterSize;
    this.blockSize = Math.min(clusterSize, mostInBlock);
    this.mostGathered = Math.max(blockSize, mostGathered);
    bound(maxBytes);
  }

  /// Changes the bound of what is kept, bytes.
  public final void bound(long maxBytes) {
    maxBlocks = Math.clamp(maxBytes / blockSize, LEAST, Integer.MAX_VALUE);
    evict();
  }

  public int blockSize() {
    return blockSize;
  }

  /// Offsets themselves would share few bins of the hash table.
  private long key(long hostOffset) {
    return hostOffset >>> Integer.numberOfTrailingZeros(blockSize);
  }

  /// The block of an L2 table that holds this host offset, loaded if need be.
  public MetadataBlock get(long hostOffset) throws IOException {
    return get(hostOffset, false);
  }

  /// True if [#get] needs no read for this host offset.
  public boolean contains(long hostOffset) {
    return blocks.containsKey(key(hostOffset));
  }

  /// The file, for callers that read and write whole L2 tables past this cache.
  public Storage tables() {
    return storage;
  }

  /// Where the file's next data is at or behind a host offset, `end` at the latest: what lies
  /// before it is a hole, and all zero. The offset itself where its block is here, or that cannot
  /// be told without reading.
  public long storedFrom(long hostOffset, long end) throws IOException {
    boolean here = blocks.containsKey(key(hostOffset));
    if (here || dirtyBlocks() > 0 || !sealed.isEmpty()) {
      return hostOffset;
    }
    Long known = stored.get(hostOffset);
    if (known == null) {
      Storage.DataRange data = storage.nextData(hostOffset);
      known = data == null ? Long.MAX_VALUE : data.position();
      if (stored.size() < maxBlocks) {
        stored.put(hostOffset, known);
      }
    }
    return Math.min(known, end);
  }

  private void forgetHoles() {
    if (!stored.isEmpty()) {
      stored.clear();
    }
  }

  /// The piece of a refcount block that holds this host offset, loaded if need be.
  public MetadataBlock getCounts(long hostOffset) throws IOException {
    return get(hostOffset, true);
  }

  private MetadataBlock get(long hostOffset, boolean counts) throws IOException {
    long start = hostOffset & -(long) blockSize;
    MetadataBlock block = blocks.get(key(start));
    if (block == null) {
      block = load(start, counts);
    }
    block.touch();
    return block;
  }

  private MetadataBlock load(long start, boolean counts) throws IOException {
    int count = start == following ? ahead(start) : 1;
    byte[] bytes = new byte[count * blockSize];
    read(start, ByteBuffer.wrap(bytes), counts);
    following = start + bytes.length;
    MetadataBlock first = keep(start, count == 1 ? bytes : piece(bytes, 0), counts);
    for (int i = 1; i < count; i++) {
      keep(start + (long) i * blockSize, piece(bytes, i), counts);
    }
    evict();
    return first;
  }

  /// Reads pieces of a refcount block, or of an L2 table.
  protected void read(long start, ByteBuffer dst, boolean counts) throws IOException {
    storage.read(start, dst);
  }

  /// Blocks from `start` on that are worth reading at once: to the end of the table, if they fit.
  private int ahead(long start) {
    int left = clusterSize - (int) (start & clusterSize - 1);
    return Math.max(1, Math.min(Math.min(left, MAX_AHEAD) / blockSize, maxBlocks / 4));
  }

  private byte[] piece(byte[] bytes, int number) {
    return Arrays.copyOfRange(bytes, number * blockSize, (number + 1) * blockSize);
  }

  private MetadataBlock keep(long start, byte[] bytes, boolean counts) {
    MetadataBlock loaded = new MetadataBlock(start, bytes, counts);
    MetadataBlock raced = blocks.putIfAbsent(key(start), loaded);
    return raced != null ? raced : loaded;
  }

  /// Says what was written past this cache to a new L2 table or refcount block, which saves reading
  /// it. Not for large tables.
  public void add(long hostOffset, byte[] written, boolean counts) {
    forgetHoles();
    if (written.length <= MAX_ADDED) {
      for (int i = 0; i < written.length / blockSize; i++) {
        long at = hostOffset + (long) i * blockSize;
        blocks.put(key(at), new MetadataBlock(at, piece(written, i), counts));
      }
      evict();
    }
  }

  private void evict() {
    if (blocks.size() <= maxBlocks || !evicting.compareAndSet(false, true)) {
      return;
    }
    try {
      int surplus = blocks.size() - maxBlocks + maxBlocks / 16;
      for (int pass = 0; pass < 2 && surplus > 0; pass++) {
        Iterator<MetadataBlock> clock = blocks.values().iterator();
        while (clock.hasNext() && surplus > 0) {
          MetadataBlock block = clock.next();
          if (!block.dirty && !block.sealed && !block.takeUsed()) {
            clock.remove();
            surplus--;
          }
        }
      }
    } finally {
      evicting.set(false);
    }
  }

  /// Changes the word at a host offset; it reaches the disk in `stage`.
  public void setWord(long hostOffset, long value, WriteStage stage) throws IOException {
    setWords(hostOffset, 1, value, 0, stage);
  }

  /// As [#setWord] for `most` words in a row, or as many as lie in one block, each by `step` larger
  /// than the one before it. Returns how many.
  public int setWords(long hostOffset, long most, long value, int step, WriteStage stage)
      throws IOException {
    MetadataBlock block = get(hostOffset);
    int count = block.setWords(hostOffset, most, value, step);
    markDirty(block, stage);
    return count;
  }

  /// Makes sure that the store has room for this block, which may be a hole as long as it is zero.
  public void reserve(MetadataBlock block) throws IOException {
    if (!block.dirty && block.isZero()) {
      storage.reserve(block.offset(), blockSize);
    }
  }

  /// Says that the bytes of `block` were changed. A block that waits for a stage keeps that stage.
  public void markDirty(MetadataBlock block, WriteStage stage) {
    forgetHoles();
    if (!block.dirty) {
      block.dirty = true;
      waiting(stage).put(block.offset(), block);
      blocks.put(key(block.offset()), block);
    }
  }

  /// Forgets what the range held, changed or not: its clusters are free, or are about to be written
  /// past this cache.
  public void drop(long hostOffset, long length) {
    forgetHoles();
    long start = hostOffset & -(long) blockSize;
    long end = hostOffset + length;
    early.subMap(start, end).clear();
    late.subMap(start, end).clear();
    if ((end - start) / blockSize > blocks.size()) {
      blocks.values().removeIf(block -> block.offset() >= start && block.offset() < end);
      return;
    }
    for (long at = start; at < end; at += blockSize) {
      blocks.remove(key(at));
    }
  }

  public boolean hasDirty(WriteStage stage) {
    return !waiting(stage).isEmpty();
  }

  public int dirtyBlocks() {
    return early.size() + late.size();
  }

  /// Takes the changed blocks of one stage out, neighbours together, as writes to be made. They
  /// stay here until [#unseal()]: the disk still holds what they were before.
  ///
  /// @param counts the pieces of refcount blocks too
  protected final List<SealedWrite> seal(WriteStage stage, boolean counts) {
    List<SealedWrite> writes = new ArrayList<>();
    List<MetadataBlock> run = new ArrayList<>();
    for (Iterator<MetadataBlock> all = waiting(stage).values().iterator(); all.hasNext(); ) {
      MetadataBlock block = all.next();
      if (block.counts && !counts) {
        continue;
      }
      all.remove();
      block.dirty = false;
      if (!run.isEmpty() && !follows(run, block)) {
        writes.add(gathered(run));
        run = new ArrayList<>();
      }
      run.add(block);
    }
    if (!run.isEmpty()) {
      writes.add(gathered(run));
    }
    return writes;
  }

  private boolean follows(List<MetadataBlock> run, MetadataBlock block) {
    return run.getLast().offset() + blockSize == block.offset()
        && run.size() < mostGathered / blockSize;
  }

  private SealedWrite gathered(List<MetadataBlock> run) {
    ByteBuffer bytes = ByteBuffer.allocate(run.size() * blockSize);
    run.forEach(block -> bytes.put(block.bytes()));
    run.forEach(block -> block.sealed = true);
    sealed.addAll(run);
    MetadataBlock first = run.getFirst();
    return new SealedWrite(first.offset(), bytes.flip(), first.counts, () -> again(run));
  }

  /// A table that was new may be referred to by now.
  private void again(List<MetadataBlock> run) {
    for (MetadataBlock block : run) {
      if (blocks.get(key(block.offset())) == block) {
        markDirty(block, block.counts ? WriteStage.BEFORE_REFERENCES : WriteStage.REFERENCES);
      }
    }
  }

  /// Says that all sealed writes were made, or are about to be told to wait again.
  protected final void unseal() {
    sealed.forEach(block -> block.sealed = false);
    sealed.clear();
  }

  /// Changed blocks that reach the disk in this stage, by host offset.
  protected final NavigableMap<Long, MetadataBlock> waiting(WriteStage stage) {
    return stage == WriteStage.BEFORE_REFERENCES ? early : late;
  }
}
