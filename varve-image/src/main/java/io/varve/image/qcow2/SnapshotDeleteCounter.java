// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.qcow2.alloc.Refcounts;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.format.L2Entry;
import io.varve.image.qcow2.format.SnapshotEntry;
import io.varve.image.qcow2.format.SnapshotTable;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.qcow2.snapshot.SnapshotL1;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Counts the bytes that deleting a set of internal snapshots frees. A cluster is freed if the set
/// holds all of its references. Runs under the layer's shared lock.
final class SnapshotDeleteCounter {

  private static final int PAGE = 1024;

  private final Storage storage;
  private final Geometry geometry;
  private final Refcounts refcounts;

  /// References from the set to each host cluster, in pages.
  private final Map<Long, int[]> references = new HashMap<>();

  private long freedClusters;

  private SnapshotDeleteCounter(Storage storage, Geometry geometry, Refcounts refcounts) {
    this.storage = storage;
    this.geometry = geometry;
    this.refcounts = refcounts;
  }

  /// @param all the layer's snapshot table
  static long of(Qcow2Layer layer, List<SnapshotEntry> all, List<SnapshotEntry> deleted)
      throws IOException {
    Header header = HeaderFile.read(layer.storage()).header();
    Geometry geometry = header.geometry();
    SnapshotDeleteCounter counter =
        new SnapshotDeleteCounter(
            layer.storage(), geometry, SnapshotUsageCounter.refcounts(layer, header));
    long tables = 0;
    for (SnapshotEntry entry : deleted) {
      EntryTable l1 = SnapshotL1.load(layer.storage(), geometry, entry);
      tables += UsageCounter.roundUp(geometry, l1.byteLength());
      for (int i = 0; i < l1.size(); i++) {
        counter.releaseTable(L1Entry.offset(l1.get(i)));
      }
    }
    List<SnapshotEntry> rest = new ArrayList<>(all);
    rest.removeAll(deleted);
    return counter.freedClusters * geometry.clusterSize()
        + tables
        + tableBytes(header, all)
        - tableBytes(header, rest);
  }

  private static long tableBytes(Header header, List<SnapshotEntry> entries) throws IOException {
    return entries.isEmpty()
        ? 0
        : UsageCounter.roundUp(
            header.geometry(), SnapshotTable.encode(entries, header.size()).length);
  }

  private void releaseTable(long table) throws IOException {
    if (table == 0) {
      return;
    }
    release(table, 1);
    ByteBuffer entries = ByteBuffer.allocate(geometry.clusterSize());
    storage.read(table, entries);
    for (int at = 0; at < entries.capacity(); at += geometry.l2EntrySize()) {
      long entry = entries.getLong(at);
      if (L2Entry.compressed(entry)) {
        release(
            L2Entry.compressedOffset(entry, geometry.clusterBits()),
            L2Entry.compressedLength(entry, geometry.clusterBits()));
      } else if (L2Entry.offset(entry) != 0) {
        release(L2Entry.offset(entry), 1);
      }
    }
  }

  private void release(long offset, int length) throws IOException {
    long last = geometry.hostCluster(offset + length - 1);
    for (long cluster = geometry.hostCluster(offset); cluster <= last; cluster++) {
      int[] page = references.computeIfAbsent(cluster / PAGE, _ -> new int[PAGE]);
      if (++page[(int) (cluster % PAGE)] == refcounts.get(cluster)) {
        freedClusters++;
      }
    }
  }
}
