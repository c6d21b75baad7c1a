// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.alloc;

import io.varve.image.qcow2.format.Geometry;
import io.varve.image.storage.Storage;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// Preallocates clusters at the end of the file, and tracks which allocated clusters are known to
/// read as zeros.
///
/// A refcount must be durable before a reference to its cluster, which normally costs an extra
/// flush. This class therefore sets the refcounts of a short run after the requested cluster, and
/// extends the file over it. Once a commit has made both durable, allocations from that run need no
/// extra flush. The unused rest is freed and truncated on close. A crash leaks it, which leaves
/// only refcounts and a hole.
///
/// Guarded by the layer's exclusive lock.
public final class FreshClusters {
  /// The minimum number of clusters to preallocate, over which one commit is amortized.
  private static final int AHEAD = 32;

  /// A layer preallocates a quarter of its growth so far, up to this many bytes.
  private static final long MOST_AHEAD = 32 << 20;

  private final Storage storage;
  private final Geometry geometry;
  private final Refcounts refcounts;
  private final ClusterAllocator allocator;
  private final boolean enabled;
  private final long firstNew;
  private long next;
  private long end;
  private boolean durable;
  private boolean reused;

  /// @param enabled false to disable preallocation
  public FreshClusters(CountParts parts, ClusterAllocator allocator, boolean enabled)
      throws IOException {
    this.storage = parts.storage();
    this.geometry = parts.geometry();
    this.refcounts = parts.refcounts();
    this.allocator = allocator;
    this.enabled = enabled && !storage.capabilities().fixedSize();
    this.firstNew = geometry.clustersFor(storage.size());
  }

  /// Up to `most` contiguous clusters whose refcounts are durable and that read as zero; null if
  /// there are none.
  public @Nullable ClusterRun take(long most) {
    if (!ready()) {
      return null;
    }
    long count = Math.min(most, end - next);
    ClusterRun run = new ClusterRun(next, count, true);
    next += count;
    allocator.usedUpTo(next);
    return run;
  }

  /// True if [#take] has any.
  public boolean ready() {
    return durable && next < end;
  }

  /// Preallocates clusters for [#take] after a run that was just allocated at the end of the file.
  /// After a failure, clusters are simply allocated on demand.
  public void countBehind(ClusterRun run) {
    if (!run.blank() && run.first() >= firstNew) {
      reused = true;
    }
    long first = run.first() + run.count();
    if (enabled && next >= end && run.blank() && refcounts.covered(first)) {
      try {
        countFrom(first);
      } catch (IOException _) {
        // If the device has failed, the next required write reports it.
      }
    }
  }

  private void countFrom(long first) throws IOException {
    long grown = Math.min((first - firstNew) / 4, geometry.clustersFor(MOST_AHEAD));
    long last = Math.min(first + Math.max(AHEAD, grown), refcounts.endOfBlock(first));
    long free = refcounts.freeFrom(first, last - first);
    if (free > 0 && allocator.blank(first)) {
      refcounts.reserve(first, free);
      storage.truncate(Math.max(storage.size(), geometry.hostOffset(first + free)));
      refcounts.set(first, free, 1);
      next = first;
      end = first + free;
      durable = false;
    }
  }

  /// Records that an epoch is durable. Clusters preallocated while it was being written may be used
  /// too, because the epoch that refers to them writes their refcounts first.
  public void committed() {
    durable = true;
  }

  /// Records that an allocated cluster contains stale data, so that unwritten parts can no longer
  /// be assumed to be zero.
  public void contentKept() {
    reused = true;
  }

  /// True if the parts of this cluster that were not written since its allocation read as zeros.
  public boolean isFresh(long cluster) {
    return enabled && !reused && cluster >= firstNew;
  }

  /// Frees the unused preallocated clusters. Call it before closing the layer, and before searching
  /// for the last cluster in use.
  public void giveBack() throws IOException {
    if (next < end) {
      long first = next;
      next = end;
      allocator.unallocate(first, end - first);
      cutOff(first);
    }
  }

  /// A crash may leave refcounts beyond the new end of the file, which is harmless because nothing
  /// refers to those clusters. A failure to truncate is harmless for the same reason.
  private void cutOff(long first) {
    try {
      if (storage.size() == geometry.hostOffset(end)) {
        storage.truncate(geometry.hostOffset(first));
      }
    } catch (IOException _) {
      // If the device has failed, the next required write reports it.
    }
  }
}
