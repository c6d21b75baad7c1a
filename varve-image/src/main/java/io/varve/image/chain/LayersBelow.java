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
/// changing) they are asked one by one.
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

  private interface Look<T> {
    /// Returns null where another state has taken the place of this one.
    @Nullable T at(ChainState state) throws IOException;
  }

  /// Looks again where another state has taken the place of the one that was seen, and where a
  /// layer was closed meanwhile: to make room for another, or because it has left the chain.
  private <T> T look(Look<T> look) throws IOException {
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
    int start = dst.position();
    int limit = dst.limit();
    while (dst.hasRemaining()) {
      int done = dst.position();
      long position = at.bytes() + done - start;
      look(state -> {
        dst.limit(limit).position(done);
        return readSome(state, position, dst) == 0 ? null : dst;
      });
    }
  }

  /// Puts bytes into `dst` and returns how many; none if other layers make the disk by now.
  private int readSome(ChainState state, long position, ByteBuffer dst) throws IOException {
    Layer active = active(state);
    if (active == null) {
      return readFrozen(state.frozen(), position, dst);
    }
    int start = dst.position();
    int limit = dst.limit();
    long size = active.size();
    if (position >= size) {
      return Zeros.fill(dst, limit - start);
    }
    dst.limit((int) Math.min(limit, start + size - position));
    try {
      long held = active.readHeld(GuestOffset.of(position), dst);
      if (held < 0) {
        dst.limit(start - (int) held);
        int length;
        do {
          length = readFrozen(state.frozen(), position + dst.position() - start, dst);
        } while (length > 0 && dst.hasRemaining());
      }
      return dst.position() - start;
    } finally {
      dst.limit(limit);
    }
  }

  private int readFrozen(FrozenPath path, long position, ByteBuffer dst) throws IOException {
    if (!map.serves(path)) {
      return path.stack().read(0, position, dst);
    }
    Stretch stretch = map.at(path, position, position + dst.remaining());
    if (stretch == null) {
      return 0;
    }
    int length = (int) (stretch.end() - position);
    long entry = stretch.entry();
    int kind = MapEntry.kind(entry);
    if (kind == MapEntry.NONE || kind == MapEntry.ZERO || kind == MapEntry.ZERO_ALLOCATED) {
      return Zeros.fill(dst, length);
    }
    int place = path.place(MapEntry.slot(entry));
    int limit = dst.limit();
    dst.limit(dst.position() + length);
    try {
      Storage file = kind == MapEntry.DATA ? path.slot(place).data() : null;
      if (file == null) {
        return path.stack().read(place, position, dst);
      }
      file.read(MapEntry.host(entry), dst);
      return length;
    } finally {
      dst.limit(limit);
    }
  }

  /// The layer that answers for the beginning of the range.
  ChainExtent where(long position, long maxLength) throws IOException {
    return look(state -> {
      Layer active = active(state);
      if (active == null) {
        return whereFrozen(state.frozen(), position, maxLength);
      }
      long size = active.size();
      if (position >= size) {
        return new ChainExtent(position, maxLength, ExtentKind.ZERO, 0, active, -1);
      }
      LayerExtent own =
          active.lookup(GuestOffset.of(position), Math.min(maxLength, size - position));
      return own.kind() == ExtentKind.NONE
          ? whereFrozen(state.frozen(), position, own.length())
          : LayerStack.held(own, 0, active);
    });
  }

  private @Nullable ChainExtent whereFrozen(FrozenPath path, long position, long maxLength)
      throws IOException {
    if (!map.serves(path)) {
      return path.stack().where(0, position, maxLength);
    }
    Stretch stretch = map.at(path, position, position + maxLength);
    if (stretch == null) {
      return null;
    }
    long entry = stretch.entry();
    long length = stretch.end() - position;
    ExtentKind kind = kindOf(entry);
    if (kind == ExtentKind.NONE) {
      return new ChainExtent(position, length, kind, path.firstDepth() + path.length(), null, -1);
    }
    int place = path.place(MapEntry.slot(entry));
    if (kind == null) {
      return path.stack().where(place, position, length);
    }
    long host = MapEntry.hasHost(entry) ? MapEntry.host(entry) : -1;
    return new ChainExtent(
        position, length, kind, path.firstDepth() + place, path.slot(place).layer(), host);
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
    if (layer == null) {
      return false;
    }
    Storage host = layer.mappedStorage();
    if (host == null || extent.kind() != ExtentKind.DATA || extent.hostOffset() < 0) {
      return false;
    }
    try {
      if (!layer.seemsPreallocated()) {
        return false;
      }
      Storage.DataRange data = host.nextData(extent.hostOffset());
      return data == null || data.position() >= extent.hostOffset() + extent.length();
    } catch (ClosedChannelException _) {
      return false;
    }
  }
}
