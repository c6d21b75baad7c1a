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
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/// Caches slices of a layer's L2 tables and refcount blocks, under one memory limit.
///
/// - A block is `min(cluster, 4096)` bytes, keyed by its number in the file.
/// - A second consecutive miss triggers read-ahead within the table. It records an L2 block without
///   entries as one bit, so the index of a large, sparse layer is read only once.
/// - Clean blocks are evicted by a second-chance clock; others stay until an [Epoch] has written
///   them.
/// - Loading may happen from many threads at once (shared lock); changing, dropping and writing
///   only under the layer's exclusive lock.
public class MetadataCache {
  /// The maximum size of a coalesced write of adjacent dirty blocks.
  private static final int MAX_GATHERED = 1 << 20;

  static final int MAX_BLOCK = 4096;

  /// The largest block size that a subclass may choose.
  protected static final int LARGEST_BLOCK = 64 << 10;

  private static final int MAX_ADDED = 64 << 10;
  private static final int MAX_AHEAD = 64 << 10;

  /// The minimum number of blocks. It suffices for a deep backing layer, which is scanned one range
  /// at a time.
  private static final int LEAST = 2;

  /// An element of [#empty] needs less than this fraction of a block's memory.
  private static final int MASKS_PER_BLOCK = 16;

  /// A read-ahead buffer that no thread is using. A scan would otherwise allocate the whole index.
  private static final AtomicReference<@Nullable ByteBuffer> SPARE = new AtomicReference<>();

  private final Storage storage;
  private final int clusterSize;
  private final int blockSize;
  private final int mostGathered;
  private volatile int maxBlocks;

  /// The end of the last load, for detecting sequential reads. Races are harmless.
  private volatile long following = -1;

  private final ConcurrentHashMap<Long, MetadataBlock> blocks = new ConcurrentHashMap<>();

  /// The L2 blocks that are known to be all zeros: one bit each, by block number divided by 64.
  private final ConcurrentHashMap<Long, Long> empty = new ConcurrentHashMap<>();

  /// Caches the results of [#storedFrom] until the next write.
  private final ConcurrentHashMap<Long, Long> stored = new ConcurrentHashMap<>();

  /// The data that the last search for a hole has found. Treating a hole as data only costs a read,
  /// so it is never invalidated.
  private volatile Storage.@Nullable DataRange lastData;

  /// The dirty blocks of each [WriteStage], by host offset.
  private final TreeMap<Long, MetadataBlock> early = new TreeMap<>();

  private final TreeMap<Long, MetadataBlock> late = new TreeMap<>();

  /// Blocks whose write is in progress, and that must not be evicted yet.
  private final List<MetadataBlock> sealed = new ArrayList<>();

  private final AtomicBoolean evicting = new AtomicBoolean();

  public MetadataCache(Storage storage, int clusterSize, long maxBytes) {
    this(storage, clusterSize, maxBytes, MAX_BLOCK, MAX_GATHERED);
  }

  /// @param mostInBlock the maximum block size
  /// @param mostGathered the maximum size of a coalesced write; at least one block is used
  protected MetadataCache(
      Storage storage, int clusterSize, long maxBytes, int mostInBlock, int mostGathered) {
    this.storage = storage;
    this.clusterSize = clusterSize;
    this.blockSize = Math.min(clusterSize, mostInBlock);
    this.mostGathered = Math.max(blockSize, mostGathered);
    bound(maxBytes);
  }

  /// Sets the memory limit in bytes.
  public final void bound(long maxBytes) {
    maxBlocks = Math.clamp(maxBytes / blockSize, LEAST, Integer.MAX_VALUE);
    evict();
  }

  public int blockSize() {
    return blockSize;
  }

  /// Uses block numbers as keys, because aligned offsets would collide in the hash table.
  private long key(long hostOffset) {
    return hostOffset >>> Integer.numberOfTrailingZeros(blockSize);
  }

  /// The block of an L2 table that holds this host offset, loaded if need be.
  public MetadataBlock get(long hostOffset) throws IOException {
    return get(hostOffset, false);
  }

