// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.image.qcow2.alloc.Loss;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.format.L2Entry;
import io.varve.image.qcow2.format.SubclusterBitmap;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.qcow2.metadata.ImageDamage;
import io.varve.image.qcow2.metadata.WriteStage;
import io.varve.image.qcow2.redo.RedoRecord;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Changes entries of the active L2 tables; creates a table if there is none, and a private copy of
/// one that an internal snapshot shares. Under the layer's exclusive lock.
public class L2Tables {
  private final ImageParts parts;
  private final Geometry geometry;
  private final ClusterMap map;

  /// 0 with subclusters, whose bitmap replaces the zero flag.
  private final long zeroFlag;

  public L2Tables(ImageParts parts, ClusterMap map) {
    this.parts = parts;
    this.geometry = parts.geometry();
    this.map = map;
    this.zeroFlag = geometry.extendedL2() ? 0 : L2Entry.ZERO;
  }

  /// Makes sure that the L2 table for this guest offset exists and belongs to the active tree
  /// alone.
  public void ensureWritable(long guestOffset) throws IOException {
    EntryTable l1 = map.l1();
    int index = (int) geometry.l1Index(guestOffset);
    long table = map.l2Table(guestOffset);
    if (table != 0 && L1Entry.copied(l1.get(index))) {
      return;
    }
    make(index, table, parts.allocator().allocate(1, "L2 table").first());
  }

  /// Creates an L2 table, and links it into the L1 table.
  ///
  /// @param old host offset of the table that it replaces, or 0
  /// @param cluster where it goes
  protected void make(int index, long old, long cluster) throws IOException {
    EntryTable l1 = map.l1();
    if (parts.lazy()) {
      // As in QEMU, a table's refcount is never lazy.
      parts.flushOrder().commitCounts();
    }
    long fresh = geometry.hostOffset(cluster);
    parts.cache().drop(fresh, geometry.clusterSize());
    try {
      if (old != 0) {
        parts.storage().write(fresh, copyOf(old));
      } else {
        // Write it in full, as QEMU does: it will soon be read again, and other programs read all
        // of it.
        Zeros.write(parts.storage(), fresh, geometry.clusterSize());
        parts.cache().add(fresh, new byte[geometry.clusterSize()], false);
      }
      // A new layer's L1 table is a hole. Running out of space for this entry would fail the next
      // flush, and with it all writes since the previous one.
      parts.storage().reserve(l1.positionOf(index), Long.BYTES);
    } catch (IOException e) {
      parts.allocator().unallocate(cluster, 1);
      throw e;
    }
    parts.metadata().add(cluster);
    parts.flushOrder().addUnreferencedTable(fresh);
    l1.set(index, L1Entry.of(fresh, true));
    if (old != 0) {
      parts.dropped().drop(geometry.hostCluster(old), 1);
    }
    parts.flushOrder().redo().append(RedoRecord.table(index, fresh));
  }

