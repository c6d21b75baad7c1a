// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.Preallocation;
import io.varve.image.qcow2.alloc.ClusterRun;
import io.varve.image.qcow2.alloc.Loss;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.format.L2Entry;
import io.varve.image.qcow2.format.SubclusterBitmap;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// Preallocates host clusters. Each new L2 table is written once, in full, bypassing the cache, and
/// refcounts are written in batches. Memory and time therefore depend on the size of the index
/// rather than of the data.
///
/// With subclusters, a host cluster is assigned but all 32 subclusters stay unallocated, as in
/// QEMU. Under the layer's exclusive lock.
public final class Preallocator {
  private final ImageParts parts;
  private final Geometry geometry;
  private final ActiveTree active;
  private final Preallocation mode;

  /// Marks subclusters as allocated too, so that they read as zeros and mask the backing file.
  private boolean written;

  /// The unused rest of the single run for all data, in modes that reserve space.
  private @Nullable ClusterRun reserved;

  public Preallocator(ImageParts parts, ActiveTree active, Preallocation mode) {
    this.parts = parts;
    this.geometry = parts.geometry();
    this.active = active;
    this.mode = mode;
  }

  /// Allocates every unallocated cluster that overlaps `[from, to)`. The L1 table must already
  /// cover the range.
  public void allocate(long from, long to) throws IOException {
    if (mode == Preallocation.OFF || from >= to) {
      return;
    }
    Storage dataFile = parts.data().dataFile();
    if (dataFile != null) {
      reserve(dataFile, from, to - from);
    }
    boolean firstIsNew = isUnallocated(from);
    boolean lastIsNew = isUnallocated(to - 1);
    long position = geometry.clusterStart(from);
    while (position < to) {
      long tableEnd = position - position % geometry.bytesPerL2Table() + geometry.bytesPerL2Table();
      long end = Math.min(to, tableEnd);
      int clusters = (int) geometry.clustersFor(end - position);
      if (active.map().l2Table(position) == 0) {
        newTable(position, clusters, geometry.clustersFor(to - position));
      } else {
        fillTable(position, clusters);
      }
      position = end;
      parts.bound();
    }
    if (mode == Preallocation.METADATA) {
      fillEdges(from, to, firstIsNew, lastIsNew);
    }
    if (mode != Preallocation.METADATA || !parts.rules().qemuLayout()) {
      cover(parts.storage(), parts.allocator().writtenEnd());
    }
  }

  /// Like [#allocate], for the range added by a resize. If the disk ended inside a cluster, that
  /// cluster's content is preserved.
  ///
  /// QEMU preallocates one contiguous run after all used clusters, including that cluster, and puts
  /// the L2 tables in any free space.
  ///
  /// @param hidesBase the backing file extends beyond the old size, and must be masked
  public void allocateGrowth(long from, long to, boolean hidesBase, Below below)
      throws IOException {
    long first = geometry.clusterStart(from);
    boolean behindAll = goesBehindAll();
    if (behindAll) {
      written = hidesBase;
      long count = geometry.clustersFor(to - first);
      long tables = Math.ceilDiv(count, geometry.l2Entries()) + 1;
      ClusterRun run = parts.allocator().allocateBehindAll(count, tables);
      reserve(run);
      reserved = run;
    }
    if (mode != Preallocation.OFF && first < from) {
      placeLast(first, (int) (from - first), behindAll, below);
    }
    allocate(from, to);
  }

  /// True if [#allocateGrowth] itself masks the backing file in the whole new range.
  public boolean goesBehindAll() {
    return mode.reservesSpace() && parts.rules().qemuLayout() && !parts.data().external();
  }

  /// Copies the formerly last, partial cluster to a new host cluster.
  private void placeLast(long at, int length, boolean always, Below below) throws IOException {
    active.tables().ensureWritable(at);
    ClusterState old = active.map().state(at);
    boolean subclusters = geometry.extendedL2() && !written;
    boolean shown =
        always || (old.equals(ClusterState.NONE) && !below.readsAsZero(GuestOffset.of(at), length));
    if (!shown || (subclusters && (!always || !old.hasHost()))) {
      return;
    }
    ByteBuffer bytes = ByteBuffer.allocate(length);
    if (subclusters) {
      parts.data().read(old.host(), at, bytes);
    } else {
      active.reader().readOld(old, at, bytes, below);
    }
    long host = geometry.hostOffset(take(at, 1, 1).first());
    parts.data().write(host, at, bytes.clear());
    int allocated = subclusters ? old.allocated() : placed(old);
    active.tables().setData(at, host, allocated, subclusters ? old.zero() : 0);
    active.tables().dropHost(old, Loss.REPLACED);
  }

  /// The allocation bits of a preallocated cluster. Subclusters get none unless they must mask the
  /// backing file.
  private int placed(ClusterState old) {
    return written ? -1 : geometry.extendedL2() ? 0 : Math.max(1, old.allocated());
  }

