// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.alloc.Loss;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Makes guest ranges read as zero: in the index for whole clusters or subclusters, and by writing
/// zeros otherwise (spec: "L2 table entry", bit 0; "Extended L2 Entries"). Each cluster is treated
/// as in QEMU, so that the block status matches. Under the layer's exclusive lock.
///
/// Version 2 has no zero clusters. Without a backing file, a cluster is simply deallocated. With
/// one, zeros must be written, and a discard is ignored.
public final class ZeroWriter {
  private final ImageParts parts;
  private final Geometry geometry;
  private final ClusterMap map;
  private final L2Tables tables;
  private final ClusterWriter writer;
  private final Plain plain;

  /// Writes zeros as data, if the index cannot represent them.
  public interface Plain {
    void write(long at, int length, Below below) throws IOException;
  }

  ZeroWriter(ClusterWriter writer) {
    this(writer, (at, length, below) -> writer.write(at, ByteBuffer.allocate(length), below));
  }

  public ZeroWriter(ClusterWriter writer, Plain plain) {
    this.plain = plain;
    this.parts = writer.parts;
    this.geometry = parts.geometry();
    this.map = writer.map;
    this.tables = writer.tables;
    this.writer = writer;
  }

  /// Makes `[at, end)` read as zero. Unallocated clusters become zero clusters.
  ///
  /// @param diskSize the last cluster counts as whole if the range reaches the end of the disk
  public void zero(long at, long end, long diskSize, ZeroMode mode, Below below)
      throws IOException {
    if (parts.data().raw()) {
      parts.data().zeroDataFile(at, end - at, mode);
      parts.keepRawAlike();
    }
    for (long position = at; position < end; ) {
      long pieceEnd = Math.min(end, clusterEnd(position));
      zeroInCluster(position, pieceEnd, diskSize, mode, below);
      position = pieceEnd;
      parts.bound();
    }
  }

  /// Like [#zero], but skips ranges that already read as zero.
  public void zeroWhereNeeded(long at, long end, long diskSize, Below below) throws IOException {
    for (long position = at; position < end; ) {
      // This skips the whole range of a missing table, which matters if a disk grows by terabytes.
      LayerExtent extent = map.piece(position, end);
      if (!readsAsZero(extent, below)) {
        extent = map.piece(position, Math.min(end, clusterEnd(position)));
        if (!readsAsZero(extent, below)) {
          zero(position, extent.end(), diskSize, ZeroMode.UNMAP, below);
        }
      }
      position = extent.end();
    }
  }

  /// Discards the whole clusters inside `[at, end)`.
  public void discard(long at, long end, long diskSize, Below below) throws IOException {
    if (parts.version() < 3 && !below.isNothing()) {
      return;
    }
    int cluster = geometry.clusterSize();
    long from = (at + cluster - 1) & -(long) cluster;
    long to = end == diskSize ? end : geometry.clusterStart(end);
    eachCluster(from, to, below.isNothing(), position -> discardCluster(position, below));
  }

  private void discardCluster(long position, Below below) throws IOException {
    makeTableAsQemu(position);
    ClusterState before = map.state(position);
    if (!before.hasPlace() && (below.isNothing() || before.allZero(geometry))) {
      return;
    }
    if (parts.version() < 3) {
      tables.giveUp(position, false, Loss.DISCARDED);
    } else if (parts.rules().discardNoUnref() && !before.compressed()) {
      keepAsZero(position, true);
    } else {
      tables.giveUp(position, true, Loss.DISCARDED);
    }
  }

  /// Deallocates the clusters of the aligned range `[at, end)`, such as those beyond the end of a
  /// shrunken disk.
  public void drop(long at, long end) throws IOException {
    eachCluster(
        at,
        end,
        true,
        position -> {
          if (!map.state(position).equals(ClusterState.NONE)) {
            tables.giveUp(position, false, Loss.DELETED);
          }
        });
  }

  private interface ClusterChange {
    void at(long position) throws IOException;
  }

  /// @param skips skip ranges that have no L2 table
  private void eachCluster(long from, long end, boolean skips, ClusterChange change)
      throws IOException {
    for (long position = from; position < end; ) {
      if (skips && map.l2Table(position) == 0) {
        makeTableAsQemu(position);
        long span = geometry.bytesPerL2Table();
        position = (position / span + 1) * span;
      } else {
        change.at(position);
        position += geometry.clusterSize();
      }
      parts.bound();
    }
  }

