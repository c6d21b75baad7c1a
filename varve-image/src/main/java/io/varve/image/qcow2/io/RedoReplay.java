// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.image.UnreplayedWritesException;
import io.varve.image.qcow2.alloc.Loss;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.format.L2Entry;
import io.varve.image.qcow2.metadata.ClusterSet;
import io.varve.image.qcow2.redo.RedoRecord;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/// Applies redo records to the index in memory. No guest data moves. The caller commits the result
/// as one epoch.
///
/// The file may contain any part of the logged changes, from an interrupted epoch or an interrupted
/// replay. So only the newest record of each guest cluster counts, and it is compared with the
/// file:
///
/// 1. Check every record. Nothing changes if one is invalid.
/// 2. Count the host clusters that the records refer to, before anything else is allocated.
/// 3. Create the L2 tables in the clusters that they had, which needs no free space.
/// 4. Set the entries, and drop the clusters that they replace.
public final class RedoReplay {
  /// The entries in one cached block of an L2 table.
  private static final int LONGEST_RUN = 512;

  private final ImageParts parts;
  private final Geometry geometry;
  private final ClusterMap map;
  private final L2Tables tables;
  private final long fileSize;
  private final ClusterSet claimed = new ClusterSet();
  private final List<RedoRecord> newTables = new ArrayList<>();
  private final List<Change> changes = new ArrayList<>();

  private record Change(long guestOffset, long bitmap, ClusterState old, ClusterState next) {
    boolean moves() {
      return old.compressed() || old.host() != next.host();
    }
  }

  public RedoReplay(ImageParts parts, ActiveTree tree) throws IOException {
    this.parts = parts;
    this.geometry = parts.geometry();
    this.map = tree.map();
    this.tables = tree.tables();
    this.fileSize = parts.storage().size();
  }

  /// @param records oldest first
  /// @throws UnreplayedWritesException if they do not fit the image
  public void apply(List<RedoRecord> records) throws IOException {
    plan(records);
    parts.allocator().claim(claimed);
    // The data is in the page cache only, and may include copies of flushed data.
    parts.flushOrder().keepOrder();
    for (RedoRecord table : newTables) {
      int index = (int) table.index();
      tables.make(index, L1Entry.offset(map.l1().get(index)), geometry.hostCluster(table.entry()));
    }
    for (Change change : changes) {
      tables.ensureWritable(change.guestOffset);
      tables.set(change.guestOffset, change.next.entry(), change.bitmap);
      if (change.moves()) {
        tables.dropHost(change.old, change.next.hasHost() ? Loss.REPLACED : Loss.DISCARDED);
      }
    }
  }

  private void plan(List<RedoRecord> records) throws IOException {
    List<RedoRecord> entries = new ArrayList<>();
    long guestClusters = (long) map.l1().size() * geometry.l2Entries();
    for (RedoRecord record : records.reversed()) {
      if (record.isTable()) {
        planTable(record);
        continue;
      }
      require(record.count() > 0 && record.count() <= LONGEST_RUN, record);
      require(record.index() >= 0 && record.index() <= guestClusters - record.count(), record);
      for (int i = 0; i < record.count(); i++) {
        long entry = record.entry() + geometry.hostOffset(i);
        entries.add(new RedoRecord(record.index() + i, entry, record.bitmap(), 1));
      }
      // Each cluster of a run is new, and none is reused while its record exists.
      require(entries.size() <= records.size() + geometry.clustersFor(fileSize), record);
    }
    // The sort is stable: the newest record of a cluster comes first.
    entries.sort(Comparator.comparingLong(RedoRecord::index));
    long previous = -1;
    for (RedoRecord record : entries) {
      if (record.index() != previous) {
        planEntry(record);
      }
      previous = record.index();
    }
    for (Change change : changes) {
      if (change.old.hasHost() && claimed.contains(geometry.hostCluster(change.old.host()))) {
        throw mismatch("host cluster %#x would have two owners".formatted(change.old.host()));
      }
    }
  }

  private void planTable(RedoRecord record) throws IOException {
    require(record.index() >= 0 && record.index() < map.l1().size(), record);
    if (L1Entry.offset(map.l1().get((int) record.index())) != record.entry()) {
      claim(record.entry(), record);
      newTables.add(record);
    }
  }

  private void planEntry(RedoRecord record) throws IOException {
    long guestOffset = record.index() << geometry.clusterBits();
    ClusterState next =
        ClusterState.of(record.entry(), record.bitmap(), geometry.extendedL2(), false);
    require(!L2Entry.compressed(record.entry()), record);
    require((next.allocated() & next.zero()) == 0, record);
    require(next.hasHost() || next.allocated() == 0, record);
    Change change = new Change(guestOffset, record.bitmap(), map.state(guestOffset), next);
    if (change.moves() && next.writableInPlace()) {
      claim(next.host(), record);
    } else if (change.moves() && next.hasHost()) {
      // A cluster that a snapshot shares. An interrupted epoch replaced it, but has not dropped it.
      require(isDataCluster(next.host()) && countOf(next.host()) > 0, record);
    }
    if (!change.old.equals(next)) {
      changes.add(change);
    }
  }

  private void claim(long host, RedoRecord record) throws IOException {
    long cluster = geometry.hostCluster(host);
    require(isDataCluster(host) && !claimed.contains(cluster) && countOf(host) <= 1, record);
    claimed.add(cluster);
  }

  private boolean isDataCluster(long host) {
    return host > 0
        && host < fileSize
        && geometry.isClusterAligned(host)
        && !parts.metadata().contains(geometry.hostCluster(host));
  }

  private long countOf(long host) throws IOException {
    return parts.refcounts().get(geometry.hostCluster(host));
  }

  private static void require(boolean valid, RedoRecord record) throws UnreplayedWritesException {
    if (!valid) {
      throw mismatch("entry %#x for index %d is invalid".formatted(record.entry(), record.index()));
    }
  }

  private static UnreplayedWritesException mismatch(String why) {
    return new UnreplayedWritesException("the log does not match the file: " + why);
  }
}
