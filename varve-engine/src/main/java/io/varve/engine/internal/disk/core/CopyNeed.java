// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.sparse.SparseChain;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Estimates the space that a copy of a disk needs.
public final class CopyNeed {
  private static final int BLOCK = 1 << 16;
  private static final int PIECE = 32 * BLOCK;

  /// Tables of an empty image.
  private static final long TABLES = 5 * BLOCK;

  /// Bytes of data per byte of qcow2 tables.
  private static final long INDEXED = 2048;

  private CopyNeed() {}

  /// Refuses a copy that does not fit; see [#of].
  static void require(FreeSpaceGuard space, Chain from) throws IOException {
    space.require("the copy", of(space, from));
  }

  /// Estimates from the indexes. If that does not fit, reads the data to exclude zero blocks, which
  /// are not copied, and returns the lower figure if it fits.
  public static long of(FreeSpaceGuard space, Chain from) throws IOException {
    long most = with(dataBytes(from, Long.MAX_VALUE, false));
    if (most <= space.usable()) {
      return most;
    }
    long real = with(dataBytes(from, space.usable(), true));
    return real > space.usable() ? most : real;
  }

  static long with(long data) {
    return data + data / INDEXED + TABLES;
  }

  /// Counts the bytes of data.
  ///
  /// @param enough stop once the count exceeds this
  /// @param read whether to read the data and exclude zero blocks
  private static long dataBytes(Chain from, long enough, boolean read) throws IOException {
    ByteBuffer buffer = read ? ByteBuffer.allocate(PIECE) : ByteBuffer.allocate(0);
    SparseChain extents = new SparseChain(from);
    long sum = 0;
    for (long at = 0; at < from.size() && sum <= enough; ) {
      long length = from.size() - at;
      ChainExtent extent = extents.where(at, read ? Math.min(PIECE, length) : length);
      if (!extent.readsAsZero()) {
        sum += read ? dataIn(from, extent, buffer) : extent.length();
      }
      at = extent.end();
    }
    return sum;
  }

  private static long dataIn(Chain from, ChainExtent extent, ByteBuffer buffer) throws IOException {
    buffer.clear().limit((int) extent.length());
    from.read(GuestOffset.of(extent.start()), buffer);
    buffer.flip();
    long sum = 0;
    ByteBuffer zeros = ByteBuffer.allocate(BLOCK);
    for (int at = 0; at < buffer.limit(); at += BLOCK) {
      int length = Math.min(BLOCK, buffer.limit() - at);
      sum += buffer.slice(at, length).mismatch(zeros.slice(0, length)) < 0 ? 0 : length;
    }
    return sum;
  }
}
