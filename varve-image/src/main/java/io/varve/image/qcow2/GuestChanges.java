// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.bitmap.internal.BitmapStore;
import io.varve.image.qcow2.io.ImageParts;
import io.varve.image.qcow2.io.ZeroWriter;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.Map;

/// Applies guest writes, zeroes and discards to a layer. Overwrites in place run fully
/// concurrently, and allocating writes exclude only those to the same clusters. Everything else
/// takes the layer's exclusive lock.
final class GuestChanges {
  /// The number of clusters that a long zero or discard processes before yielding the lock.
  private static final int AT_ONCE = 512;

  private final Qcow2Layer layer;
  private final LayerLock lock;
  private final ImageParts parts;
  private final BitmapStore bitmaps;
  private final LayerFlushes flushes;
  private final Placement placement;

  GuestChanges(Qcow2Layer layer, LayerLock lock, BitmapStore bitmaps, LayerFlushes flushes) {
    this.layer = layer;
    this.lock = lock;
    this.parts = layer.parts();
    this.bitmaps = bitmaps;
    this.flushes = flushes;
    this.placement = new Placement(layer);
  }

  Placement placement() {
    return placement;
  }

  void write(GuestOffset at, ByteBuffer src, Below below) throws IOException {
    long end = at.bytes() + src.remaining();
    flushes.retryGap();
    int unit = parts.data().inPlaceUnit();
    // A partial write of an encrypted sector is a read-modify-write, which needs the exclusive
    // lock.
    boolean whole = at.bytes() % unit == 0 && src.remaining() % unit == 0;
    lock.inData(() -> writeInPlace(at.bytes(), src, whole));
    while (src.hasRemaining() && whole && parts.takesEpochsBeside()) {
      long position = end - src.remaining();
      long written =
          placement.claim(position, src.remaining(), () -> writeAllocating(position, src, below));
      src.position(src.position() + (int) written);
    }
    if (src.hasRemaining()) {
      long left = end - src.remaining();
      alone(left, end - left, () -> layer.tree().writer().write(at.bytes(), left, src, below));
    } else {
      flushes.bound();
    }
  }

  /// Writes the leading part of `src` that needs no index change.
  private long writeInPlace(long at, ByteBuffer src, boolean whole) throws IOException {
    admit(at, src.remaining());
    long position = at;
    try {
      int written;
      do {
        written =
            whole && src.hasRemaining() ? layer.tree().writer().writeInPlace(position, src) : 0;
        position += written;
      } while (written > 0);
      return position;
    } finally {
      lock.changed();
    }
  }

  /// Allocates and writes the leading part of `src`, and returns its length.
  private long writeAllocating(long at, ByteBuffer src, Below below) throws IOException {
    return writeAllocating(
        at,
        src.remaining(),
        reservation ->
            reservation.write(src.slice(src.position(), (int) reservation.length()), below));
  }

  /// Allocates and writes the beginning of a claimed range, and returns its length.
  long writeAllocating(long at, long length, Placement.Content content) throws IOException {
    // The size and the bitmaps may have changed before the claim.
    lock.inData(() -> {
      admit(at, length);
      return true;
    });
    return placement.place(at, length, content);
  }

  void admit(long at, long length) throws IOException {
    layer.requireInside(at, length);
    parts.flushOrder().requireIntact();
    parts.flushOrder().redo().requireRecoverable();
    bitmaps.record(at, length);
  }

  /// See [Qcow2Layer#writeCompressed].
  void writeCompressed(GuestOffset at, ByteBuffer packed) throws IOException {
    int cluster = layer.clusterSize();
    int length = packed.remaining();
    if (at.bytes() % cluster != 0 || length <= 0 || length >= cluster) {
      throw new IllegalArgumentException(
          "%s: %d compressed bytes at %s do not make a cluster of %d bytes"
              .formatted(layer.name(), length, at, cluster));
    }
    long inDisk = Math.min(cluster, layer.size() - Math.min(layer.size(), at.bytes()));
    alone(at.bytes(), inDisk, () -> layer.tree().compressed().write(at.bytes(), packed));
  }

  private void alone(long at, long length, LayerLock.Change change) throws IOException {
    flushes.retryGap();
    lock.change(() -> {
      admit(at, length);
      parts.prepare();
      change.run();
    });
    flushes.boundLog();
  }

  void discard(GuestOffset at, long length, Below below) throws IOException {
    ZeroWriter zeros = layer.tree().zeros();
    range(
        at,
        length,
        (from, to) -> alone(from, to - from, () -> zeros.discard(from, to, layer.size(), below)));
  }

  void zero(GuestOffset at, long length, ZeroMode mode, Below below) throws IOException {
    range(at, length, (from, to) -> zeroPart(from, to, mode, below));
  }

  /// Partial units that the index cannot mark as zero are written afterwards as ordinary data.
  private void zeroPart(long from, long to, ZeroMode mode, Below below) throws IOException {
    Map<Long, Integer> edges = new LinkedHashMap<>();
    ZeroWriter zeros =
        parts.takesEpochsBeside()
            ? new ZeroWriter(layer.tree().writer(), (at, length, _) -> edges.put(at, length))
            : layer.tree().zeros();
    alone(from, to - from, () -> zeros.zero(from, to, layer.size(), mode, below));
    for (Map.Entry<Long, Integer> edge : edges.entrySet()) {
      write(GuestOffset.of(edge.getKey()), ByteBuffer.allocate(edge.getValue()), below);
    }
  }

  private interface RangeChange {
    void on(long from, long to) throws IOException;
  }

  /// Modifies a range in parts, and yields the lock between them. QEMU layout mode uses a single
  /// part, because a later part could otherwise reuse the clusters freed by an earlier one.
  private void range(GuestOffset at, long length, RangeChange change) throws IOException {
    long end = at.bytes() + length;
    long part = parts.rules().qemuLayout() ? Long.MAX_VALUE : (long) layer.clusterSize() * AT_ONCE;
    long from = at.bytes();
    layer.requireInside(from, length);
    while (true) {
      long to = Math.min(end, part == Long.MAX_VALUE ? end : (from / part + 1) * part);
      change.on(from, to);
      if (to == end) {
        return;
      }
      from = to;
      lock.giveWay();
    }
  }
}
