// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.chain.map.MapEntry;
import io.varve.image.chain.map.Stretch;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import org.jspecify.annotations.Nullable;

/// A read-only view of a chain from some depth down. It searches the active layer first, if that is
/// included and not mapped. For the rest, the chain map needs one page lookup and one file read at
/// any depth. With few layers, or layers that may change, it searches them in turn instead. The
/// first layer that holds a range determines its content, and a range beyond a layer's end reads as
/// zeros regardless of deeper layers.
///
/// **Threads.** Thread-safe. The map is locked only to build a page. A lookup is retried if the
/// chain's state changes during it.
public final class LayersBelow implements Below {
  /// The number of retries of a read whose layer was closed concurrently.
  static final int TRIES = 8;

  private final ChainLayers layers;
  private final PathMap map;
  private final boolean beneath;

  /// @param beneath exclude the active layer, unless it is part of the map
  LayersBelow(ChainLayers layers, boolean beneath) {
    this.layers = layers;
    this.map = layers.map();
    this.beneath = beneath;
  }

  /// The layers of `chain` from this depth down; none if the chain ends before.
  ///
  /// @param depth 1 for all beneath the active layer, 0 for the whole chain
  public static LayersBelow from(Chain chain, int depth) {
    return chain.from(depth);
  }

  private @Nullable Layer active(ChainState state) {
    return beneath ? null : state.active();
  }

  /// A view of only the backing layers is unaffected by changes of the active layer.
  private boolean isStill(ChainState state) {
    return beneath || state.isStill(layers.now());
  }

  interface Lookup<T> {
    /// Returns null if this state has been superseded.
    @Nullable T at(ChainState state) throws IOException;
  }

  /// Runs a lookup, and retries it if the state was superseded, or a layer was evicted or removed
  /// meanwhile.
  <T> T withRetry(Lookup<T> lookup) throws IOException {
    int failures = 0;
    try {
      while (true) {
        ChainState now = layers.now();
        try {
          T seen = lookup.at(now);
          if (seen != null && isStill(now)) {
            return seen;
          }
        } catch (ClosedChannelException | LayerChangedException e) {
          now.frozen().forgetFiles();
          if (failures++ == 0) {
            layers.opening().pool().hold();
          }
          if (e instanceof LayerChangedException) {
            layers.forget(now.frozen());
          }
          // Each layer may have been changed once, by an operation that merges or retires it.
          if (failures > TRIES + now.frozen().length()) {
            throw e;
          }
        }
      }
    } finally {
      if (failures > 0) {
        layers.opening().pool().release();
      }
    }
  }

  @Override
  public boolean isNothing() {
    ChainState now = layers.now();
    return active(now) == null && now.frozen().length() == 0;
  }

  @Override
  public boolean reachesBehind(long size) {
    ChainState now = layers.now();
    Layer active = active(now);
    return active != null
        ? active.size() > size
        : now.frozen().length() > 0 && now.frozen().slot(0).size() > size;
  }

  @Override
  public void read(GuestOffset at, ByteBuffer dst) throws IOException {
    long origin = at.bytes() - dst.position();
    int limit = dst.limit();
    try {
      while (dst.position() < limit) {
        int done = dst.position();
        withRetry(state -> {
          readSome(state, origin, dst.limit(limit).position(done));
          return dst.position() == done ? null : dst;
        });
      }
    } finally {
      dst.limit(limit);
    }
  }

  /// Reads into `dst`, and may lower its limit. Reads nothing if the state has been superseded.
  ///
  /// @param origin the guest offset that corresponds to index 0 of `dst`
  private void readSome(ChainState state, long origin, ByteBuffer dst) throws IOException {
    Layer active = active(state);
    if (active == null) {
      readFrozen(state.frozen(), origin + dst.position(), dst);
    } else if (!readIn(active, origin + dst.position(), dst)) {
      int gapEnd = dst.limit();
      while (dst.hasRemaining() && readFrozen(state.frozen(), origin + dst.position(), dst)) {
        dst.limit(gapEnd);
      }
    }
  }

  /// False if the map is of a later state, and nothing was read.
  private boolean readFrozen(FrozenPath path, long position, ByteBuffer dst) throws IOException {
    int level = 0;
    if (map.serves(path)) {
      Stretch stretch = map.at(path, position, position + dst.remaining());
      if (stretch == null) {
        return false;
      }
      dst.limit(dst.position() + (int) (stretch.end() - position));
      long entry = stretch.entry();
      ExtentKind kind = kindOf(entry);
      Storage file = kind == ExtentKind.DATA ? path.data(MapEntry.slot(entry)) : null;
      if (file != null) {
        file.read(MapEntry.host(entry), dst);
        return true;
      }
      boolean zero = kind != null && kind != ExtentKind.DATA;
      level = zero ? path.length() : path.level(MapEntry.slot(entry));
      if (MapEntry.kind(entry) == MapEntry.ASK) {
        map.askedLayer(path, position);
      }
    }
    for (; level < path.length(); level++) {
      if (readIn(path.slot(level).layer(), position, dst)) {
        return true;
      }
    }
    Zeros.fill(dst);
    return true;
  }

  /// Returns true if this layer supplied bytes. Otherwise limits `dst` to the layer's unallocated
  /// range.
  private static boolean readIn(Layer layer, long position, ByteBuffer dst) throws IOException {
    long left = layer.size() - position;
    if (left <= 0) {
      Zeros.fill(dst);
      return true;
    }
    dst.limit(dst.position() + (int) Math.min(dst.remaining(), left));
    long held = layer.readHeld(GuestOffset.of(position), dst);
    if (held < 0) {
      dst.limit(dst.position() - (int) held);
    }
    return held > 0;
  }

