// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.sparse.HoleMap;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/// Reads the block status of a disk, extent by extent.
///
/// In a deep chain, the chain map selects the layer, so a lookup costs the same at any depth. That
/// layer then supplies the status.
///
/// Data of a layer with preallocated metadata is looked up on the host as well, since it may never
/// have been written; elsewhere the index is trusted.
///
/// **Threads.** Thread-safe, but not while layers are added or merged.
public final class StatusReader {
  private final Chain disk;
  private final @Nullable HoleMap holes;
  private final int depth;
  private final @Nullable Boolean[] preallocated;
  private final AtomicReferenceArray<@Nullable Layer> layers;

  public StatusReader(Chain disk) {
    this(disk, null);
  }

  /// @param holes also finds the holes that `qemu-img map` reports as data
  StatusReader(Chain disk, @Nullable HoleMap holes) {
    this.holes = holes;
    this.disk = disk;
    this.depth = disk.depth();
    this.preallocated = new Boolean[depth];
    this.layers = new AtomicReferenceArray<>(depth);
  }

  private Layer layer(int at) throws IOException {
    Layer layer = layers.get(at);
    if (layer == null) {
      layer = disk.layer(at);
      layers.set(at, layer);
    }
    return layer;
  }

  /// Returns the extent at `at`, at most `maxLength` bytes. Adjacent extents may have the same
  /// status.
  public BlockStatus at(long at, long maxLength) throws IOException {
    return search(at, maxLength, depth);
  }

  /// Like [#at], for only the layers above `depth`. A range that none of them holds is neither
  /// present nor data, and is zero only beyond the end of the next layer.
  public BlockStatus above(int depth, long at, long maxLength) throws IOException {
    return search(at, maxLength, Math.min(depth, this.depth));
  }

  private BlockStatus search(long at, long maxLength, int end) throws IOException {
    long length = Math.min(maxLength, disk.size() - at);
    int first = 0;
    if (end > 1 && disk.mapped()) {
      ChainExtent found = disk.where(GuestOffset.of(at), length);
      length = found.length();
      first = Math.min(end - 1, endOfSearch(found));
    }
    for (int level = first; ; level++) {
      Layer layer = layer(level);
      length = Math.min(length, layer.size() - at);
      LayerExtent extent =
          holes == null
              ? layer.lookup(GuestOffset.of(at), length)
              : holes.lookup(layer, at, length);
      length = extent.length();
      if (extent.kind() != ExtentKind.NONE) {
        return held(layer, level, extent);
      }
      if (level + 1 == depth || at >= layer(level + 1).size()) {
        return nowhere(layer, level, extent, true);
      }
      if (level + 1 == end) {
        return nowhere(layer, level, extent, false);
      }
    }
  }

  /// The depth at which a layer-by-layer search would end.
  private static int endOfSearch(ChainExtent found) {
    Layer holder = found.layer();
    boolean held = holder != null && found.start() < holder.size();
    return held ? found.depth() : found.depth() - 1;
  }

  private static BlockStatus nowhere(Layer layer, int depth, LayerExtent extent, boolean zero) {
    Storage host = extent.hostOffset() < 0 ? null : layer.mappedStorage(extent);
    return new BlockStatus(
        extent.start(),
        extent.length(),
        depth,
        false,
        zero,
        false,
        false,
        host == null ? -1 : extent.hostOffset(),
        host);
  }

  private BlockStatus held(Layer layer, int depth, LayerExtent extent) throws IOException {
    boolean compressed = extent.kind() == ExtentKind.COMPRESSED;
    boolean zero = extent.kind().readsAsZeroHere();
    Storage host = compressed || extent.hostOffset() < 0 ? null : layer.mappedStorage(extent);
    BlockStatus status =
        new BlockStatus(
            extent.start(),
            extent.length(),
            depth,
            true,
            zero,
            !zero,
            compressed,
            host == null ? -1 : extent.hostOffset(),
            host);
    return host != null && status.data() && preallocated(depth) ? onHost(status, host) : status;
  }

  private boolean preallocated(int depth) throws IOException {
    Boolean known = preallocated[depth];
    if (known == null) {
      known = layer(depth).seemsPreallocated();
      preallocated[depth] = known;
    }
    return known;
  }

  /// Splits a data extent at the holes in its host file.
  private static BlockStatus onHost(BlockStatus status, Storage host) throws IOException {
    long end = status.offset() + status.length();
    Storage.DataRange data = host.nextData(status.offset());
    boolean hole = data == null || data.position() > status.offset();
    long until = end;
    if (data != null) {
      until = hole ? data.position() : data.position() + data.length();
    }
    BlockStatus part = status.with(Math.min(end, until) - status.offset());
    return hole ? part.asZero() : part;
  }
}