  /// True if [#get] needs no read for this host offset.
  public boolean contains(long hostOffset) {
    return blocks.containsKey(key(hostOffset)) || emptyBlocks(hostOffset) > 0;
  }

  /// Counts the consecutive blocks from this offset that one element of [#empty] records.
  private int emptyBlocks(long hostOffset) {
    long key = key(hostOffset);
    Long mask = empty.get(key / Long.SIZE);
    return mask == null ? 0 : Long.numberOfTrailingZeros(~(mask >>> (key % Long.SIZE)));
  }

  /// Returns false if there is no memory for it.
  private boolean recordEmpty(long hostOffset) {
    long key = key(hostOffset);
    if (empty.size() / MASKS_PER_BLOCK >= maxBlocks) {
      return false;
    }
    // A cached block may be newer than the file.
    if (!blocks.containsKey(key)) {
      // Concurrent loads may lose a bit, which only costs a read.
      long mask = empty.getOrDefault(key / Long.SIZE, 0L);
      empty.put(key / Long.SIZE, mask | (1L << (key % Long.SIZE)));
    }
    return true;
  }

  /// Forgets what is known about the zeros in a range. For a huge range, forgets all of it.
  private void forgetEmpty(long hostOffset, long length) {
    if (empty.isEmpty()) {
      return;
    }
    long first = key(hostOffset);
    long last = key(hostOffset + length - 1);
    if ((last - first) / Long.SIZE > empty.size()) {
      empty.clear();
      return;
    }
    for (long key = first; key <= last; key++) {
      Long mask = empty.get(key / Long.SIZE);
      long rest = mask == null ? 0 : mask & ~(1L << (key % Long.SIZE));
      if (rest == 0) {
        empty.remove(key / Long.SIZE);
      } else {
        empty.put(key / Long.SIZE, rest);
      }
    }
  }

  /// The file, for callers that read and write whole L2 tables without this cache.
  public Storage tables() {
    return storage;
  }

