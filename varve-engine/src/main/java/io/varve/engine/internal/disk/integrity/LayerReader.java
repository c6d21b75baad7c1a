// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.model.NodeRole;
import io.varve.image.CorruptImageException;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.ImageInUseException;
import io.varve.image.LayerExtent;
import io.varve.image.UnreplayedWritesException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.sparse.HoleMap;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Zeros;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reads frozen layers through their backing layers. It uses neither the chain index nor the
/// backing file names, which may be wrong. For one thread.
///
/// Without a lock it hinders no operation, but it may read anything while a merge frees space.
final class LayerReader implements Closeable {
  private static final long CACHE_BYTES = 512 << 10;
  private static final int MAX_OPEN = 512;

  private final PoolDirectory poolDir;
  private final Family family;
  private final LockMode lock;
  private boolean direct;
  private final HoleMap holes = HoleMap.forReading();
  private final SequencedMap<UUID, Qcow2Layer> open = new LinkedHashMap<>(16, 0.75f, true);

  LayerReader(PoolDirectory poolDir, Family family, LockMode lock) {
    this.poolDir = poolDir;
    this.family = family;
    this.lock = lock;
  }

  /// Bypasses the page cache, which the guests need. Call it before the first read.
  LayerReader uncached() {
    direct = true;
    return this;
  }

  /// False if the failure is no evidence about the file's content.
  static boolean isDamage(IOException e) {
    return !(e instanceof ImageInUseException
        || e instanceof UnreplayedWritesException
        || e instanceof ChecksumFiles.Invalid
        || (e instanceof FileSystemException && !(e instanceof NoSuchFileException)));
  }

  static void requireDamage(IOException e) throws IOException {
    if (!isDamage(e)) {
      throw e;
    }
  }

  /// Valid until the next call.
  Qcow2Layer layer(LayerRow row) throws IOException {
    Qcow2Layer layer = open.get(row.id());
    if (layer == null) {
      if (open.size() == MAX_OPEN) {
        open.pollFirstEntry().getValue().close();
      }
      layer =
          Qcow2Layer.open(
              openFile(row),
              Qcow2Options.readOnly()
                  .withRequireWhole(row.role() != NodeRole.ACTIVE)
                  .withCacheBytes(CACHE_BYTES));
      open.put(row.id(), layer);
    }
    return layer;
  }

  private FileStorage openFile(LayerRow row) throws IOException {
    FileStorage file = FileStorage.open(poolDir.file(row), FileAccess.READ_ONLY, lock);
    try {
      if (direct) {
        file.enableDirectIo();
      }
      return file;
    } catch (IOException e) {
      try (file) {
        throw e;
      }
    }
  }

  /// The parts of `within` that a layer holds.
  ///
  /// @param broken receives the ranges whose index is damaged
  RangeSet held(LayerRow row, RangeSet within, RangeSet.Builder broken) throws IOException {
    Qcow2Layer layer = layer(row);
    RangeSet.Builder held = new RangeSet.Builder();
    for (int i = 0; i < within.count(); i++) {
      long end = Math.min(within.end(i), layer.size());
      long skip = layer.clusterSize();
      for (long at = within.start(i); at < end; ) {
        try {
          LayerExtent extent = layer.lookup(GuestOffset.of(at), Math.min(end - at, skip));
          if (extent.kind() != ExtentKind.NONE) {
            held.add(at, extent.end());
          }
          at = extent.end();
          skip = Math.min(2 * skip, Long.MAX_VALUE / 4);
        } catch (CorruptImageException _) {
          // A lookup fails as a whole, so narrow it down to one cluster.
          if (skip <= layer.clusterSize()) {
            long next = Math.min(end, (at / layer.clusterSize() + 1) * layer.clusterSize());
            broken.add(at, next);
            at = next;
          }
          skip = layer.clusterSize();
        }
      }
    }
    return held.build();
  }

  /// Fills `dst` with what a layer shows, and with zeros beyond its end. Keeps the position.
  void read(@Nullable LayerRow row, long offset, ByteBuffer dst) throws IOException {
    record Part(@Nullable LayerRow row, long offset, ByteBuffer dst) {}
    Deque<Part> parts = new ArrayDeque<>(List.of(new Part(row, offset, dst.slice())));
    while (!parts.isEmpty()) {
      Part part = parts.remove();
      LayerRow from = part.row;
      int done = 0;
      if (from != null) {
        Qcow2Layer layer = layer(from);
        int inside = Math.clamp(layer.size() - part.offset, 0, part.dst.capacity());
        while (done < inside) {
          long at = part.offset + done;
          int length =
              (int) layer.readHeld(GuestOffset.of(at), part.dst.slice(done, inside - done));
          if (length < 0) {
            parts.add(new Part(family.layer(from.parent()), at, part.dst.slice(done, -length)));
          }
          done += Math.abs(length);
        }
      }
      Zeros.fill(part.dst.position(done));
    }
  }

  /// The end of the whole blocks from `offset` on that read as zeros according to indexes and
  /// holes.
  long zerosUntil(LayerRow row, long offset, long limit) throws IOException {
    long end = limit;
    for (LayerRow at = row; at != null; at = family.layer(at.parent())) {
      Qcow2Layer layer = layer(at);
      if (offset >= layer.size()) {
        break;
      }
      LayerExtent extent = holes.lookup(layer, offset, end - offset);
      if (extent.kind() != ExtentKind.NONE && !extent.kind().readsAsZeroHere()) {
        return offset;
      }
      end = extent.end() < layer.size() ? extent.end() : end;
      if (extent.kind() != ExtentKind.NONE) {
        break;
      }
    }
    return end / Blocks.SIZE * Blocks.SIZE;
  }

  @Override
  public void close() throws IOException {
    while (!open.isEmpty()) {
      open.pollFirstEntry().getValue().close();
    }
  }
}
