// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.check;

import io.varve.image.qcow2.OverlapRules;
import io.varve.image.qcow2.alloc.ClusterAllocator;
import io.varve.image.qcow2.alloc.CountParts;
import io.varve.image.qcow2.alloc.DroppedClusters;
import io.varve.image.qcow2.alloc.Loss;
import io.varve.image.qcow2.alloc.Refcounts;
import io.varve.image.qcow2.check.Finding.Kind;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.SnapshotTable;
import io.varve.image.qcow2.io.WriteProtocol;
import io.varve.image.qcow2.metadata.ClusterSet;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.qcow2.metadata.FlushOrder;
import io.varve.image.qcow2.metadata.HeaderFields;
import io.varve.image.qcow2.metadata.ImageDamage;
import io.varve.image.qcow2.metadata.MetadataCache;
import io.varve.image.qcow2.metadata.OverlapCheck;
import io.varve.image.qcow2.steps.ProtocolChoice;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.EnumSet;

/// Replaces an image's snapshot table.
///
/// ```
/// the new table | its counts | header names it | counts of the old one -1
/// ```
///
/// (`|` is a barrier.) The image must have sound refcounts, and no other writer. A crash leaves the
/// old table or the new one, and leaks at worst.
final class SnapshotTableWriter {
  private static final int CACHE_BYTES = 1 << 20;

  private final CheckedImage image;
  private final Geometry geometry;
  private final FlushOrder order;
  private final HeaderFields fields;
  private final ClusterAllocator allocator;
  private final DroppedClusters dropped;

  SnapshotTableWriter(CheckedImage image, Tally tally) throws IOException {
    this.image = image;
    this.geometry = image.geometry();
    Storage storage = image.storage();
    Header header = image.header();
    ImageDamage damage = new ImageDamage(storage.name(), line -> tally.say(Kind.ERROR, line));
    WriteProtocol protocol = ProtocolChoice.of(storage);
    MetadataCache cache = protocol.cache(header.clusterSize(), CACHE_BYTES);
    long tableBytes = (long) header.refcountTableClusters() << header.clusterBits();
    EntryTable table =
        EntryTable.load(storage, header.refcountTableOffset(), (int) (tableBytes / Long.BYTES));
    this.order = protocol.order(cache);
    order.attachRefcountTable(table);
    this.fields = protocol.header(header, _ -> {});
    // The refcounts have been verified, so no free cluster holds metadata.
    ClusterSet none = new ClusterSet();
    OverlapCheck overlaps =
        new OverlapCheck(storage, geometry, none, none, OverlapRules.NONE, damage, fields, order);
    Refcounts refcounts = new Refcounts(storage.name(), geometry, cache, table, damage);
    CountParts parts =
        new CountParts(
            storage, geometry, cache, order, fields, refcounts, none, none, overlaps, damage);
    this.allocator = protocol.allocator(parts);
    this.dropped = protocol.dropped(parts, allocator, EnumSet.allOf(Loss.class));
    order.attachRelease(dropped::seal);
  }

  void replace(SnapshotTable.Loaded table) throws IOException {
    byte[] bytes = SnapshotTable.encode(table.entries(), image.header().size() & -512L);
    long offset = 0;
    if (bytes.length > 0) {
      offset = geometry.hostOffset(allocator.allocate(geometry.clustersFor(bytes.length)).first());
      image.storage().write(offset, ByteBuffer.wrap(bytes));
      // A refcount beyond the end of the file would be a hidden leak until the file grows.
      order.barrier();
    }
    order.commitCounts();

    long oldOffset = fields.now().snapshotsOffset();
    fields.writeSnapshots(table.entries().size(), offset);
    order.barrier();

    dropOld(oldOffset, table.length());
    order.commit();
    order.commit();
  }

  private void dropOld(long offset, long length) {
    // A table that extends beyond the end of the file was never counted.
    if (length > 0 && offset + length - image.fileLength() < image.clusterSize()) {
      dropped.drop(geometry.hostCluster(offset), geometry.clustersFor(length));
    }
  }
}
