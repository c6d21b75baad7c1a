// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.image.Below;
import io.varve.image.qcow2.alloc.ClusterRun;
import io.varve.image.qcow2.format.Geometry;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// Writes guest data in place if only the active tree refers to the cluster. Otherwise it writes to
/// a new host cluster and copies the unmodified part (redirect or copy on write).
///
/// Data is written before the index changes in memory, and
/// [io.varve.image.qcow2.metadata.FlushOrder] keeps that order on disk.
public class ClusterWriter {
  final ImageParts parts;
  final ClusterMap map;
  final ClusterReader reader;
  final L2Tables tables;
  private final DataArea data;
  private final Geometry geometry;

  public ClusterWriter(ImageParts parts, ClusterMap map, ClusterReader reader, L2Tables tables) {
    this.parts = parts;
    this.data = parts.data();
    this.geometry = parts.geometry();
    this.map = map;
    this.reader = reader;
    this.tables = tables;
  }

  /// Writes the start of `src` if that needs no index change, and returns the bytes written, or 0.
  /// The layer's shared lock suffices for whole units ([DataArea#inPlaceUnit()]).
  public int writeInPlace(long at, ByteBuffer src) throws IOException {
    HostRange range = inPlace(at, src.remaining());
    if (range == null) {
      return 0;
    }
    writeData(range.host(), at, take(src, (int) range.length()));
    return (int) range.length();
  }

  /// A range of the data area.
  public record HostRange(long host, long length) {}

  /// Returns the host range in which the start of a guest range can be overwritten without changing
  /// the index, or null if there is none. Requires the layer's shared lock.
  public @Nullable HostRange inPlace(long at, long maxLength) throws IOException {
    long host = -1;
    long length = 0;
    while (length < maxLength) {
      long position = at + length;
      if (!map.ownsTable(position)) {
        break;
      }
      ClusterState state = map.stateToWrite(position);
      long piece =
          Math.min(maxLength - length, geometry.clusterSize() - geometry.inCluster(position));
      int touched = geometry.touched(position, piece);
      if (!state.writableInPlace() || (state.allocated() & touched) != touched) {
        break;
      }
      long here = state.host() + geometry.inCluster(position);
      if (length > 0 && here != host + length) {
        break;
      }
      requireDataClusters(state.host(), 1);
      host = length == 0 ? here : host;
      length += piece;
    }
    return length == 0 ? null : new HostRange(host, length);
  }

  /// Writes all of `src`. Needs the layer's exclusive lock.
  public void write(long at, ByteBuffer src, Below below) throws IOException {
    write(at, at, src, below);
  }

  /// Like [#write(long, ByteBuffer, Below)], for the rest of a request.
  ///
  /// @param begin guest offset of the request, of which everything before `at` is written
  public void write(long begin, long at, ByteBuffer src, Below below) throws IOException {
    for (long position = at; src.hasRemaining(); ) {
      position += writeSome(position, src, position > begin, below);
    }
  }

  /// Writes the beginning of `src`, and returns its length.
  ///
  /// @param continues the same request has just written the preceding range
  private int writeSome(long position, ByteBuffer src, boolean continues, Below below)
      throws IOException {
    tables.ensureWritable(position);
    int length = writeInPlace(position, src);
    if (length == 0) {
      ClusterReservation reservation = reserve(position, src.remaining(), continues);
      length = (int) reservation.length();
      try {
        reservation.write(src.slice(src.position(), length), below);
        reservation.publish();
      } catch (IOException e) {
        throw reservation.giveBack(e);
      }
      src.position(src.position() + length);
    }
    parts.bound();
    return length;
  }

  private static ByteBuffer take(ByteBuffer src, int length) {
    ByteBuffer piece = src.slice(src.position(), length);
    src.position(src.position() + length);
    return piece;
  }

  private void requireDataClusters(long host, long count) throws IOException {
    if (!data.external()) {
      parts.overlaps().requireFree(geometry.hostCluster(host), count);
    }
  }

  /// Reserves clusters for the beginning of an allocating write, within one L2 table and contiguous
  /// in the file. Needs the layer's exclusive lock.
  ///
  /// @param continues the same request wrote the preceding guest cluster, so prefer the free
  ///   clusters after it, as QEMU does
  public ClusterReservation reserve(long at, long length, boolean continues) throws IOException {
    tables.ensureWritable(at);
    ClusterState first = map.stateToWrite(at);
    long most =
        Math.min(
            geometry.clustersFor(geometry.inCluster(at) + length),
            geometry.l2Entries() - geometry.l2Index(at));
    return first.writableInPlace()
        ? reserveInPlace(at, length, first, most)
        : reserveNew(at, length, first, most, continues);
  }

  /// Reuses host clusters that are already assigned, but partly unallocated.
  private ClusterReservation reserveInPlace(long at, long length, ClusterState first, long most)
      throws IOException {
    ClusterState last = first;
    long count = 1;
    while (count < most) {
      long step = count << geometry.clusterBits();
      ClusterState next = map.stateToWrite(at + step);
      if (!next.writableInPlace() || next.host() != first.host() + step) {
        break;
      }
      last = next;
      count++;
    }
    requireDataClusters(first.host(), count);
    long cluster = geometry.hostCluster(first.host());
    boolean zero = data.blankIsZero() && parts.fresh().isFresh(cluster);
    ClusterRun run = new ClusterRun(cluster, count, zero);
    return new ClusterReservation(
        this, at, lengthIn(run, at, length), run, true, first, last, 0, false);
  }

  private ClusterReservation reserveNew(
      long at, long length, ClusterState first, long most, boolean continues) throws IOException {
    long start = geometry.clusterStart(at);
    long empty = map.emptyClusters(start, most);
    long count = Math.max(1, empty);
    while (count < most
        && !map.state(start + (count << geometry.clusterBits())).writableInPlace()) {
      count++;
    }
    long before = continues ? map.state(at - 1).host() : ClusterState.NO_HOST;
    boolean inFile = parts.fresh().ready();
    ClusterRun run = parts.allocateData(start, count, before);
    try {
      long here = lengthIn(run, at, length);
      ClusterState last = map.state(at + here - 1);
      ClusterReservation reservation =
          new ClusterReservation(this, at, here, run, false, first, last, empty, !inFile);
      reservation.requireSound();
      if (here < length) {
        beforeRest(at + here);
      }
      return reservation;
    } catch (IOException e) {
      parts.unallocateData(run);
      throw e;
    }
  }

  private long lengthIn(ClusterRun run, long at, long length) {
    return Math.min(length, (run.count() << geometry.clusterBits()) - geometry.inCluster(at));
  }

  /// Hook: called if a reservation covers only part of the write.
  protected void beforeRest(long next) throws IOException {}

  /// Hook: called before the index refers to new clusters.
  protected void beforeReference() {}

  /// Hook: called before the read of a copy-on-write.
  protected void beforeOld() {}

  /// Hook: called before the area around the data is zeroed.
  protected void beforeZeros() {}

  /// Writes guest data.
  protected void writeData(long host, long guest, ByteBuffer src) throws IOException {
    data.write(host, guest, src);
  }

  /// Writes the old data of a copy-on-write.
  protected void writeCopied(long host, long guest, ByteBuffer old) throws IOException {
    data.write(host, guest, old);
  }

  /// Writes guest data and the surrounding old data in one request.
  protected void writeMixed(long host, long guest, ByteBuffer mixed) throws IOException {
    writeCopied(host, guest, mixed);
  }
}
