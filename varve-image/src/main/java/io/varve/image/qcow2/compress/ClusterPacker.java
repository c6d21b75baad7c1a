// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.compress;

import io.varve.ffi.IoMemory;
import io.varve.image.storage.internal.Zeros;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// Buffers for one cluster and its compressed form. Fill [#cleared()], then [#pack()]. One thread
/// at a time.
public final class ClusterPacker implements AutoCloseable {
  private final ClusterEncoder encoder;
  private final ByteBuffer cluster;
  private final ByteBuffer packed;

  /// @param encoder closed with this
  /// @param clusterSize bytes
  public ClusterPacker(ClusterEncoder encoder, int clusterSize) {
    this.encoder = encoder;
    this.cluster = IoMemory.allocate(clusterSize);
    this.packed = IoMemory.allocate(ClusterEncoder.roomFor(clusterSize));
  }

  /// Returns the empty input buffer. The last cluster of a disk may fill it only in part.
  public ByteBuffer cleared() {
    return cluster.clear();
  }

  /// Compresses the input up to the buffer's position, zero-padded to a whole cluster.
  ///
  /// @return the compressed bytes, valid until the next call; null if the cluster is incompressible
  public @Nullable ByteBuffer pack() {
    int filled = cluster.position();
    Zeros.fill(cluster.limit(cluster.capacity()));
    cluster.clear();
    int length = encoder.encode(cluster, packed.clear());
    cluster.limit(filled);
    return length < 0 ? null : packed.flip();
  }

  /// The uncompressed input.
  public ByteBuffer plain() {
    return cluster.duplicate();
  }

  @Override
  public void close() {
    encoder.close();
  }
}
