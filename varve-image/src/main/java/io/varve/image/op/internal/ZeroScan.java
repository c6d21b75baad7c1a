// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.ffi.IoMemory;
import java.nio.ByteBuffer;

/// Looks for zeros in a buffer, and for differences between two.
///
/// It compares in steps that start small and grow, so that the JIT compiler sees many calls early.
/// The comparison is interpreted rather than vectorized for the first few hundred calls, which
/// matters in a short-lived process.
final class ZeroScan {
  private static final int SHORTEST = 4096;
  private static final int LONGEST = 64 << 10;
  private static final ByteBuffer ZEROS = IoMemory.allocate(LONGEST);

  private ZeroScan() {}

  static boolean isZero(ByteBuffer bytes, int from, int to) {
    return firstData(bytes, from, to) == to;
  }

  /// Index of the first byte of the range that is not zero, `to` if there is none.
  static int firstData(ByteBuffer bytes, int from, int to) {
    int step = SHORTEST;
    for (int at = from; at < to; at += step, step = longer(step)) {
      int length = Math.min(step, to - at);
      int found = bytes.slice(at, length).mismatch(ZEROS.slice(0, length));
      if (found >= 0) {
        return at + found;
      }
    }
    return to;
  }

  /// Index of the first byte in which the first `length` bytes of both differ, -1 if none does.
  static int mismatch(ByteBuffer left, ByteBuffer right, int length) {
    int step = SHORTEST;
    for (int at = 0; at < length; at += step, step = longer(step)) {
      int part = Math.min(step, length - at);
      int found = left.slice(at, part).mismatch(right.slice(at, part));
      if (found >= 0) {
        return at + found;
      }
    }
    return -1;
  }

  private static int longer(int step) {
    return Math.min(2 * step, LONGEST);
  }
}
