// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.alloc;

import io.varve.ffi.SystemCallException;
import io.varve.image.CorruptImageException;
import io.varve.image.ImageException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.metadata.ClusterSet;
import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Hands out host clusters and takes back those that were never referred to. Clusters that lose
/// their last reference go through [DroppedClusters].
///
/// First fit from where the last search ended, or from the lowest cluster freed since: the order in
/// which QEMU gives clusters away, so that an image comes out with the same layout. An allocation
/// sets counts in memory; they are durable before any reference, by
/// [io.varve.image.qcow2.metadata.FlushOrder]. Guarded by the layer's exclusive lock.
public class ClusterAllocator {
  private final Storage storage;
  private final CountParts parts;
  private final Geometry geometry;
  private final Refcounts refcounts;
  private @Nullable RefcountBlocks blocks;
  private ClusterSet avoided = new ClusterSet();
  private long searchFrom;
  private long blankFrom;

  public ClusterAllocator(CountParts parts) throws IOException {
    this.storage = parts.storage();
    this.parts = parts;
    this.geometry = parts.geometry();
    this.refcounts = parts.refcounts();
    this.blankFrom =
        storage.capabilities().fixedSize() ? Long.MAX_VALUE : geometry.clustersFor(storage.size());
  }

  /// Sets the part that adds refcount blocks; the two need each other.
  public void attachBlocks(RefcountBlocks refcountBlocks) {
    this.blocks = refcountBlocks;
  }

  public RefcountBlocks blocks() {
    return Objects.requireNonNull(blocks, "attachBlocks comes first");
  }

  public ClusterRun allocate(long count) throws IOException {
    return allocate(count, null);
  }

  /// Allocates exactly `count` neighbouring clusters.
  ///
  /// @param what QEMU's name of what goes there if that may never lie at offset 0, else null
  public ClusterRun allocate(long count, @Nullable String what) throws IOException {
    try {
      return allocateBehind(count, what);
    } catch (NoSpaceException e) {
      if (!storage.capabilities().fixedSize()) {
        throw e;
      }
    }
    searchFrom = 0;
    return allocateBehind(count, what);
  }

  private ClusterRun allocateBehind(long count, @Nullable String what) throws IOException {
    while (true) {
      long first = find(count);
      requireNotFirst(first, what);
      long missing = firstNotCovered(first, count);
      if (missing < 0) {
        return take(first, count);
      }
      requireRoom(first, count);
      coverOne(first, missing);
      mayBeFree(first);
    }
  }

  /// The first of these clusters that no refcount block covers, or -1.
  protected long firstNotCovered(long first, long count) {
    return refcounts.firstNotCovered(first, count);
  }

  /// Covers a cluster that is to be allocated, together with those from `first` on.
  protected void coverOne(long first, long missing) throws IOException {
    blocks().cover(missing);
  }

  /// Allocates 1 to `most` neighbouring clusters: all of them, unless the store cannot grow and has
  /// no such gap left.
  public ClusterRun allocateUpTo(long most) throws IOException {
    try {
      return allocate(most);
    } catch (NoSpaceException e) {
      if (most == 1 || !storage.capabilities().fixedSize()) {
        throw e;
      }
    }
    return allocate(Math.max(1, refcounts.withCount(refcounts.firstFree(0), most, 0)));
  }

  /// Allocates this cluster and its neighbours as far as they are free, at most `most`; null if it
  /// is not free itself.
  public @Nullable ClusterRun allocateAt(long first, long most) throws IOException {
    while (true) {
      long count = refcounts.withCount(first, most, 0);
      if (count == 0) {
        return null;
      }
      requireRoom(first, count);
      long missing = refcounts.firstNotCovered(first, count);
      if (missing < 0) {
        return take(first, count);
      }
      // What is covered is counted meanwhile: the new block goes behind it, as in QEMU.
      refcounts.set(first, missing - first, 1);
      try {
        blocks().cover(missing);
      } finally {
        unallocate(first, missing - first);
      }
    }
  }

  /// Allocates `count` neighbouring clusters behind everything in use, and moves the refcount table
  /// to the place in front of them: QEMU does so where a disk grows with its space set aside.
  ///
  /// @param more clusters that are to be counted soon besides, without a new refcount block
  public ClusterRun allocateBehindAll(long count, long more) throws IOException {
    long fileEnd = geometry.clustersFor(storage.size());
    long used = refcounts.endOfUsed(fileEnd);
    long first = blocks().moveTable(used > 0 ? used : fileEnd, count, more);
    requireGrowing(first + count);
    ClusterRun run = allocateAt(first, count);
    if (run == null || run.count() < count) {
      if (run != null) {
        unallocate(run.first(), run.count());
      }
      throw new CorruptImageException(
          storage.name() + ": clusters behind the end of the file are counted; repair the image");
    }
    return run;
  }

