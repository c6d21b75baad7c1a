// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.compress.ClusterDecoder;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.L2Entry;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// Reads guest data that one layer holds, through one [ClusterMap]. Under the layer's shared lock
/// at least.
public class ClusterReader {
  private final Storage storage;
  private final DataArea data;
  private final Geometry geometry;
  private final ClusterDecoder decoder;
  private volatile @Nullable Decoded lastDecoded;

  /// Caches the last decompressed cluster for consecutive small reads. It is keyed by L2 entry, and
  /// so is valid until the next compressed write.
  private record Decoded(long entry, byte[] bytes) {}

  /// @param storage the image, which has the compressed clusters
  public ClusterReader(Storage storage, DataArea data, Geometry geometry, ClusterDecoder decoder) {
    this.storage = storage;
    this.data = data;
    this.geometry = geometry;
    this.decoder = decoder;
  }

  /// See [io.varve.image.Layer#readHeld].
  public long readHeld(ClusterMap map, long at, ByteBuffer dst) throws IOException {
    LayerExtent extent = map.extent(at, dst.remaining());
    int length = (int) extent.length();
    switch (extent.kind()) {
      case NONE -> {
        return -length;
      }
      case ZERO, ZERO_ALLOCATED -> Zeros.fill(dst, length);
      case DATA -> readPlain(extent.hostOffset(), at, dst, length);
      case COMPRESSED -> {
        byte[] cluster = decode(map.state(at).entry());
        dst.put(cluster, geometry.inCluster(at), length);
      }
    }
    return length;
  }

  /// Reads the content that part of one cluster had in state `old`. Zero ranges of `dst` are left
  /// untouched.
  void readOld(ClusterState old, long at, ByteBuffer dst, Below below) throws IOException {
    long position = at;
    while (dst.hasRemaining()) {
      int index = geometry.inCluster(position) >>> geometry.subclusterBits();
      int inSubcluster = (int) position & (geometry.subclusterSize() - 1);
      int length = Math.min(dst.remaining(), geometry.subclusterSize() - inSubcluster);
      ByteBuffer piece = dst.slice(dst.position(), length);
      if (old.compressed()) {
        piece.put(decode(old.entry()), geometry.inCluster(position), length);
      } else if (old.hasData(index)) {
        read(old.host() + geometry.inCluster(position), position, piece);
      } else if (!old.readsZero(index)) {
        below.read(GuestOffset.of(position), piece);
      }
      dst.position(dst.position() + length);
      position += length;
    }
  }

  private void readPlain(long host, long guest, ByteBuffer dst, int length) throws IOException {
    int limit = dst.limit();
    dst.limit(dst.position() + length);
    read(host, guest, dst);
    dst.limit(limit);
  }

  /// Reads guest data that is not compressed.
  protected void read(long host, long guest, ByteBuffer dst) throws IOException {
    data.read(host, guest, dst);
  }

  /// Reads the compressed bytes of a cluster.
  protected void readPacked(long host, ByteBuffer dst) throws IOException {
    storage.read(host, dst);
  }

  /// Decompresses the cluster of an L2 entry.
  byte[] decode(long entry) throws IOException {
    Decoded last = lastDecoded;
    if (last != null && last.entry() == entry) {
      return last.bytes();
    }
    long position = L2Entry.compressedOffset(entry, geometry.clusterBits());
    int length = L2Entry.compressedLength(entry, geometry.clusterBits());
    byte[] packed = new byte[length];
    readPacked(position, ByteBuffer.wrap(packed));
    byte[] bytes = decoder.decode(packed, geometry.clusterSize(), position);
    lastDecoded = new Decoded(entry, bytes);
    return bytes;
  }

  /// Invalidates the cached cluster, because its host offset may be reused.
  void forgetDecoded() {
    lastDecoded = null;
  }
}