  /// Copies a table. The clusters of a shared table are shared too, so COPIED is cleared. If the
  /// table's refcount is 1 despite its L1 entry, the entries are kept as they are.
  protected final ByteBuffer copyOf(long table) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(geometry.clusterSize());
    read(table, bytes);
    bytes.flip();
    if (parts.refcounts().get(geometry.hostCluster(table)) == 1) {
      return bytes;
    }
    for (int at = 0; at < bytes.limit(); at += geometry.l2EntrySize()) {
      bytes.putLong(at, bytes.getLong(at) & ~L2Entry.COPIED);
    }
    return bytes;
  }

  protected void read(long table, ByteBuffer dst) throws IOException {
    parts.storage().read(table, dst);
  }

  /// Points the cluster at `host`, owned by the active tree alone. The table must be writable. The
  /// data becomes durable before the reference.
  void setData(long guestOffset, long host, int allocated, int zero) throws IOException {
    parts.flushOrder().keepOrder();
    // Preallocation refers to clusters before the file contains them.
    parts.flushOrder().redo().skip();
    setNewData(guestOffset, host, allocated, zero);
  }

  /// Like [#setData], for a cluster that contains only zeros and the current guest write. The
  /// reference may become durable first, in which case the cluster reads as zeros after a crash.
  void setNewData(long guestOffset, long host, int allocated, int zero) throws IOException {
    long flags = L2Entry.COPIED | (zero == 0 ? 0 : zeroFlag);
    set(guestOffset, host | flags, SubclusterBitmap.of(allocated, zero));
  }

  /// Like [#setNewData], for up to `count` contiguous clusters in one table. Returns the number
  /// set. Not for extended entries.
  long setNewData(long guestOffset, long count, long host) throws IOException {
    long table = map.l2Table(guestOffset);
    long position = table + (long) geometry.l2Index(guestOffset) * Long.BYTES;
    WriteStage stage = parts.flushOrder().stageOf(table);
    long entry = host | L2Entry.COPIED;
    int done = parts.cache().setWords(position, count, entry, geometry.clusterSize(), stage);
    log(guestOffset, entry, 0, done);
    return done;
  }

  /// Deallocates a cluster, leaving it unallocated or marked as zero.
  void giveUp(long guestOffset, boolean zero, Loss why) throws IOException {
    ensureWritable(guestOffset);
    ClusterState old = map.state(guestOffset);
    set(guestOffset, zero ? zeroFlag : 0, SubclusterBitmap.of(0, zero ? -1 : 0));
    dropHost(old, why);
    if (parts.data().external() && old.hasHost()) {
      parts.discardKept(old.host());
    }
  }

  /// Marks these subclusters, or a whole standard cluster, as zero, and keeps the host cluster.
  /// Returns the previous state.
  ClusterState setZero(long guestOffset, int bits) throws IOException {
    ensureWritable(guestOffset);
    ClusterState old = map.state(guestOffset);
    parts.fresh().contentKept();
    long bitmap = SubclusterBitmap.of(old.allocated() & ~bits, old.zero() | bits);
    set(guestOffset, old.entry() | zeroFlag, bitmap);
    return old;
  }

  /// Points the cluster at compressed bytes. The table must be writable.
  void setCompressed(long guestOffset, long host, int length) throws IOException {
    parts.flushOrder().keepOrder();
    // Compressed clusters share host clusters, whose counts a replay could not derive.
    parts.flushOrder().redo().skip();
    set(guestOffset, L2Entry.ofCompressed(host, length, geometry.clusterBits()), 0);
  }

  void set(long guestOffset, long entry, long bitmap) throws IOException {
    long table = map.l2Table(guestOffset);
    long position = table + (long) geometry.l2Index(guestOffset) * geometry.l2EntrySize();
    WriteStage stage = parts.flushOrder().stageOf(table);
    parts.cache().setWord(position, entry, stage);
    if (geometry.extendedL2()) {
      parts.cache().setWord(position + Long.BYTES, bitmap, stage);
    }
    log(guestOffset, entry, geometry.extendedL2() ? bitmap : 0, 1);
  }

  private void log(long guestOffset, long entry, long bitmap, int count) throws IOException {
    long cluster = guestOffset >>> geometry.clusterBits();
    parts.flushOrder().redo().append(new RedoRecord(cluster, entry, bitmap, count));
  }

  /// Drops one reference to each host cluster of this state.
  void dropHost(ClusterState state, Loss why) {
    if (state.compressed()) {
      long from = L2Entry.compressedOffset(state.entry(), geometry.clusterBits());
      long last = from + L2Entry.compressedLength(state.entry(), geometry.clusterBits()) - 1;
      long first = geometry.hostCluster(from);
      parts.dropped().dropData(first, geometry.hostCluster(last) - first + 1, why);
    } else if (state.hasHost() && !geometry.isClusterAligned(state.host())) {
      parts.damage().minor("Cannot free unaligned cluster " + ImageDamage.hex(state.host()));
    } else if (state.hasHost() && !parts.data().external()) {
      parts.dropped().dropData(geometry.hostCluster(state.host()), 1, why);
    }
  }
}