  /// Skips a hole or known zeros: returns the next offset at or after `hostOffset` that may hold
  /// anything else, at most `end`. Returns `hostOffset` if its block is cached, or unwritten
  /// changes make the file's holes unreliable.
  public long storedFrom(long hostOffset, long end) throws IOException {
    int zeros = emptyBlocks(hostOffset);
    if (zeros > 0) {
      return Math.min((key(hostOffset) + zeros) * blockSize, end);
    }
    boolean here = blocks.containsKey(key(hostOffset));
    if (here || dirtyBlocks() > 0 || !sealed.isEmpty()) {
      return hostOffset;
    }
    Storage.DataRange last = lastData;
    if (last != null
        && hostOffset >= last.position()
        && hostOffset - last.position() < last.length()) {
      return hostOffset;
    }
    Long known = stored.get(hostOffset);
    if (known == null) {
      Storage.DataRange data = storage.nextData(hostOffset);
      lastData = data;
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
    byte[] bytes = new byte[blockSize];
    if (emptyBlocks(start) == 0) {
      int count = start == following ? ahead(start) : 1;
      if (count == 1) {
        read(start, ByteBuffer.wrap(bytes), counts);
      } else {
        readAhead(start, count, bytes, counts);
      }
      following = start + (long) count * blockSize;
    }
    MetadataBlock first = keep(start, bytes, counts);
    evict();
    return first;
  }

  /// Reads `count` blocks: the first into `first`, and the others into the cache.
  private void readAhead(long start, int count, byte[] first, boolean counts) throws IOException {
    ByteBuffer spare = SPARE.getAndSet(null);
    ByteBuffer buffer = spare != null ? spare : ByteBuffer.allocate(MAX_AHEAD);
    read(start, buffer.clear().limit(count * blockSize), counts);
    byte[] all = buffer.array();
    System.arraycopy(all, 0, first, 0, blockSize);
    for (int i = 1; i < count; i++) {
      long at = start + (long) i * blockSize;
      if (counts || !MetadataBlock.isZero(all, i * blockSize, blockSize) || !recordEmpty(at)) {
        keep(at, piece(all, i), counts);
      }
    }
    SPARE.set(buffer);
  }

  /// Reads pieces of a refcount block, or of an L2 table.
  protected void read(long start, ByteBuffer dst, boolean counts) throws IOException {
    storage.read(start, dst);
  }

  /// The number of blocks to read ahead from `start`: the rest of the table, if it fits.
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

  /// Caches a new L2 table or refcount block that was written directly, which saves reading it
  /// back. Of a large table, only the empty blocks are recorded.
  public void add(long hostOffset, byte[] written, boolean counts) {
    forgetHoles();
    forgetEmpty(hostOffset, written.length);
    if (written.length <= MAX_ADDED) {
      for (int i = 0; i < written.length / blockSize; i++) {
        long at = hostOffset + (long) i * blockSize;
        blocks.put(key(at), new MetadataBlock(at, piece(written, i), counts));
      }
      evict();
    } else if (!counts) {
      for (int at = 0; at < written.length; at += blockSize) {
        if (MetadataBlock.isZero(written, at, blockSize)) {
          recordEmpty(hostOffset + at);
        }
      }
    }
  }

  private void evict() {
    // Dirty blocks cannot be evicted. If they filled a small cache, each load would scan them all.
    int limit = Math.max(maxBlocks, dirtyBlocks() + sealed.size() + maxBlocks / 2);
    if (blocks.size() <= limit || !evicting.compareAndSet(false, true)) {
      return;
    }
    try {
      int surplus = blocks.size() - limit + maxBlocks / 16;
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

  /// Like [#setWord], for the sequence `value`, `value + step` and so on, up to `most` words within
  /// one block. Returns the number stored.
  public int setWords(long hostOffset, long most, long value, int step, WriteStage stage)
      throws IOException {
    MetadataBlock block = get(hostOffset);
    int count = block.setWords(hostOffset, most, value, step);
    markDirty(block, stage);
    return count;
  }

  /// Preallocates file system space for a block, which may be a hole while it is all zeros.
  public void reserve(MetadataBlock block) throws IOException {
    if (!block.dirty && block.isZero()) {
      storage.reserve(block.offset(), blockSize);
    }
  }

  /// Marks a block as dirty. One that is already dirty keeps its stage.
  public void markDirty(MetadataBlock block, WriteStage stage) {
    forgetHoles();
    if (!block.dirty) {
      forgetEmpty(block.offset(), blockSize);
      block.dirty = true;
      waiting(stage).put(block.offset(), block);
      blocks.put(key(block.offset()), block);
    }
  }

  /// Discards a range, even if it is dirty, because its clusters are free or about to be written
  /// directly.
  public void drop(long hostOffset, long length) {
    forgetHoles();
    forgetEmpty(hostOffset, length);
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

  public final int dirtyBlocks() {
    return early.size() + late.size();
  }

  /// Returns the dirty blocks of one stage as coalesced writes. They are pinned until [#unseal()],
  /// because the file still has their old content.
  ///
  /// @param counts include refcount blocks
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

  /// Marks blocks dirty again after a failed write. L2 blocks go to the later stage, because a new
  /// table may now be referenced on disk.
  private void again(List<MetadataBlock> run) {
    for (MetadataBlock block : run) {
      if (blocks.get(key(block.offset())) == block) {
        markDirty(block, block.counts ? WriteStage.BEFORE_REFERENCES : WriteStage.REFERENCES);
      }
    }
  }

  /// Unpins the sealed blocks, which have been written or are about to be marked dirty again.
  protected final void unseal() {
    sealed.forEach(block -> block.sealed = false);
    sealed.clear();
  }

  /// Changed blocks that reach the disk in this stage, by host offset.
  protected final NavigableMap<Long, MetadataBlock> waiting(WriteStage stage) {
    return stage == WriteStage.BEFORE_REFERENCES ? early : late;
  }
}
