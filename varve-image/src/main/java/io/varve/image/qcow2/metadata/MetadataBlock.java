// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.metadata;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;

/// A cached slice of an L2 table or refcount block. It is small, so that changing one entry does
/// not rewrite a whole cluster.
///
/// Its bytes change only under the layer's exclusive lock and are read under the shared one.
public final class MetadataBlock {
  private static final VarHandle LONG =
      MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.BIG_ENDIAN);

  private static final byte[] NOTHING = new byte[MetadataCache.LARGEST_BLOCK];

  private final long offset;
  private final byte[] bytes;
  private volatile boolean used = true;
  final boolean counts;

  /// Modified, and not yet part of an epoch. Only [MetadataCache] uses this flag and the next.
  boolean dirty;

  /// Part of the epoch that is being written.
  boolean sealed;

  /// @param counts it belongs to a refcount block and not to an L2 table
  MetadataBlock(long offset, byte[] bytes, boolean counts) {
    this.counts = counts;
    this.offset = offset;
    this.bytes = bytes;
  }

  /// Host offset of its first byte.
  public long offset() {
    return offset;
  }

  public byte[] bytes() {
    return bytes;
  }

  /// The big-endian word at a host offset inside this block.
  public long word(long hostOffset) {
    return (long) LONG.get(bytes, (int) (hostOffset - offset));
  }

  /// Counts the words from a host offset, up to `most`, that form the sequence `expected`,
  /// `expected + step` and so on, ignoring the bits in `ignored`.
  public int run(long hostOffset, long most, long ignored, long expected, int step) {
    int start = (int) (hostOffset - offset);
    int end = (int) Math.min(bytes.length, start + most * Long.BYTES);
    long next = expected;
    int at = start;
    while (at < end && ((long) LONG.get(bytes, at) & ~ignored) == next) {
      at += Long.BYTES;
      next += step;
    }
    return (at - start) / Long.BYTES;
  }

  /// Stores the sequence `value`, `value + step` and so on, for up to `most` words within this
  /// block. Returns the number stored.
  int setWords(long hostOffset, long most, long value, int step) {
    int start = (int) (hostOffset - offset);
    int end = (int) Math.min(bytes.length, start + most * Long.BYTES);
    long next = value;
    for (int at = start; at < end; at += Long.BYTES) {
      // Byte by byte, because a short command never leaves the interpreter, where a VarHandle
      // access costs a dozen calls.
      bytes[at] = (byte) (next >>> 56);
      bytes[at + 1] = (byte) (next >>> 48);
      bytes[at + 2] = (byte) (next >>> 40);
      bytes[at + 3] = (byte) (next >>> 32);
      bytes[at + 4] = (byte) (next >>> 24);
      bytes[at + 5] = (byte) (next >>> 16);
      bytes[at + 6] = (byte) (next >>> 8);
      bytes[at + 7] = (byte) next;
      next += step;
    }
    return (end - start) / Long.BYTES;
  }

  /// Counts the consecutive zero words from a host offset, up to `most`.
  public int zeros(long hostOffset, long most) {
    int start = (int) (hostOffset - offset);
    int end = (int) Math.min(bytes.length, start + most * Long.BYTES);
    int other = Arrays.mismatch(bytes, start, end, NOTHING, 0, end - start);
    return (other < 0 ? end - start : other) / Long.BYTES;
  }

  boolean isZero() {
    return isZero(bytes, 0, bytes.length);
  }

  static boolean isZero(byte[] bytes, int start, int length) {
    return Arrays.equals(bytes, start, start + length, NOTHING, 0, length);
  }

  void touch() {
    if (!used) {
      used = true;
    }
  }

  /// Tests and clears the referenced bit of the second-chance clock.
  boolean takeUsed() {
    boolean was = used;
    used = false;
    return was;
  }
}
