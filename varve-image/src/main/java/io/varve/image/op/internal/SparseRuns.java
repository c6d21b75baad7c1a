// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import java.nio.ByteBuffer;

/// Divides a buffer into runs of data and runs of zeros, in whole blocks of the guest.
///
/// A block is zero or it is data, and a run of zeros after data counts only if it is long enough:
/// many short writes would cost more than a few zeros.
final class SparseRuns {
  private final int min;
  private final int alignment;

  private ByteBuffer buffer = ByteBuffer.allocate(0);
  private long guest;
  private int at;
  private int end;

  /// The run at [#position()] if scanning the previous run has already found it, otherwise 0.
  private int seen;

  /// @param min shortest run of zeros, bytes
  /// @param alignment size of a block, bytes, a power of two
  SparseRuns(int min, int alignment) {
    this.min = min;
    this.alignment = alignment;
  }

  /// @param guestOffset of the buffer's first byte
  void reset(ByteBuffer bytes, int from, int to, long guestOffset) {
    buffer = bytes;
    end = to;
    at = from;
    guest = guestOffset;
    seen = 0;
  }

  boolean hasNext() {
    return at < end;
  }

  int position() {
    return at;
  }

  /// Advances past the run at [#position()] and returns its length: positive for data, negative for
  /// zeros.
  int next() {
    int start = at;
    int first = seen != 0 ? seen : uniform(start);
    seen = 0;
    if (first < 0) {
      at = start - first;
      return first;
    }
    int used = start + first;
    int position = used;
    int shortest = Math.min(min, end - start);
    while (position < end) {
      int run = uniform(position);
      if (run < 0) {
        position -= run;
        if (-run >= shortest) {
          seen = run;
          break;
        }
      } else {
        position += run;
        used = position;
      }
    }
    at = used;
    return used - start;
  }

  /// A run of blocks that are all zero (negative) or all not (positive).
  private int uniform(int from) {
    int to = endOfBlock(from);
    if (isZero(from, to)) {
      return from - endOfZeros(to);
    }
    while (to < end) {
      int next = endOfBlock(to);
      if (isZero(to, next)) {
        break;
      }
      to = next;
    }
    return to - from;
  }

  /// Start of the next block that is not all zero.
  private int endOfZeros(int from) {
    int data = ZeroScan.firstData(buffer, from, end);
    return data == end ? end : Math.max(from, data - insideBlock(data));
  }

  /// The end of the guest-aligned block that contains this buffer index.
  private int endOfBlock(int from) {
    return Math.min(end, from + alignment - insideBlock(from));
  }

  private int insideBlock(int place) {
    return (int) (guest + place) & (alignment - 1);
  }

  private boolean isZero(int from, int to) {
    // Fast path: most data blocks have a non-zero byte at the start.
    if (to - from >= Long.BYTES && buffer.getLong(from) != 0) {
      return false;
    }
    return ZeroScan.firstData(buffer, from, to) == to;
  }
}
