// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.image.qcow2.alloc.ClusterAllocator;
import io.varve.image.qcow2.alloc.ClusterRun;
import io.varve.image.qcow2.alloc.DroppedClusters;
import io.varve.image.qcow2.alloc.FreshClusters;
import io.varve.image.qcow2.alloc.Refcounts;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.metadata.ClusterSet;
import io.varve.image.qcow2.metadata.FlushOrder;
import io.varve.image.qcow2.metadata.HeaderFields;
import io.varve.image.qcow2.metadata.ImageDamage;
import io.varve.image.qcow2.metadata.MetadataCache;
import io.varve.image.qcow2.metadata.OverlapCheck;
import io.varve.image.storage.Storage;
import java.io.IOException;

/// The parts of one image that is open for writing. They are made together and live as long as it
/// does; every change through them needs the layer's exclusive lock.
///
/// @param data where guest data lies
/// @param metadata host clusters that hold the image's own structures
/// @param lazy counts may reach the disk after their references, as in QEMU. The image is marked as
///   dirty first, so that after a crash the next writer counts anew
/// @param protocol the maker of those parts that arrange writes
public record ImageParts(
    Storage storage,
    DataArea data,
    Geometry geometry,
    int version,
    MetadataCache cache,
    FlushOrder flushOrder,
    HeaderFields header,
    Refcounts refcounts,
    ClusterAllocator allocator,
    FreshClusters fresh,
    DroppedClusters dropped,
    ClusterSet metadata,
    WriteRules rules,
    boolean lazy,
    OverlapCheck overlaps,
    ImageDamage damage,
    WriteProtocol protocol) {
  private static final int MAX_DIRTY_BLOCKS = 2048;
  private static final int MAX_DROPPED = 1 << 16;

  /// So many times as much may wait while an epoch is on its way to the disk.
  private static final int SPARE = 4;

  /// Allocates 1 to `most` neighbouring clusters for guest data that begins at this cluster-aligned
  /// guest offset. In an external data file every guest cluster has its place. Where the clusters
  /// were not counted durably before, the epoch is told to keep to its order.
  ///
  /// @param before host offset of the guest cluster before, if that was written for the same
  ///   request: as QEMU does it, what is free behind it is taken first; else negative
  ClusterRun allocateData(long guestOffset, long most, long before) throws IOException {
    if (lazy) {
      header.markDirty();
    }
    if (data.external()) {
      flushOrder.keepOrder();
      return new ClusterRun(geometry.hostCluster(guestOffset), most, false);
    }
    ClusterRun run = data.blankIsZero() ? fresh.take(most) : null;
    if (run != null) {
      return run;
    }
    flushOrder.keepOrder();
    if (rules.qemuLayout() && before >= 0) {
      run = allocator.allocateAt(geometry.hostCluster(before) + 1, most);
    }
    run = run != null ? run : allocator.allocateUpTo(most);
    fresh.countBehind(run);
    return data.blankIsZero() ? run : new ClusterRun(run.first(), run.count(), false);
  }

  /// Takes back what [#allocateData] gave: nothing refers to it.
  void unallocateData(ClusterRun run) throws IOException {
    if (!data.external()) {
      takeBack(run);
    }
  }

  /// Takes back clusters that nothing refers to, in memory or on disk.
  void takeBack(ClusterRun run) throws IOException {
    dropped.takeBack(run.first(), run.count());
    if (!rules.qemuLayout()) {
      giveSpaceBack(geometry.hostOffset(run.first()), run.count() << geometry.clusterBits());
    }
  }

  /// Gives the content of a data cluster back to the store, which its owner keeps as a place for
  /// zeros. Nothing that was written there is needed any more, so that a store which fails to take
  /// it back does no harm.
  void discardKept(long host) throws IOException {
    if (data.external()) {
      data.discardInDataFile(host, geometry.clusterSize(), rules.punch());
      keepRawAlike();
    } else {
      giveSpaceBack(host, geometry.clusterSize());
    }
  }

  /// After zeros were made in an external data file that is a raw image by itself: they are durable
  /// before the index says zero. A crash would leave the old data in the file alone otherwise,
  /// hidden from the guest for good.
  void keepRawAlike() {
    if (data.raw()) {
      flushOrder.keepOrder();
    }
  }

  private void giveSpaceBack(long host, long length) {
    if (rules.punch() && storage.capabilities().punch()) {
      try {
        storage.punch(host, length);
      } catch (IOException _) {
        // The space stays spent.
      }
    }
  }

  /// Cuts off what lies behind the last cluster that anybody refers to. No lower count than the
  /// durable ones may be waiting: the caller has committed.
  public void cutTail() throws IOException {
    if (storage.capabilities().fixedSize()) {
      return;
    }
    fresh.giveBack();
    long end = geometry.clustersFor(storage.size());
    long used = refcounts.endOfUsed(end);
    if (used < end) {
      storage.truncate(geometry.hostOffset(used));
      allocator.endMoved(used);
    }
  }

  /// Before a change that may allocate: makes clusters free that wait for the loss of their last
  /// reference to be durable, where that was asked for. Where that fails they wait on, and the next
  /// flush tells why.
  public void prepare() {
    if (rules.qemuLayout() && dropped.due()) {
      try {
        flushOrder.commit();
      } catch (IOException _) {
        // Nothing is lost: what was asked for takes other clusters.
      }
    }
  }

  /// Writes what waits, before the image is closed. No change is taken after it.
  public void finish() throws IOException {
    try {
      fresh.giveBack();
    } finally {
      flushOrder.finish();
    }
    if (!damage.dead()) {
      header.markClean();
    }
  }

  /// True if so much waits that the next flush should not be left to the guest: the caller flushes
  /// once it has let go of the layer's lock. Needs no lock itself, because it need not be exact.
  public boolean full() {
    return takesEpochsBeside() && waits(1);
  }

  /// Ends the epoch at once if it has grown very large. Long changes call it between clusters, when
  /// everything in memory is consistent.
  public void bound() throws IOException {
    if (waits(takesEpochsBeside() ? SPARE : 1)) {
      flushOrder.settle();
    }
  }

  /// False where it matters which changes an epoch has: in QEMU's layout, clusters that it freed
  /// are the next to be taken.
  public boolean takesEpochsBeside() {
    return !rules.qemuLayout() && !lazy && !flushOrder.needsLock();
  }

  private boolean waits(int times) {
    return cache.dirtyBlocks() > times * MAX_DIRTY_BLOCKS
        || dropped.waiting() > (long) times * MAX_DROPPED;
  }
}