  /// Returns the extent at the start of a range.
  ChainExtent where(long position, long maxLength) throws IOException {
    return withRetry(state -> {
      Layer active = active(state);
      if (active == null) {
        return whereFrozen(state.frozen(), position, maxLength);
      }
      ChainExtent own = whereIn(active, 0, position, maxLength);
      return own.kind() == ExtentKind.NONE
          ? whereFrozen(state.frozen(), position, own.length())
          : own;
    });
  }

  private @Nullable ChainExtent whereFrozen(FrozenPath path, long position, long maxLength)
      throws IOException {
    int level = 0;
    long length = maxLength;
    if (map.serves(path)) {
      Stretch stretch = map.at(path, position, position + maxLength);
      if (stretch == null) {
        return null;
      }
      length = stretch.end() - position;
      long entry = stretch.entry();
      ExtentKind kind = kindOf(entry);
      level = kind == ExtentKind.NONE ? path.length() : path.level(MapEntry.slot(entry));
      if (kind != null && kind != ExtentKind.NONE) {
        long host = MapEntry.hasHost(entry) ? MapEntry.host(entry) : -1;
        return new ChainExtent(
            position, length, kind, path.firstDepth() + level, path.slot(level).layer(), host);
      }
    }
    for (; level < path.length(); level++) {
      ChainExtent own =
          whereIn(path.slot(level).layer(), path.firstDepth() + level, position, length);
      if (own.kind() != ExtentKind.NONE) {
        return own;
      }
      length = own.length();
    }
    return new ChainExtent(position, length, ExtentKind.NONE, path.firstDepth() + level, null, -1);
  }

  private static ChainExtent whereIn(Layer layer, int depth, long position, long length)
      throws IOException {
    long left = layer.size() - position;
    if (left <= 0) {
      return new ChainExtent(position, length, ExtentKind.ZERO, depth, layer, -1);
    }
    LayerExtent own = layer.lookup(GuestOffset.of(position), Math.min(length, left));
    // The host offset of a hole is irrelevant to readers of the disk.
    long host = own.kind() == ExtentKind.ZERO ? -1 : own.hostOffset();
    return new ChainExtent(own.start(), own.length(), own.kind(), depth, layer, host);
  }

  /// Null if the entry requires a lookup in the layer.
  private static @Nullable ExtentKind kindOf(long entry) {
    return switch (MapEntry.kind(entry)) {
      case MapEntry.NONE -> ExtentKind.NONE;
      case MapEntry.DATA -> ExtentKind.DATA;
      case MapEntry.ZERO -> ExtentKind.ZERO;
      case MapEntry.ZERO_ALLOCATED -> ExtentKind.ZERO_ALLOCATED;
      default -> null;
    };
  }

  @Override
  public boolean readsAsZero(GuestOffset at, long length) throws IOException {
    return isZero(at.bytes(), at.bytes() + length, true);
  }

  @Override
  public boolean knownAsZero(GuestOffset at, long length) throws IOException {
    return isZero(at.bytes(), at.bytes() + length, false);
  }

  /// @param holesCount holes in raw files are zeros as well
  private boolean isZero(long start, long end, boolean holesCount) throws IOException {
    for (long position = start; position < end; ) {
      Stretch known = mapped(position, end);
      ExtentKind kind = known == null ? null : kindOf(known.entry());
      if (known != null && kind != null) {
        if (!kind.readsAsZeroHere() && kind != ExtentKind.NONE) {
          return false;
        }
        position = known.end();
        continue;
      }
      ChainExtent extent = where(position, end - position);
      if (!isZero(extent, holesCount)) {
        return false;
      }
      position = extent.end();
    }
    return true;
  }

  private static boolean isZero(ChainExtent extent, boolean holesCount) {
    Layer layer = extent.layer();
    boolean hole =
        layer != null && layer.format() == LayerFormat.RAW && extent.start() < layer.size();
    return extent.readsAsZero() && (holesCount || !hole);
  }

  /// Looks a range up in the map only. Returns null if the layers must be searched.
  private @Nullable Stretch mapped(long position, long end) throws IOException {
    ChainState now = layers.now();
    if (active(now) != null || !map.serves(now.frozen())) {
      return null;
    }
    try {
      return map.at(now.frozen(), position, end);
    } catch (ClosedChannelException | LayerChangedException e) {
      return null;
    }
  }

  @Override
  public boolean showsZero(GuestOffset at, long length) throws IOException {
    long end = at.bytes() + length;
    for (long position = at.bytes(); position < end; ) {
      ChainExtent extent = where(position, end - position);
      if (!extent.readsAsZero() && !neverWritten(extent)) {
        return false;
      }
      position = extent.end();
    }
    return true;
  }

  private static boolean neverWritten(ChainExtent extent) throws IOException {
    Layer layer = extent.layer();
    if (layer == null || extent.kind() != ExtentKind.DATA || extent.hostOffset() < 0) {
      return false;
    }
    try {
      Storage host = layer.mappedStorage();
      if (host == null || !layer.seemsPreallocated()) {
        return false;
      }
      Storage.DataRange data = host.nextData(extent.hostOffset());
      return data == null || data.position() >= extent.hostOffset() + extent.length();
    } catch (ClosedChannelException _) {
      return false;
    }
  }
}