  /// QEMU looks up the L2 table for a discard as it does for a write, and so allocates or copies
  /// it.
  private void makeTableAsQemu(long position) throws IOException {
    if (parts.rules().qemuLayout()) {
      tables.ensureWritable(position);
    }
  }

  private long clusterEnd(long position) {
    return geometry.clusterStart(position) + geometry.clusterSize();
  }

  private boolean readsAsZero(LayerExtent extent, Below below) throws IOException {
    return switch (extent.kind()) {
      case ZERO, ZERO_ALLOCATED -> true;
      case NONE -> below.readsAsZero(GuestOffset.of(extent.start()), extent.length());
      case DATA, COMPRESSED -> {
        ByteBuffer held = ByteBuffer.allocate((int) extent.length());
        writer.reader.readHeld(map, extent.start(), held);
        yield Zeros.only(held.flip());
      }
    };
  }

  private void zeroInCluster(long position, long end, long diskSize, ZeroMode mode, Below below)
      throws IOException {
    int unit = geometry.subclusterSize();
    long from = position;
    while (from < end) {
      long unitStart = from & -(long) unit;
      long unitEnd = Math.min(diskSize, unitStart + unit);
      if (from == unitStart && end >= unitEnd) {
        long wholeEnd = end >= diskSize ? end : end & -(long) unit;
        if (geometry.inCluster(from) == 0
            && (wholeEnd == clusterEnd(from) || wholeEnd == diskSize)) {
          zeroCluster(from, wholeEnd, mode, below);
        } else {
          zeroSubclusters(from, wholeEnd, below);
        }
        from = wholeEnd;
      } else {
        long to = Math.min(end, unitEnd);
        zeroPart(from, to, unitStart, unitEnd, mode, below);
        from = to;
      }
    }
  }

  /// Zeroes a part of one (sub)cluster: in the index if the rest of it reads as zero already.
  private void zeroPart(
      long from, long to, long unitStart, long unitEnd, ZeroMode mode, Below below)
      throws IOException {
    LayerExtent unit = map.piece(unitStart, unitEnd);
    boolean restIsZero =
        switch (unit.kind()) {
          case ZERO, ZERO_ALLOCATED -> true;
          case NONE -> readsAsZero(below, unitStart, from) && readsAsZero(below, to, unitEnd);
          case DATA, COMPRESSED -> false;
        };
    if (!restIsZero || (parts.version() < 3 && !below.isNothing())) {
      writeZeros(from, to, below);
    } else if (geometry.subclustersPerCluster() == 1) {
      zeroCluster(unitStart, unitEnd, mode, below);
    } else {
      zeroSubclusters(unitStart, unitEnd, below);
    }
  }

  private static boolean readsAsZero(Below below, long from, long to) throws IOException {
    return from >= to || below.showsZero(GuestOffset.of(from), to - from);
  }

  private void zeroCluster(long position, long end, ZeroMode mode, Below below) throws IOException {
    ClusterState old = map.state(position);
    if (parts.version() < 3) {
      if (!below.isNothing()) {
        writeZeros(position, end, below);
      } else if (old.hasPlace()) {
        tables.giveUp(position, false, Loss.DISCARDED);
      } else {
        makeTableAsQemu(position);
      }
      return;
    }
    boolean unmap = old.compressed() || (mode == ZeroMode.UNMAP && old.hasHost());
    boolean keepReference = parts.rules().discardNoUnref() && !old.compressed();
    if (unmap && !keepReference) {
      tables.giveUp(position, true, Loss.DISCARDED);
    } else {
      keepAsZero(position, unmap);
    }
  }

  /// Makes the cluster read as zero and keeps its host cluster, if any.
  ///
  /// @param discard also punch out the host cluster's content
  private void keepAsZero(long position, boolean discard) throws IOException {
    makeTableAsQemu(position);
    ClusterState before = map.state(position);
    if (before.allZero(geometry)) {
      return;
    }
    ClusterState old = tables.setZero(position, -1);
    if (discard && old.writableInPlace()) {
      parts.discardKept(old.host());
    }
  }

  /// Zeroes whole subclusters of one cluster by their bits.
  private void zeroSubclusters(long from, long to, Below below) throws IOException {
    if (map.state(from).compressed()) {
      writeZeros(from, to, below);
    } else {
      tables.setZero(from, geometry.touched(from, to - from));
    }
  }

  private void writeZeros(long from, long to, Below below) throws IOException {
    plain.write(from, (int) (to - from), below);
  }
}
