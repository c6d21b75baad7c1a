// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.op.Progress;
import io.varve.image.op.internal.BlockStatus;
import io.varve.image.op.internal.StatusReader;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.sparse.SparseWriter;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Flattens a chain into a new image by reflinking the clusters of each layer. It copies the rest:
/// compressed clusters, clusters that several layers share, and layers that cannot be reflinked.
final class ReflinkCopy {
  private static final int SHARED_PIECE = 64 << 20;
  private static final int COPIED_PIECE = 2 << 20;

  private final Chain from;
  private final int cluster;

  /// By depth; null for a layer that must be copied.
  private final Map<Integer, @Nullable Qcow2Layer> sharable = new HashMap<>();

  private long sharedBytes;
  private long copiedBytes;

  @FunctionalInterface
  private interface Visitor {
    /// @param host the range's offset in the file of the layer at `depth`; -1 unless it consists of
    ///   whole, uncompressed clusters
    void data(long at, long length, int depth, long host) throws IOException;
  }

  /// Plans the copy from the indexes.
  ///
  /// @param file empty, and empty again on return
  /// @param cluster the cluster size of the new image
  ReflinkCopy(Chain from, FileStorage file, int cluster) throws IOException {
    this.from = from;
    this.cluster = cluster;
    visit((_, length, depth, host) -> {
      if (!sharable.containsKey(depth)) {
        sharable.put(depth, probe(depth, file));
      }
      if (host >= 0 && sharable.get(depth) != null) {
        sharedBytes += length;
      } else {
        copiedBytes += length;
      }
    });
  }

  /// Only a trial shows whether two files are on one file system, and clusters are whole blocks.
  private @Nullable Qcow2Layer probe(int depth, FileStorage file) throws IOException {
    if (from.layer(depth) instanceof Qcow2Layer layer
        && Qcow2Intake.isPlain(layer)
        && layer.storage() instanceof FileStorage source
        && FileCopy.reflink(source, 0, file, 0, Math.min(cluster, layer.clusterSize()))) {
      file.truncate(0);
      return layer;
    }
    return null;
  }

  /// An ordinary copy uses several threads, so it is faster if most of the data must be copied.
  boolean isWorthwhile() {
    return sharedBytes > copiedBytes;
  }

  /// The space that the new image takes.
  long neededBytes() {
    return CopyNeed.with(sharedBytes + copiedBytes) - sharedBytes;
  }

  /// Copies and flushes.
  ///
  /// @param target empty, without a backing file, and opened directly on its file
  CopySource.Copied into(Qcow2Layer target, Progress progress) throws IOException {
    Qcow2Intake intake = new Qcow2Intake(target);
    // Not closed: the caller owns the layer.
    Chain to = Chain.of(List.of(target));
    ByteBuffer buffer = ByteBuffer.allocateDirect(COPIED_PIECE);
    long[] shared = {0};
    visit((start, length, depth, host) -> {
      Qcow2Layer holder = host < 0 ? null : sharable.get(depth);
      for (long done = 0; done < length; ) {
        long at = start + done;
        int piece = (int) Math.min(length - done, holder == null ? COPIED_PIECE : SHARED_PIECE);
        if (holder == null) {
          from.read(GuestOffset.of(at), buffer.clear().limit(piece));
          SparseWriter.write(to, at, buffer.flip());
        } else {
          shared[0] += intake.take(GuestOffset.of(at), piece, holder, host + done);
        }
        done += piece;
        progress.advance(at + piece, from.size());
      }
    });
    target.flush();
    progress.advance(from.size(), from.size());
    long data = sharedBytes + copiedBytes;
    return new CopySource.Copied(data - shared[0], shared[0], from.size() - data);
  }

  /// Visits the clusters that hold data, in order.
  private void visit(Visitor visitor) throws IOException {
    StatusReader reader = new StatusReader(from);
    for (long at = 0; at < from.size(); ) {
      BlockStatus status = reader.at(at, Math.min(SHARED_PIECE, from.size() - at));
      long whole = status.length() / cluster * cluster;
      if (status.zero() && whole > 0) {
        at += whole;
      } else if (whole > 0) {
        visitor.data(at, whole, status.depth(), status.offset());
        at += whole;
      } else {
        long length = Math.min(cluster, from.size() - at);
        visitor.data(at, length, status.depth(), -1);
        at += length;
      }
    }
  }
}
