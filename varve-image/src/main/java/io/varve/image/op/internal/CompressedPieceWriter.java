// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.ffi.IoMemory;
import io.varve.image.GuestOffset;
import io.varve.image.ImageException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.chain.Chain;
import io.varve.image.op.internal.StepException.Step;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.compress.ClusterEncoder;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Compresses a piece cluster by cluster, in the parallel phase. Incompressible clusters are
/// written uncompressed, and zero clusters are skipped.
final class CompressedPieceWriter extends PieceWriter {
  private final Qcow2Layer layer;
  private final ClusterEncoder encoder;
  private final int cluster;
  private final ByteBuffer buffer;

  /// The compressed clusters, concatenated.
  private final ByteBuffer packed;

  /// The compressed length of each cluster; 0 if it is incompressible, -1 if it is zero.
  private final int[] lengths;

  private long at;
  private int length;

  CompressedPieceWriter(Sources sources, Chain to, Qcow2Layer layer, ConvertOptions options) {
    super(sources, to, options);
    this.layer = layer;
    this.encoder = layer.newEncoder();
    this.cluster = layer.clusterSize();
    int most = Math.max(ConvertPlan.MAX_DATA / 2, cluster);
    this.buffer = IoMemory.allocate(most);
    this.packed = IoMemory.allocate(most - cluster + ClusterEncoder.roomFor(cluster));
    this.lengths = new int[most / cluster];
  }

  @Override
  void prepare(long pieceAt, int pieceLength, boolean zero) throws IOException {
    at = pieceAt;
    length = pieceLength;
    if (zero) {
      Zeros.fill(buffer.clear().limit(length));
    } else {
      sources.read(at, buffer.clear().limit(length));
    }
    // Only the last cluster of the disk is short.
    int whole = Math.ceilDiv(length, cluster) * cluster;
    Zeros.fill(buffer.limit(whole).position(length));
    packed.clear();
    for (int from = 0, i = 0; from < length; from += cluster, i++) {
      lengths[i] = pack(from);
    }
  }

  private int pack(int from) {
    if (options.sparse() != 0 && ZeroScan.isZero(buffer, from, from + cluster)) {
      return -1;
    }
    return Math.max(0, encoder.encode(buffer.slice(from, cluster), packed));
  }

  @Override
  long write() throws IOException {
    long written = 0;
    packed.flip();
    for (int from = 0, i = 0; from < length; from += cluster, i++) {
      int part = Math.min(cluster, length - from);
      if (lengths[i] < 0) {
        zero(at + from, part);
        continue;
      }
      requireWhole(at + from, part);
      if (lengths[i] == 0) {
        writeData(at + from, buffer.slice(from, part), at + from);
      } else {
        writePacked(at + from, lengths[i]);
      }
      written += part;
    }
    return written;
  }

  /// Rejects a partial cluster unless the target ends there, because a compressed write would
  /// overwrite the rest of the cluster.
  private void requireWhole(long where, int part) throws StepException {
    if (part < cluster && where + part != to.size() && !options.wholeCopy()) {
      UnsupportedImageException why =
          new UnsupportedImageException(
              "%s: compressed write at guest offset %#x: the source ends within a cluster of %d bytes and"
                      .formatted(layer.name(), where, cluster)
                  + " the target does not; convert without compression, or to a new image");
      IOException failure = ImageException.inWords("Invalid argument", why);
      throw new StepException(Step.WRITE, 0, where, failure);
    }
  }

  private void writePacked(long where, int packedLength) throws StepException {
    try {
      layer.writeCompressed(GuestOffset.of(where), packed.slice(packed.position(), packedLength));
      packed.position(packed.position() + packedLength);
    } catch (IOException e) {
      throw new StepException(Step.WRITE, 0, where, e);
    }
  }

  @Override
  public void close() {
    encoder.close();
  }
}
