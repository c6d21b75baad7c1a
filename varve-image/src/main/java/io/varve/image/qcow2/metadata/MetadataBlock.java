// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.metadata;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;

/// A piece of an L2 table or a refcount block in memory, so small that one changed entry does not
/// cost the write of a whole cluster.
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

  /// A change waits for an epoch. Only [MetadataCache] uses this flag and the next.
  boolean dirty;

  /// An epoch is bringing it to the disk.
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

  /// How many words from a host offset on, of `most`, are what is expected: without the bits of
  /// `ignored` the first is `expected`, and each next one `step` more.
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

  /// Stores `most` words from a host offset on, or as many as this block holds, each by `step`
  /// larger than the one before it; returns how many.
  int setWords(long hostOffset, long most, long value, int step) {
    int start = (int) (hostOffset - offset);
    int end = (int) Math.min(bytes.length, start + most * Long.BYTES);
    long next = value;
    for (int at = start; at < end; at += Long.BYTES) {
      // Byte by byte: a short command is over before more than the interpreter has seen this, and
      // to that a VarHandle is a dozen calls.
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

  /// How many words from a host offset on, of `most`, are zero.
  public int zeros(long hostOffset, long most) {
    int start = (int) (hostOffset - offset);
    int end = (int) Math.min(bytes.length, start + most * Long.BYTES);
    int other = Arrays.mismatch(bytes, start, end, NOTHING, 0, end - start);
    return (other < 0 ? end - start : other) / Long.BYTES;
  }

  boolean isZero() {
    return zeros(offset, bytes.length / Long.BYTES) == bytes.length / Long.BYTES;
  }

  void touch() {
    if (!used) {
      used = true;
    }
  }

  /// Second-chance clock: true if it was used since the last pass, and forgets that.
  boolean takeUsed() {
    boolean was = used;
    used = false;
    return was;
  }
}
