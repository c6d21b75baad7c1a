// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.sparse.HoleMap;
import io.varve.image.storage.Storage;
import java.io.IOException;

/// Predicts how much the allocated size of a merge's keeper grows. It counts whole tables and
/// clusters, or the file system blocks written in a cluster with subclusters. Report every change
/// before it is made, in order of guest offset.
final class KeeperGrowth {
  private static final long BLOCK = 4096;

  private final Qcow2Layer target;
  private final HoleMap holes = HoleMap.forAccounting();
  private final long perTable;
  private final long cluster;
  private final long size;
  private final boolean subclusters;
  private long bytes;
  private long packed;
  private long lastTable = -1;
  private long lastBlock = -1;
  private long lastIndexBlock = -1;

  KeeperGrowth(Qcow2Layer target) {
    this.target = target;
    this.perTable = Qcow2Intake.bytesPerTable(target);
    this.cluster = target.clusterSize();
    this.size = target.size();
    this.subclusters = target.subclusterSize() < cluster;
  }

  /// Counts the L2 tables that must be allocated for this range.
  void tables(long from, long end) throws IOException {
    for (long table = from / perTable; table * perTable < end; table++) {
      long at = Math.max(from, table * perTable);
      if (table != lastTable && !Qcow2Intake.hasTable(GuestOffset.of(at), target)) {
        bytes += cluster + indexBlock(at);
      }
      lastTable = table;
    }
  }

  /// Returns the space for the first entry in a block of the L1 table, which is a hole until then.
  private long indexBlock(long at) throws IOException {
    long block = Qcow2Intake.indexEntry(GuestOffset.of(at), target) & -BLOCK;
    if (block == lastIndexBlock) {
      return 0;
    }
    lastIndexBlock = block;
    return hasData(block) ? 0 : BLOCK;
  }

  private boolean hasData(long block) throws IOException {
    Storage.DataRange data = target.storage().nextData(block);
    return data != null && data.position() < block + BLOCK;
  }

  /// Counts whole clusters that receive data.
  void filled(long from, long end) throws IOException {
    bytes += Math.ceilDiv(end - from, cluster) * cluster - spent(from, end);
  }

  /// Subtracts whole clusters that are deallocated.
  void givenUp(long from, long end) throws IOException {
    bytes -= spent(from, end);
  }

  /// Counts compressed bytes that are appended.
  void packed(long length) {
    packed += length;
  }

  /// Counts a partial write to a cluster with subclusters.
  void written(long from, long end) throws IOException {
    for (long block = from / BLOCK; block * BLOCK < end; block++) {
      if (block != lastBlock) {
        lastBlock = block;
        bytes += spendsBlock(block * BLOCK) ? 0 : BLOCK;
      }
    }
  }

  /// Returns the space that is currently allocated to these clusters.
  private long spent(long from, long end) throws IOException {
    long spent = 0;
    for (long at = from; at < end; ) {
      LayerExtent own = holes.lookup(target, at, end - at);
      boolean last = own.end() == end && !subclusters;
      long whole = last ? end - at : own.length() / cluster * cluster;
      boolean plain = own.kind() == ExtentKind.DATA || own.kind() == ExtentKind.ZERO_ALLOCATED;
      boolean parted = subclusters && own.kind() != ExtentKind.DATA && host(own) >= 0;
      if (whole == 0 || parted) {
        // Handle the whole run at once: a lookup for each cluster would rescan the rest of it.
        whole = Math.min(Math.max(cluster, whole), end - at);
        for (long block = at; block < at + whole; block += BLOCK) {
          spent += spendsBlock(block) ? BLOCK : 0;
        }
      } else {
        spent += plain ? Math.ceilDiv(whole, cluster) * cluster : 0;
      }
      at += whole;
    }
    return spent;
  }

  /// True if this block of a cluster with subclusters is allocated in the file system, because a
  /// subcluster in it has or once had data.
  private boolean spendsBlock(long start) throws IOException {
    long host = -1;
    long end = Math.min(start + BLOCK, size);
    for (long at = start; at < end; ) {
      LayerExtent own = holes.lookup(target, at, end - at);
      if (own.kind() == ExtentKind.DATA) {
        return true;
      }
      host = host(own) < 0 ? -1 : host(own) - (at - start);
      at = own.end();
    }
    return host >= 0 && hasData(host);
  }

  /// The host offset for uncompressed data, or -1 if there is none.
  private static long host(LayerExtent own) {
    return own.kind() == ExtentKind.COMPRESSED ? -1 : own.hostOffset();
  }

  long bytes() {
    return bytes + Math.ceilDiv(packed, cluster) * cluster;
  }
}
