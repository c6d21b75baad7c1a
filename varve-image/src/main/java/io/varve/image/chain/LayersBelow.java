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
import io.varve.image.storage.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import org.jspecify.annotations.Nullable;

/// The layers of a disk from some depth down, read as one: what the disk would show without those
/// above. First the active layer is asked, if it is among them and is written to. For what lies
/// beneath there is the map: one look at a page and one read of the file that holds the data,
/// however many layers there are. Where the map is of no use (few layers, layers that may be
/// changing) they are asked one by one. The first that holds something answers, and behind the end
/// of a layer everything is zero, whatever lies deeper.
///
/// **Threads.** Any. Reads take no lock but to make a page. What was found in one state of the disk
/// is looked for anew where another has taken its place.
public final class LayersBelow implements Below {
  /// How often a read begins anew because its layer was closed under it.
  static final int TRIES = 8;

  private final ChainLayers layers;
  private final PathMap map;
  private final boolean beneath;

  /// @param beneath without the active layer, where that is written to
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

  /// What lies beneath is the same whatever is active.
  private boolean isStill(ChainState state) {
    return beneath || state.isStill(layers.now());
  }

  interface Look<T> {
    /// Returns null where another state has taken the place of this one.
    @Nullable T at(ChainState state) throws IOException;
  }

  /// Looks again where another state has taken the place of the one that was seen, and where a
  /// layer was closed meanwhile: to make room for another, or because it has left the chain.
  <T> T look(Look<T> look) throws IOException {
    int failures = 0;
    try {
      while (true) {
        ChainState now = layers.now();
        try {
          T seen = look.at(now);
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
          // Each layer may have been changed once, by a verb that merges or retires it.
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
        look(state -> {
          readSome(state, origin, dst.limit(limit).position(done));
          return dst.position() == done ? null : dst;
        });
      }
    } finally {
      dst.limit(limit);
    }
  }

  /// Puts bytes into `dst`, and may lower its limit; none if other layers make the disk by now.
  ///
  /// @param origin guest offset that index 0 of `dst` stands for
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
    int place = 0;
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
      place = zero ? path.length() : path.place(MapEntry.slot(entry));
      if (MapEntry.kind(entry) == MapEntry.ASK) {
        map.askedLayer(path, position);
      }
    }
    for (; place < path.length(); place++) {
      if (readIn(path.slot(place).layer(), position, dst)) {
        return true;
      }
    }
    Zeros.fill(dst);
    return true;
  }

  /// True if this layer has put bytes into `dst`. Else `dst` ends where the gap in the layer does.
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

  /// The layer that answers for the beginning of the range.
  ChainExtent where(long position, long maxLength) throws IOException {
    return look(state -> {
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
    int place = 0;
    long length = maxLength;
    if (map.serves(path)) {
      Stretch stretch = map.at(path, position, position + maxLength);
      if (stretch == null) {
        return null;
      }
      length = stretch.end() - position;
      long entry = stretch.entry();
      ExtentKind kind = kindOf(entry);
      place = kind == ExtentKind.NONE ? path.length() : path.place(MapEntry.slot(entry));
      if (kind != null && kind != ExtentKind.NONE) {
        long host = MapEntry.hasHost(entry) ? MapEntry.host(entry) : -1;
        return new ChainExtent(
            position, length, kind, path.firstDepth() + place, path.slot(place).layer(), host);
      }
    }
    for (; place < path.length(); place++) {
      ChainExtent own =
          whereIn(path.slot(place).layer(), path.firstDepth() + place, position, length);
      if (own.kind() != ExtentKind.NONE) {
        return own;
      }
      length = own.length();
    }
    return new ChainExtent(position, length, ExtentKind.NONE, path.firstDepth() + place, null, -1);
  }

  private static ChainExtent whereIn(Layer layer, int depth, long position, long length)
      throws IOException {
    long left = layer.size() - position;
    if (left <= 0) {
      return new ChainExtent(position, length, ExtentKind.ZERO, depth, layer, -1);
    }
    LayerExtent own = layer.lookup(GuestOffset.of(position), Math.min(length, left));
    // Room kept in a file for a hole is of no use to a reader of the disk.
    long host = own.kind() == ExtentKind.ZERO ? -1 : own.hostOffset();
    return new ChainExtent(own.start(), own.length(), own.kind(), depth, layer, host);
  }

  /// Null where the layer must be asked.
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

  /// What the map tells without opening a layer; null where layers have to be asked.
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
