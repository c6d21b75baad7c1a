// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.format;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;

/// Reads and writes refcounts of 1, 2, 4, 8, 16, 32 or 64 bits in a refcount block (spec: "Refcount
/// block entry"). Widths below a byte count from the least significant bit; wider ones are big
/// endian. A 64-bit count is an unsigned number in a `long`.
public final class RefcountWidth {
  private static final VarHandle SHORT =
      MethodHandles.byteArrayViewVarHandle(short[].class, ByteOrder.BIG_ENDIAN);
  private static final VarHandle INT =
      MethodHandles.byteArrayViewVarHandle(int[].class, ByteOrder.BIG_ENDIAN);
  private static final VarHandle LONG =
      MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.BIG_ENDIAN);

  /// The maximum number of bytes compared at a time.
  private static final int STEP = 4096;

  private RefcountWidth() {}

  /// Returns the refcount at `index` of a block, or of a byte-aligned part of one.
  public static long get(byte[] block, int index, int order) {
    return switch (order) {
      case 3 -> block[index] & 0xffL;
      case 4 -> (short) SHORT.get(block, index * 2) & 0xffffL;
      case 5 -> (int) INT.get(block, index * 4) & 0xffff_ffffL;
      case 6 -> (long) LONG.get(block, index * 8);
      default -> (block[index >> (3 - order)] >>> shift(index, order)) & mask(order);
    };
  }

  /// Stores `count`, which must fit the width.
  public static void set(byte[] block, int index, int order, long count) {
    switch (order) {
      case 3 -> block[index] = (byte) count;
      case 4 -> SHORT.set(block, index * 2, (short) count);
      case 5 -> INT.set(block, index * 4, (int) count);
      case 6 -> LONG.set(block, index * 8, count);
      default -> {
        int at = index >> (3 - order);
        int shift = shift(index, order);
        int cleared = block[at] & ~(mask(order) << shift);
        block[at] = (byte) (cleared | ((int) count & mask(order)) << shift);
      }
    }
  }

  /// The index of the first of `count` refcounts, starting at `index`, that equals `value`; or -1.
  public static int find(byte[] block, int index, int count, int order, long value) {
    int end = index + count;
    for (int i = index; i < end; i += alike(block, i, end - i, order)) {
      if (get(block, i, order) == value) {
        return i;
      }
    }
    return -1;
  }

  /// The index of the first of `count` refcounts, starting at `index`, that differs from `value`;
  /// or -1.
  public static int findOther(byte[] block, int index, int count, int order, long value) {
    int end = index + count;
    for (int i = index; i < end; i += alike(block, i, end - i, order)) {
      if (get(block, i, order) != value) {
        return i;
      }
    }
    return -1;
  }

  /// The length, from 1 to `count`, of a run of equal refcounts that starts at `index`. It need not
  /// be maximal.
  ///
  /// Adjacent refcounts are usually equal, so this compares the block with itself shifted by one
  /// entry. It takes short steps, because the comparison is interpreted until the JIT compiles it.
  public static int alike(byte[] block, int index, int count, int order) {
    if (order < 3 || count == 1) {
      return 1;
    }
    int width = 1 << (order - 3);
    int from = index * width;
    int last = from + Math.min(STEP, (count - 1) * width);
    int other = Arrays.mismatch(block, from, last, block, from + width, last + width);
    return (other < 0 ? last - from : other) / width + 1;
  }

  /// Sets `count` refcounts, starting at `index`, to the same value.
  public static void fill(byte[] block, int index, int count, int order, long value) {
    if (order < 3) {
      for (int i = index; i < index + count; i++) {
        set(block, i, order, value);
      }
    } else if (count > 0) {
      set(block, index, order, value);
      int width = 1 << (order - 3);
      int from = index * width;
      int length = count * width;
      for (int done = width; done < length; done *= 2) {
        System.arraycopy(block, from, block, from + done, Math.min(done, length - done));
      }
    }
  }

  /// Adds `delta` to `count` refcounts, starting at `index`. Each result must fit the width.
  public static void add(byte[] block, int index, int count, int order, int delta) {
    int end = index + count;
    for (int i = index; i < end; ) {
      int run = alike(block, i, end - i, order);
      fill(block, i, run, order, get(block, i, order) + delta);
      i += run;
    }
  }

  private static int shift(int index, int order) {
    return (index & ((8 >> order) - 1)) << order;
  }

  private static int mask(int order) {
    return (1 << (1 << order)) - 1;
  }
}
