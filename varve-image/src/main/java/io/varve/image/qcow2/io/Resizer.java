// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.image.Below;
import io.varve.image.ImageException;
import io.varve.image.Preallocation;
import io.varve.image.UnsupportedImageException;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.alloc.ClusterRun;
import io.varve.image.qcow2.alloc.Loss;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.format.Limits;
import io.varve.image.qcow2.metadata.EntryTable;
import java.io.IOException;

/// Changes the size of the disk that an image describes. Under the layer's exclusive lock.
///
/// To grow, the L1 table is first moved if it is too small: the new one is durable before a single
/// header write refers to it. The added range is then durably zeroed, which masks the backing file
/// and stale data, and the new size is written last. To shrink, the size is written first, and the
/// clusters beyond it are freed afterwards. A crash therefore leaves the old or the new size, at
/// worst with unused clusters beyond the end.
public class Resizer {
  private final ImageParts parts;
  private final ActiveTree active;
  private final Geometry geometry;

  public Resizer(ImageParts parts, ActiveTree active) {
    this.parts = parts;
    this.active = active;
    this.geometry = parts.geometry();
  }

  /// Refuses a size that the format cannot represent, before any change.
  public void requirePossible(long newSize) throws UnsupportedImageException {
    String name = parts.storage().name();
    if (newSize < 0 || newSize % 512 != 0) {
      throw new UnsupportedImageException(
          name + ": a disk size must be a multiple of 512 bytes, found " + newSize);
    }
    if (geometry.l1EntriesFor(newSize) * Long.BYTES > Limits.MAX_L1_BYTES) {
      throw new UnsupportedImageException(
          "%s: a disk of %d bytes needs an L1 table over 32 MiB at clusters of %d bytes; use larger"
                  .formatted(name, newSize, geometry.clusterSize())
              + " clusters");
    }
    if (parts.version() < 3 && parts.header().now().snapshotCount() > 0) {
      throw new UnsupportedImageException(
          name
              + ": a version 2 image with internal snapshots cannot be resized; delete the"
              + " snapshots or convert it to version 3");
    }
  }

  /// Makes sure that the L1 table can map a disk of that size; the size stays.
  public void growTable(long newSize) throws IOException {
    EntryTable l1 = active.map().l1();
    int needed = (int) geometry.l1EntriesFor(newSize);
    if (needed <= l1.size()) {
      return;
    }
    parts.flushOrder().commit();
    long clusters = geometry.clustersFor((long) needed * Long.BYTES);
    ClusterRun run = allocateTable(clusters);
    long offset = geometry.hostOffset(run.first());
    long[] entries = l1.copyOfEntries(needed);
    try {
      storeTable(offset, entries);
      parts.header().writeSizeAndL1(parts.header().now().size(), needed, offset);
    } catch (IOException e) {
      if (!parts.flushOrder().brokenOff()) {
        parts.takeBack(run);
      }
      throw e;
    }
    parts.flushOrder().barrier();

    parts.metadata().add(run.first(), run.count());
    if (l1.size() > 0) {
      long oldClusters = geometry.clustersFor(l1.byteLength());
      parts.dropped().drop(geometry.hostCluster(l1.offset()), oldClusters);
    }
    active.switchTo(new EntryTable(offset, entries));
    tableHasMoved();
  }

  /// Allocates the clusters of an L1 table.
  protected ClusterRun allocateTable(long clusters) throws IOException {
    return parts.allocator().allocate(clusters);
  }

  /// Makes a new L1 table and its refcounts durable.
  protected void storeTable(long offset, long[] entries) throws IOException {
    EntryTable.store(parts.storage(), offset, entries);
    parts.flushOrder().commitCounts();
  }

  /// Frees the old L1 table.
  protected void tableHasMoved() throws IOException {
    parts.flushOrder().commit();
  }

  /// Grows or shrinks the disk; its L1 table is large enough already.
  ///
  /// @param ahead the preallocation of the added range
  public void change(long oldSize, long newSize, Below below, Preallocation ahead)
      throws IOException {
    if (newSize > oldSize) {
      grow(oldSize, newSize, below, ahead);
    } else {
      shrink(oldSize, newSize);
    }
  }

  /// The new area reads as zero.
  private void grow(long oldSize, long newSize, Below below, Preallocation ahead)
      throws IOException {
    boolean hidesBase = below.reachesBehind(oldSize);
    boolean toNewClusters = geometry.clustersFor(oldSize) < geometry.clustersFor(newSize);
    if (hidesBase && toNewClusters && parts.version() < 3 && parts.rules().qemuLayout()) {
      throw ImageException.inWords(
          "Failed to zero out new clusters: Operation not supported",
          new UnsupportedImageException(
              parts.storage().name()
                  + ": a version 2 image cannot hide the rest of its longer base from what it grows"
                  + " by; convert it to version 3"));
    }
    Preallocation mode =
        parts.data().raw() && ahead == Preallocation.OFF ? Preallocation.METADATA : ahead;
    Preallocator preallocator = new Preallocator(parts, active, mode);
    if (preallocator.goesBehindAll()) {
      preallocator.allocateGrowth(oldSize, newSize, hidesBase, below);
    } else if (hidesBase && (parts.version() >= 3 || parts.rules().qemuLayout())) {
      // As in QEMU, mask the backing file even if it is zero here, because a rebase may replace it.
      active.zeros().zero(oldSize, newSize, newSize, ZeroMode.UNMAP, below);
    } else {
      hideLeftovers(oldSize, newSize, below);
    }
    if (!preallocator.goesBehindAll()) {
      preallocator.allocateGrowth(oldSize, newSize, hidesBase, below);
    }
    parts.data().resizeDataFile(newSize);
    parts.flushOrder().commit();
    writeSize(newSize);
  }

  /// Zeroes any stale data beyond the old end.
  protected void hideLeftovers(long oldSize, long newSize, Below below) throws IOException {
    active.zeros().zeroWhereNeeded(oldSize, newSize, newSize, below);
  }

  private void writeSize(long newSize) throws IOException {
    Header header = parts.header().now();
    parts.header().writeSizeAndL1(newSize, header.l1Size(), header.l1Offset());
    parts.flushOrder().barrier();
  }

  /// Shrinks the disk, and frees the clusters beyond the new end.
  private void shrink(long oldSize, long newSize) throws IOException {
    parts.flushOrder().commit();
    writeSize(newSize);
    long cluster = geometry.clusterSize();
    active.zeros().drop((newSize + cluster - 1) & -cluster, (oldSize + cluster - 1) & -cluster);
    EntryTable l1 = active.map().l1();
    int first = (int) geometry.l1EntriesFor(newSize);
    int end = (int) Math.min(l1.size(), geometry.l1EntriesFor(oldSize));
    if (first < l1.size()) {
      dropTables(l1, first, end);
    }
    parts.refcounts().requireBlocksAligned();
    parts.flushOrder().commit();
    parts.flushOrder().commitCounts();
    parts.data().resizeDataFile(newSize);
    parts.fresh().giveBack();
    parts.allocator().blocks().dropEmpty(parts.dropped());
    parts.cutTail();
  }

  /// Frees the L2 tables beyond the new end.
  protected void dropTables(EntryTable l1, int first, int end) {
    for (int i = first; i < end; i++) {
      long table = L1Entry.offset(l1.get(i));
      if (table != 0) {
        l1.set(i, 0);
        parts.dropped().drop(geometry.hostCluster(table), 1, Loss.DELETED);
      }
    }
  }
}
