// SPDX-License-Identifier: Apache-2.0
package io.varve.image.sparse;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.util.Map;
import java.util.TreeMap;
import java.util.WeakHashMap;
import org.jspecify.annotations.Nullable;

/// Finds the data clusters of qcow2 layers that are holes in their files, as preallocation leaves
/// them. It reports them as [ExtentKind#ZERO], because they still hide the backing file.
///
/// A hole is looked up after the index entry that points to it, and is cached only by guest offset,
/// because a merge may allocate new clusters in the file's other holes. Two walks may differ: ext4
/// and XFS report reserved blocks as data while they are in the page cache.
///
/// Thread-safe.
public final class HoleMap {
  /// `SEEK_HOLE` takes time in proportion to the range that it finds, so short ones are not cached.
  private static final long LONG_RANGE = 1 << 20;

  /// Holes are found this far ahead of the caller, whose reads fill the page cache. Otherwise the
  /// kernel's read-ahead would turn a whole reservation into data, step by step.
  private static final long WINDOW = 256L << 20;

  private final boolean forAccounting;
  private final Map<Layer, LayerState> layers = new WeakHashMap<>();

  private static final class LayerState {
    /// The ends of long data ranges in the file, by their starts.
    private final TreeMap<Long, Long> data = new TreeMap<>();

    /// The parts of the last data extent, by guest offset.
    private final TreeMap<Long, LayerExtent> parts = new TreeMap<>();

    /// The last seek, which only accounting may reuse.
    private long soughtFrom = Long.MAX_VALUE;

    private Storage.DataRange found = new Storage.DataRange(0, 1);
    private @Nullable Boolean sparse;
  }

  private HoleMap(boolean forAccounting) {
    this.forAccounting = forAccounting;
  }

  /// For skipping reads. It ignores the holes of a layer that is open for writing, because some
  /// file systems report recent writes late.
  public static HoleMap forReading() {
    return new HoleMap(false);
  }

  /// For counting space. It ignores files whose blocks are reserved, because those do take space.
  public static HoleMap forAccounting() {
    return new HoleMap(true);
  }

  /// With subclusters, the index itself records what was never written. FUSE and CephFS clients may
  /// answer from stale caches.
  static boolean mayHaveHoles(Layer layer) {
    return layer.format() == LayerFormat.QCOW2
        && layer.subclusterSize() == layer.clusterSize()
        && layer.mappedStorage() == layer.storage()
        && !layer.storage().hidesHoles()
        && !layer.storage().listens();
  }

  /// Like [Layer#lookup].
  public LayerExtent lookup(Layer layer, long at, long maxLength) throws IOException {
    return mayHaveHoles(layer)
        ? lookupAndSplit(layer, at, maxLength)
        : layer.lookup(GuestOffset.of(at), maxLength);
  }

  private synchronized LayerExtent lookupAndSplit(Layer layer, long at, long maxLength)
      throws IOException {
    LayerState state = state(layer);
    Map.Entry<Long, LayerExtent> known = state.parts.floorEntry(at);
    if (known != null && at < known.getValue().end()) {
      return slice(known.getValue(), at, maxLength);
    }
    LayerExtent first = layer.lookup(GuestOffset.of(at), 1);
    LayerExtent whole =
        first.kind() == ExtentKind.DATA && applies(layer, state)
            ? layer.peek(GuestOffset.of(at), WINDOW - at % WINDOW)
            : null;
    if (whole == null || whole.kind() != ExtentKind.DATA) {
      return layer.lookup(GuestOffset.of(at), maxLength);
    }
    state.parts.clear();
    for (long next = at; next < whole.end(); ) {
      LayerExtent part = firstPart(layer, state, slice(whole, next, WINDOW));
      state.parts.put(next, part);
      next = part.end();
    }
    return slice(state.parts.firstEntry().getValue(), at, maxLength);
  }

  private static LayerExtent slice(LayerExtent extent, long at, long maxLength) {
    long host = extent.hostOffset() + at - extent.start();
    return new LayerExtent(at, Math.min(maxLength, extent.end() - at), extent.kind(), host);
  }

  /// True if the data cluster at this host offset is a hole.
  public synchronized boolean isHole(Layer layer, long host) throws IOException {
    LayerState state = state(layer);
    if (!mayHaveHoles(layer) || !applies(layer, state)) {
      return false;
    }
    return nextData(layer.storage(), state, host).position() >= host + layer.clusterSize();
  }

  /// The start of a data extent, up to the first cluster boundary between data and a hole.
  private LayerExtent firstPart(Layer layer, LayerState state, LayerExtent extent)
      throws IOException {
    long cluster = layer.clusterSize();
    long host = extent.hostOffset();
    long end = host + extent.length();
    long first = host & -cluster;
    long at = first;
    while (at < end) {
      Storage.DataRange data = nextData(layer.storage(), state, at);
      long holeEnd = data.position() & -cluster;
      if (holeEnd > at) {
        return at == first
            ? new LayerExtent(extent.start(), Math.min(end, holeEnd) - host, ExtentKind.ZERO, host)
            : new LayerExtent(extent.start(), at - host, ExtentKind.DATA, host);
      }
      at = Math.ceilDiv(data.position() + data.length(), cluster) * cluster;
    }
    return extent;
  }

  private LayerState state(Layer layer) {
    return layers.computeIfAbsent(layer, _ -> new LayerState());
  }

  private boolean applies(Layer layer, LayerState state) throws IOException {
    if (!forAccounting) {
      return !layer.writable();
    }
    if (state.sparse == null) {
      state.sparse = layer.seemsPreallocated();
    }
    return state.sparse;
  }

  /// A range beyond the end of the file counts as data, so that the reader handles it.
  private Storage.DataRange nextData(Storage file, LayerState state, long at) throws IOException {
    Map.Entry<Long, Long> known = state.data.floorEntry(at);
    if (known != null && known.getValue() > at) {
      return new Storage.DataRange(at, known.getValue() - at);
    }
    if (forAccounting && at >= state.soughtFrom && at < state.found.position()) {
      return state.found;
    }
    Storage.DataRange data = file.nextData(at);
    if (data == null) {
      data = new Storage.DataRange(Math.max(at, file.size()), LONG_RANGE);
    }
    state.soughtFrom = at;
    state.found = data;
    if (data.length() >= LONG_RANGE) {
      state.data.put(data.position(), data.position() + data.length());
    }
    return data;
  }

  /// Drops a file with reserved blocks from the page cache, so that its holes do not depend on
  /// earlier reads.
  static void evictIfReserved(Layer layer) throws IOException {
    if (mayHaveHoles(layer)
        && layer.storage() instanceof FileStorage file
        && !layer.seemsPreallocated()
        && holeBytes(file) > Math.max(0, file.size() - file.allocatedBytes()) + file.size() / 16) {
      file.io().evict();
    }
  }

  private static long holeBytes(Storage file) throws IOException {
    long bytes = file.size();
    for (Storage.DataRange data = file.nextData(0);
        data != null;
        data = file.nextData(data.position() + data.length())) {
      bytes -= data.length();
    }
    return bytes;
  }
}