  /// Gives these clusters the count 1, which some of them may have already. New refcount blocks go
  /// elsewhere.
  public void claim(ClusterSet clusters) throws IOException {
    avoided = clusters;
    for (Map.Entry<Long, Long> run : clusters.stretches().entrySet()) {
      long first = run.getKey();
      long count = run.getValue() - first;
      for (long missing; (missing = firstNotCovered(first, count)) >= 0; ) {
        blocks().cover(missing);
      }
      reserveCounts(first, count);
      refcounts.set(first, count, 1);
    }
    avoided = new ClusterSet();
  }

  /// QEMU sets space aside by making the file longer.
  private void requireGrowing(long end) throws IOException {
    if (geometry.hostOffset(end) < storage.size()) {
      throw ImageException.inWords(
          "Failed to resize underlying file: Cannot use preallocation for shrinking files",
          new UnsupportedImageException(
              "%s: the file of %d bytes ends with free clusters, where space cannot be set aside; resize without preallocation"
                  .formatted(storage.name(), storage.size())));
    }
  }

  /// The first of `count` neighbouring clusters that nothing refers to, whether counted or not. The
  /// next search begins behind them; a gap that is too small is passed over until something near it
  /// is freed.
  long find(long count) throws IOException {
    long first = searchFrom;
    long free = 0;
    do {
      first = refcounts.firstFree(first + free);
      free = refcounts.withCount(first, count, 0);
    } while (free < count || avoided.first(first, count) >= 0);
    searchFrom = first + count;
    return first;
  }

  private ClusterRun take(long first, long count) throws IOException {
    requireRoom(first, count);
    parts.overlaps().requireFree(first, count);
    reserveCounts(first, count);
    refcounts.set(first, count, 1);
    boolean blank = blank(first);
    usedUpTo(first + count);
    return new ClusterRun(first, count, blank);
  }

  /// Makes sure that the store has room for these counts.
  protected void reserveCounts(long first, long count) throws IOException {
    refcounts.reserve(first, count);
  }

  /// Refuses clusters that the format or a fixed-size store cannot hold.
  void requireRoom(long first, long count) throws IOException {
    long end = geometry.hostOffset(first + count);
    if (storage.capabilities().fixedSize() && end > storage.size()) {
      throw new NoSpaceException(
          "%s: no free cluster is left on the device of %d bytes; delete a snapshot, discard data or"
                  .formatted(storage.name(), storage.size())
              + " enlarge the device");
    }
    if (end > Geometry.MAX_HOST_OFFSET) {
      throw new NoSpaceException(storage.name() + ": the file would pass 2^56 bytes");
    }
  }

  /// Refuses cluster 0 for what may never lie there: its count must be wrong.
  void requireNotFirst(long cluster, @Nullable String what) throws CorruptImageException {
    if (cluster == 0 && what != null) {
      throw parts.damage().fatal("Preventing invalid allocation of " + what + " at offset 0");
    }
  }

  /// True if the cluster lies past everything ever written.
  boolean blank(long cluster) {
    return cluster >= blankFrom;
  }

  /// Host offset behind everything that was ever written or allocated.
  public long writtenEnd() {
    return blankFrom == Long.MAX_VALUE ? Long.MAX_VALUE : geometry.hostOffset(blankFrom);
  }

  /// Says that the file now ends at this cluster: what follows is blank again.
  public void endMoved(long endCluster) {
    blankFrom = Math.min(blankFrom, endCluster);
  }

  public void usedUpTo(long endCluster) {
    blankFrom = Math.max(blankFrom, endCluster);
  }

  /// Takes back clusters that nothing refers to, in memory or on disk: a write into them failed.
  public void unallocate(long first, long count) throws IOException {
    refcounts.set(first, count, 0);
    mayBeFree(first);
  }

  /// Tells, as QEMU does, that clusters could not be freed: they leak.
  void tellNotFreed(IOException why) {
    parts.damage().tell("qcow2_free_clusters failed: " + reason(why));
  }

  /// What C's `strerror` says of the failure.
  private static String reason(IOException failure) {
    String words = failure instanceof CorruptImageException corrupt ? corrupt.words() : null;
    if (words != null) {
      return words;
    }
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      if (cause instanceof SystemCallException call) {
        return switch (call.errno()) {
          case EFBIG -> "File too large";
          case ENOSPC -> "No space left on device";
          default -> "Input/output error";
        };
      }
    }
    return failure instanceof NoSpaceException ? "File too large" : "Input/output error";
  }

  /// Says that this cluster's count fell to 0.
  void mayBeFree(long cluster) {
    searchFrom = Math.min(searchFrom, cluster);
  }
}
