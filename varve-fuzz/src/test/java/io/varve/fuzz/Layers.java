// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.WritableLayer;
import java.io.IOException;
import java.nio.ByteBuffer;

/// What the image targets do with a layer of any format. The work is bounded, because a small image
/// may describe a huge disk.
public final class Layers {
  private static final int MAX_EXTENTS = 48;
  private static final int READ = 1536;

  private Layers() {}

  /// Maps and reads the first extents, and those at the middle and the end of the disk.
  static void read(Layer layer) throws IOException {
    long size = layer.size();
    if (size < 0) {
      throw new AssertionError("the disk has " + size + " bytes");
    }
    for (long start : new long[] {0, size / 2, Math.max(0, size - READ)}) {
      long at = start;
      for (int i = 0; i < MAX_EXTENTS && at < size; i++) {
        LayerExtent extent = layer.lookup(GuestOffset.of(at), Math.min(size - at, 1L << 24));
        if (extent.start() != at || extent.length() <= 0 || extent.end() > size) {
          throw new AssertionError("a lookup at " + at + " returned " + extent);
        }
        ByteBuffer data = ByteBuffer.allocate((int) Math.min(READ, extent.length()));
        if (layer.readHeld(GuestOffset.of(at), data) == 0) {
          throw new AssertionError("a read at " + at + " made no progress");
        }
        at = extent.end();
      }
    }
  }

  /// Writes, zeroes and discards at the start, the middle and the end of the disk.
  static void write(WritableLayer layer) throws IOException {
    long size = layer.size();
    int length = (int) Math.min(READ, size);
    if (length == 0) {
      return;
    }
    for (long at : new long[] {0, (size - length) / 2, size - length}) {
      layer.write(GuestOffset.of(at), ByteBuffer.allocate(length).put(0, (byte) 1), Below.NOTHING);
    }
    long range = Math.min(size / 4, 1 << 17);
    layer.zero(GuestOffset.of(range), range, WritableLayer.ZeroMode.UNMAP, Below.NOTHING);
    layer.discard(GuestOffset.ZERO, range, Below.NOTHING);
    layer.flush();
  }

  /// Writes one byte that is not zero.
  public static void mark(WritableLayer layer, long offset) throws IOException {
    layer.write(GuestOffset.of(offset), ByteBuffer.wrap(new byte[] {1}), Below.NOTHING);
  }
}
