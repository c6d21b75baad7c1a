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
import io.varve.image.storage.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Changes entries of the active L2 tables; makes a table where there is none, and a private copy
/// of one that an internal snapshot shares. Under the layer's exclusive lock.
public class L2Tables {
  private final ImageParts parts;
  private final Geometry geometry;
  private final ClusterMap map;

  /// With subclusters a bitmap says it.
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

  /// Makes a table, and refers to it.
  ///
  /// @param old host offset of the table that it takes the place of, or 0
  /// @param cluster where it goes
  protected void make(int index, long old, long cluster) throws IOException {
    EntryTable l1 = map.l1();
    if (parts.lazy()) {
      // As QEMU: no table is without its count, whatever lags behind.
      parts.flushOrder().commitCounts();
    }
    long fresh = geometry.hostOffset(cluster);
    parts.cache().drop(fresh, geometry.clusterSize());
    try {
      if (old != 0) {
        parts.storage().write(fresh, copyOf(old));
      } else {
        // Whole, as QEMU does: it is read again soon, and whole by others.
        Zeros.write(parts.storage(), fresh, geometry.clusterSize());
        parts.cache().add(fresh, new byte[geometry.clusterSize()], false);
      }
      // A new layer's L1 table is a hole: without room for the entry, all that was written since
      // the last flush would fail with the next.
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

  /// The entries of a table. What a shared one maps is shared too, so COPIED is off throughout;
  /// where only the L1 entry said that the table is shared, its entries are right as they are.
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

  /// Points the cluster at `host`, owned by the active tree alone. The table must be writable. What
  /// lies there reaches the disk before the reference.
  void setData(long guestOffset, long host, int allocated, int zero) throws IOException {
    parts.flushOrder().keepOrder();
    // Preallocation refers to clusters before the file contains them.
    parts.flushOrder().redo().skip();
    setNewData(guestOffset, host, allocated, zero);
  }

  /// As [#setData], where what lies there is nothing but what the guest writes just now and zeros:
  /// the reference may reach the disk first, and the cluster reads as zero after a crash.
  void setNewData(long guestOffset, long host, int allocated, int zero) throws IOException {
    long flags = L2Entry.COPIED | (zero == 0 ? 0 : zeroFlag);
    set(guestOffset, host | flags, SubclusterBitmap.of(allocated, zero));
  }

  /// As [#setNewData] for the data of at most so many neighbours in one table, which lie side by
  /// side. Returns for how many it was done. Not for extended entries.
  long setNewData(long guestOffset, long count, long host) throws IOException {
    long table = map.l2Table(guestOffset);
    long position = table + (long) geometry.l2Index(guestOffset) * Long.BYTES;
    WriteStage stage = parts.flushOrder().stageOf(table);
    long entry = host | L2Entry.COPIED;
    int done = parts.cache().setWords(position, count, entry, geometry.clusterSize(), stage);
    log(guestOffset, entry, 0, done);
    return done;
  }

  /// Gives up the place of the cluster. The layer holds nothing for it then, or zero.
  void giveUp(long guestOffset, boolean zero, Loss why) throws IOException {
    ensureWritable(guestOffset);
    ClusterState old = map.state(guestOffset);
    set(guestOffset, zero ? zeroFlag : 0, SubclusterBitmap.of(0, zero ? -1 : 0));
    dropHost(old, why);
    if (parts.data().external() && old.hasHost()) {
      parts.discardKept(old.host());
    }
  }

  /// Makes these subclusters read as zero, or the cluster that has none. Its host cluster stays.
  /// Returns the state before.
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

  /// One reference less to each host cluster that this state held.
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