  /// QEMU treats preallocation like a write: it fills the partial clusters or subclusters at both
  /// edges, and the file ends with the last of them.
  private void fillEdges(long from, long to, boolean firstIsNew, boolean lastIsNew)
      throws IOException {
    long unit = geometry.subclusterSize();
    if (firstIsNew) {
      fillEdge(from & -unit, from, from);
    }
    if (!lastIsNew) {
      return;
    }
    long end = (to + unit - 1) & -unit;
    fillEdge(to, end, to - 1);
    Storage file = parts.data().external() ? parts.data().dataFile() : parts.storage();
    long last = active.map().state(to - 1).host() + end - geometry.clusterStart(to - 1);
    if (file != null) {
      cover(file, last);
    }
  }

  private void fillEdge(long from, long to, long inside) throws IOException {
    if (from < to) {
      long host = active.map().state(inside).host() + geometry.inCluster(from);
      parts.data().write(host, from, ByteBuffer.allocate((int) (to - from)));
    }
  }

  /// Reserves space for a run. On failure, frees the clusters and restores the file's length.
  private void reserve(ClusterRun run) throws IOException {
    Storage storage = parts.storage();
    long end = storage.size();
    try {
      clean(run);
      reserve(storage, geometry.hostOffset(run.first()), run.count() << geometry.clusterBits());
    } catch (IOException e) {
      parts.takeBack(run);
      if (!storage.capabilities().fixedSize() && storage.size() > end) {
        storage.truncate(end);
        parts.allocator().endMoved(geometry.clustersFor(end));
      }
      throw e;
    }
  }

  private void reserve(Storage storage, long position, long length) throws IOException {
    switch (mode) {
      case FULL -> Zeros.write(storage, position, length);
      case FALLOC -> storage.reserve(position, length);
      case METADATA -> cover(storage, position + length);
      case OFF -> {}
    }
  }

  /// A file that ends before its last cluster would look truncated.
  private static void cover(Storage storage, long end) throws IOException {
    if (!storage.capabilities().fixedSize() && storage.size() < end) {
      storage.truncate(end);
    }
  }

  private void newTable(long position, int clusters, long clustersToCome) throws IOException {
    ClusterRun run = parts.allocator().allocate(1);
    long offset = geometry.hostOffset(run.first());
    EntryTable l1 = active.map().l1();
    parts.cache().drop(offset, geometry.clusterSize());
    ByteBuffer table = ByteBuffer.allocate(geometry.clusterSize());
    int at = geometry.l2Index(position) * geometry.l2EntrySize();
    try {
      for (int done = 0; done < clusters; ) {
        long guest = position + ((long) done << geometry.clusterBits());
        ClusterRun data = take(guest, clusters - done, clustersToCome - done);
        for (int i = 0; i < data.count(); i++, at += geometry.l2EntrySize()) {
          table.putLong(at, geometry.hostOffset(data.first() + i) | L2Entry.COPIED);
          if (geometry.extendedL2() && written) {
            table.putLong(at + Long.BYTES, SubclusterBitmap.of(-1, 0));
          }
        }
        done += (int) data.count();
      }
      parts.storage().write(offset, table);
    } catch (IOException e) {
      // The data clusters allocated so far are leaked, until a check repairs them.
      parts.allocator().unallocate(run.first(), 1);
      throw e;
    }
    parts.metadata().add(run.first());
    l1.set((int) geometry.l1Index(position), L1Entry.of(offset, true));
  }

  /// Fills the gaps of a table that exists.
  private void fillTable(long position, int clusters) throws IOException {
    L2Tables tables = active.tables();
    tables.ensureWritable(position);
    for (int done = 0; done < clusters; ) {
      long guest = position + ((long) done << geometry.clusterBits());
      int gap = 0;
      while (done + gap < clusters
          && isUnallocated(guest + ((long) gap << geometry.clusterBits()))) {
        gap++;
      }
      if (gap == 0) {
        done++;
        continue;
      }
      ClusterRun data = take(guest, gap, gap);
      for (int i = 0; i < data.count(); i++) {
        long step = (long) i << geometry.clusterBits();
        ClusterState old = active.map().state(guest + step);
        long host = geometry.hostOffset(data.first()) + step;
        tables.setData(guest + step, host, placed(old), written ? 0 : old.zero());
      }
      done += (int) data.count();
    }
  }

  private boolean isUnallocated(long guest) throws IOException {
    return !active.map().state(guest).hasPlace();
  }

  /// Up to `most` contiguous clusters for the data at `guest`.
  ///
  /// @param toCome the total still needed, which is allocated as one run if space is reserved
  private ClusterRun take(long guest, long most, long toCome) throws IOException {
    if (parts.data().external()) {
      return parts.allocateData(guest, most, ClusterState.NO_HOST);
    }
    if (!mode.reservesSpace()) {
      ClusterRun run = parts.allocator().allocate(most);
      clean(run);
      return run;
    }
    ClusterRun from = reserved;
    if (from == null || from.count() == 0) {
      from = parts.allocator().allocate(toCome);
      reserve(from);
    }
    long count = Math.min(most, from.count());
    reserved = new ClusterRun(from.first() + count, from.count() - count, from.blank());
    return new ClusterRun(from.first(), count, from.blank());
  }

  /// Zeroes reused clusters, so that stale data is not exposed.
  private void clean(ClusterRun run) throws IOException {
    if (!run.blank() && parts.data().blankIsZero()) {
      parts.storage().zero(geometry.hostOffset(run.first()), run.count() << geometry.clusterBits());
    }
  }
}
