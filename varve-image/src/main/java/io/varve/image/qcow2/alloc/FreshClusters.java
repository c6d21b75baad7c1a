// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.alloc;

import io.varve.image.qcow2.format.Geometry;
import io.varve.image.storage.Storage;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// Clusters at the end of the file that are counted ahead of use, and what is known of those that
/// were handed out.
///
/// A reference may follow a count only when the count is durable, which costs a flush between the
/// two. So counts are set for a short run behind the cluster that was asked for, and the file is
/// made long enough for it; once a commit has made both durable, the next clusters come from that
/// run and nothing needs to be waited for. What is left of it at the close is counted down and cut
/// off again; a crash leaks it: counts, and a hole at the end of the file.
///
/// Guarded by the layer's exclusive lock.
public final class FreshClusters {
  /// Clusters counted ahead: a commit in this many pays for the others.
  private static final int AHEAD = 32;

  /// A layer that has grown counts a quarter of its growth ahead, up to so many bytes.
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

  /// @param enabled false to count each cluster as it is needed
  public FreshClusters(CountParts parts, ClusterAllocator allocator, boolean enabled)
      throws IOException {
    this.storage = parts.storage();
    this.geometry = parts.geometry();
    this.refcounts = parts.refcounts();
    this.allocator = allocator;
    this.enabled = enabled && !storage.capabilities().fixedSize();
    this.firstNew = geometry.clustersFor(storage.size());
  }

  /// Up to `most` neighbouring clusters whose counts are durable and that read as zero; null if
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

  /// Counts what lies behind a run that was just allocated, if it is the last of the file, so that
  /// later runs can be had by [#take]. Where that fails, each cluster is counted as it is needed: a
  /// write that matters tells of a broken device.
  public void countBehind(ClusterRun run) {
    if (!run.blank() && run.first() >= firstNew) {
      reused = true;
    }
    long first = run.first() + run.count();
    if (enabled && next >= end && run.blank() && refcounts.covered(first)) {
      try {
        countFrom(first);
      } catch (IOException _) {
        // As said above.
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

  /// Says that an epoch is durable. Clusters that were counted while it was on its way may be taken
  /// as well: the epoch that refers to them writes their counts first.
  public void committed() {
    durable = true;
  }

  /// Says that a host cluster stays where it is though the guest lost data that lies in it.
  public void contentKept() {
    reused = true;
  }

  /// True if what was not written to this cluster since it was allocated reads as zero there.
  public boolean isFresh(long cluster) {
    return enabled && !reused && cluster >= firstNew;
  }

  /// Counts down what was not used. Before the layer closes, and before anything looks for the last
  /// cluster in use.
  public void giveBack() throws IOException {
    if (next < end) {
      long first = next;
      next = end;
      allocator.unallocate(first, end - first);
      cutOff(first);
    }
  }

  /// A crash may keep the shorter file and the counts behind its end: nothing refers to them. Nor
  /// does a file harm that stays longer, where the store fails to cut it.
  private void cutOff(long first) {
    try {
      if (storage.size() == geometry.hostOffset(end)) {
        storage.truncate(geometry.hostOffset(first));
      }
    } catch (IOException _) {
      // A write that matters tells of a broken device.
    }
  }
}
