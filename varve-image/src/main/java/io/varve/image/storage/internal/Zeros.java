// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import io.varve.ffi.IoMemory;
import io.varve.ffi.IoVector;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Fills, writes and detects zeros with one shared buffer. Thread-safe.
public final class Zeros {
  /// The largest piece handed out at once, in bytes.
  static final int PIECE = 1 << 18;

  private static final ByteBuffer SHARED = IoMemory.allocate(PIECE).asReadOnlyBuffer();

  private Zeros() {}

  /// Returns an independent view of `length` zeros, at most [#PIECE].
  static ByteBuffer piece(long length) {
    return SHARED.duplicate().limit((int) Math.min(length, PIECE));
  }

  /// True if all remaining bytes are zero.
  public static boolean only(ByteBuffer bytes) {
    for (int at = bytes.position(); at < bytes.limit(); at += PIECE) {
      int length = Math.min(PIECE, bytes.limit() - at);
      if (bytes.slice(at, length).mismatch(piece(length)) >= 0) {
        return false;
      }
    }
    return true;
  }

  /// Fills what is left of `dst`.
  public static void fill(ByteBuffer dst) {
    while (dst.hasRemaining()) {
      dst.put(piece(dst.remaining()));
    }
  }

  /// Fills a vector.
  public static void fill(IoVector target) {
    for (int i = 0; i < target.count(); i++) {
      fill(target.buffer(i));
    }
  }

  /// Writes `length` zeros as data, which allocates their space.
  public static void write(Storage to, long position, long length) throws IOException {
    for (long done = 0; done < length; done += PIECE) {
      to.write(position + done, piece(length - done));
    }
  }

  /// Puts `length` zeros into `dst`, and returns `length`.
  public static int fill(ByteBuffer dst, int length) {
    int limit = dst.limit();
    fill(dst.limit(dst.position() + length));
    dst.limit(limit);
    return length;
  }
}
