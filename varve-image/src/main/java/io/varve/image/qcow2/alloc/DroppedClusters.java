// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.alloc;

import io.varve.image.CorruptImageException;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.metadata.ClusterSet;
import io.varve.image.qcow2.metadata.FlushOrder;
import io.varve.image.storage.NoSpaceException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;

/// Clusters that lost a reference in this epoch. They keep their count and their content until the
/// loss is durable, because until then a crash brings the reference back; then they are counted
/// down, and what nobody refers to any more is punched out of the file where the store can. Guarded
/// by the layer's exclusive lock.
public class DroppedClusters {
  private static final int PROMPT_RELEASES = 32;
  private static final long MOST_WAITING = 64 << 20;

  private final CountParts parts;
  private final Geometry geometry;
  private final Refcounts refcounts;
  private final ClusterAllocator allocator;

  /// Structures of the image that a damaged entry took for data.
  private final ClusterSet claimed = new ClusterSet();

  private final Set<Loss> punched;

  private List<Run> runs = new ArrayList<>();
  private final AtomicLong drops = new AtomicLong();
  private long waiting;
  private int releases;
  private long watched = -1;
  private long freedBytes;
  private long punchedBytes;

  /// @param punched what gives freed clusters back to the store; all else only waits for reuse
  public DroppedClusters(CountParts parts, ClusterAllocator allocator, Set<Loss> punched) {
    this.parts = parts;
    this.geometry = parts.geometry();
    this.refcounts = parts.refcounts();
    this.allocator = allocator;
    this.punched = parts.storage().capabilities().punch() ? punched : Set.of();
  }

  /// Neighbours.
  ///
  /// @param punch their space goes back to the store
  private record Run(long first, long end, boolean punch) {
    long length() {
      return end - first;
    }
  }

  /// One reference to each of these clusters is gone, in memory so far: what they hold lies
  /// elsewhere now.
  public void drop(long first, long clusters) {
    drop(first, clusters, Loss.REPLACED);
  }

  /// One reference to each of these clusters is gone.
  public void drop(long first, long clusters, Loss why) {
    drops.incrementAndGet();
    waiting += clusters;
    add(runs, new Run(first, first + clusters, punched.contains(why)));
  }

  /// How often clusters have lost a reference. Needs no lock.
  public long drops() {
    return drops.get();
  }

  /// Takes back clusters that nothing refers to, in memory or on disk.
  public void takeBack(long first, long clusters) throws IOException {
    allocator.unallocate(first, clusters);
  }

  private static void add(List<Run> runs, Run run) {
    Run last = runs.isEmpty() ? null : runs.getLast();
    if (last != null && last.end() == run.first() && last.punch() == run.punch()) {
      runs.set(runs.size() - 1, new Run(last.first(), run.end(), run.punch()));
    } else {
      runs.add(run);
    }
  }

  /// In order, neighbours together: a long stretch is counted and punched at once.
  private static List<Run> joined(List<Run> runs) {
    List<Run> joined = new ArrayList<>();
    runs.stream().sorted(Comparator.comparingLong(Run::first)).forEach(run -> add(joined, run));
    return joined;
  }

  /// One reference to each of these clusters of guest data is gone. Should one of them be a
  /// structure of the image, a damaged entry led here: it is counted down, as QEMU does it, but it
  /// is neither punched nor ever handed out.
  public void dropData(long first, long clusters, Loss why) {
    claimed.addCommon(parts.metadata(), first, clusters);
    drop(first, clusters, why);
  }

  /// References whose loss is not durable yet, in this epoch and the one on its way to the disk.
  public long waiting() {
    return waiting;
  }

  /// True if clusters wait that QEMU would hand out again by now. That costs two barriers each
  /// time, and so it is done at once only for the first of an opened image, while a program may
  /// look at where clusters lie; from then on when many bytes wait.
  public boolean due() {
    return waiting > 0
        && (releases < PROMPT_RELEASES || waiting << geometry.clusterBits() >= MOST_WAITING);
  }

  /// Frees at once what has lost its last reference: nothing on disk refers to any of it.
  public void release() {
    FlushOrder.Outcome gone = seal();
    gone.durable();
    gone.ended(true);
  }

  /// Takes out what waits by now, for an epoch.
  public FlushOrder.Outcome seal() {
    if (runs.isEmpty()) {
      return _ -> {};
    }
    Gone gone = new Gone(runs);
    runs = new ArrayList<>();
    return gone;
  }

  /// The clusters of an epoch. Those to which nothing else refers are punched before they are
  /// counted down, and cannot be taken again until then: so nobody has to wait for that.
  private final class Gone implements FlushOrder.Outcome {
    private final List<Run> all;
    private final List<Run> last = new ArrayList<>();
    private final List<Run> left = new ArrayList<>();
    private long punched;

    Gone(List<Run> all) {
      this.all = all;
      for (Run run : all) {
        boolean isLast = run.punch() && areLast(run.first(), run.length());
        if (isLast) {
          last.add(run);
        }
        left.add(isLast ? new Run(run.first(), run.end(), false) : run);
      }
    }

    @Override
    public void durable() {
      for (Run run : joined(last)) {
        punched += punch(run);
      }
    }

    @Override
    public void ended(boolean durable) {
      if (durable) {
        punchedBytes += punched;
        release(left);
      } else {
        all.forEach(run -> add(runs, run));
      }
    }
  }

  /// True if nothing else refers to these clusters, so that they may be punched before they are
  /// counted down.
  protected boolean areLast(long first, long clusters) {
    try {
      return guarded(first, clusters) < 0 && refcounts.withCount(first, clusters, 1) == clusters;
    } catch (IOException _) {
      // Told when they are counted down.
      return false;
    }
  }

  private void release(List<Run> gone) {
    releases++;
    // Said first: should a count turn out wrong below, the rest leaks and is not counted twice.
    for (Run run : gone) {
      waiting -= run.length();
    }
    for (Run run : joined(gone)) {
      List<Run> freed = new ArrayList<>();
      for (long at = run.first(); at < run.end(); ) {
        at +=
            release(
                at,
                run.end() - at,
                (first, clusters) -> freed(new Run(first, first + clusters, run.punch()), freed));
      }
      freed.forEach(this::free);
    }
  }

  /// Counts down as many of the clusters as go at once. A count that is 0 already, or cannot be
  /// found or read, is told as in QEMU, and the cluster leaks at worst.
  private long release(long first, long clusters, Refcounts.FreedRun freed) {
    try {
      cover(first);
      long guarded = guarded(first, clusters);
      if (guarded == first) {
        // The next program that opens the image must not take its counts for free space.
        boolean last = refcounts.isBlock(first) && refcounts.get(first) == 1;
        return last ? 1 : refcounts.decrement(first, 1, freed);
      }
      return refcounts.decrement(first, guarded < 0 ? clusters : guarded - first, freed);
    } catch (CorruptImageException e) {
      if (clusters > 1) {
        return release(first, 1, freed);
      }
      allocator.tellNotFreed(e);
    } catch (NoSpaceException e) {
      allocator.tellNotFreed(e);
    } catch (IOException e) {
      allocator.tellNotFreed(e);
      return Math.min(clusters, refcounts.endOfBlock(first) - first);
    }
    return 1;
  }

  /// Makes sure that there is a count to lower.
  protected void cover(long cluster) throws IOException {
    allocator.blocks().cover(cluster);
  }

  /// The first of these clusters that is neither punched nor handed out, or -1.
  private long guarded(long first, long clusters) {
    long taken = claimed.isEmpty() ? -1 : claimed.first(first, clusters);
    long hit = parts.disputed().isEmpty() ? -1 : parts.disputed().first(first, clusters);
    return taken < 0 || hit < 0 ? Math.max(taken, hit) : Math.min(taken, hit);
  }

  /// Nothing refers to these clusters any more.
  ///
  /// @param free gets those that may be handed out again
  private void freed(Run run, List<Run> free) {
    allocator.mayBeFree(run.first());
    for (long at = run.first(); at < run.end(); ) {
      long guarded = guarded(at, run.end() - at);
      long end = guarded < 0 ? run.end() : guarded;
      if (end > at) {
        parts.metadata().remove(at, end - at);
        add(free, new Run(at, end, run.punch()));
      }
      at = end + 1;
    }
  }

  private void free(Run run) {
    if (run.first() <= watched && watched < run.end()) {
      watched = -1;
    }
    long length = run.length() << geometry.clusterBits();
    parts.cache().drop(geometry.hostOffset(run.first()), length);
    freedBytes += length;
    punchedBytes += run.punch() ? punch(run) : 0;
  }

  /// Returns the bytes that went back to the store. One that cannot take them keeps them: the
  /// clusters are free all the same.
  private long punch(Run run) {
    long length = run.length() << geometry.clusterBits();
    try {
      return parts.storage().punch(geometry.hostOffset(run.first()), length) ? length : 0;
    } catch (IOException _) {
      return 0;
    }
  }

  /// Remembers whether this cluster is freed from now on; one at a time.
  public void watch(long cluster) {
    watched = cluster;
  }

  /// True if the cluster was watched last, and has not been freed since.
  public boolean stillHeld(long cluster) {
    return watched == cluster;
  }

  /// Bytes of clusters freed since the layer was opened.
  public long freedBytes() {
    return freedBytes;
  }

  /// Bytes of them that went back to the store.
  public long punchedBytes() {
    return punchedBytes;
  }
}
