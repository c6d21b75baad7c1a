// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.backup.store.Digests;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;

/// The one-time authenticator of RFC 8439, with 64-bit limbs. No branch or address depends on the
/// key or the content.
///
/// The JDK does not export its implementation. That of Bouncy Castle took a fifth of a backup's CPU
/// time, and the JVM verifies the signature of its jar at each start.
final class Poly1305 {
  private static final int BLOCK = 16;
  private static final VarHandle LONGS =
      MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.LITTLE_ENDIAN);

  /// The clamped multiplier. Each limb is below 2^60, and `r1` is divisible by 4.
  private final long r0;

  private final long r1;

  /// The accumulator, partly reduced modulo 2^130 - 5: `h2` is at most 4.
  private long h0;

  private long h1;
  private long h2;

  private Poly1305(byte[] key) {
    r0 = word(key, 0) & 0x0fff_fffc_0fff_ffffL;
    r1 = word(key, 8) & 0x0fff_fffc_0fff_fffcL;
  }

  /// @param key the 32 bytes `r || s`
  static byte[] mac(byte[] key, byte[] message, int offset, int length) {
    Poly1305 state = new Poly1305(key);
    int whole = length - length % BLOCK;
    for (int at = 0; at < whole; at += Digests.SLICE) {
      state.absorb(message, offset + at, Math.min(Digests.SLICE, whole - at), 1);
    }
    if (whole < length) {
      byte[] last = new byte[BLOCK];
      System.arraycopy(message, offset + whole, last, 0, length - whole);
      last[length - whole] = 1;
      state.absorb(last, 0, BLOCK, 0);
    }
    return state.finish(word(key, 16), word(key, 24));
  }

  private static long word(byte[] bytes, int offset) {
    return (long) LONGS.get(bytes, offset);
  }

  /// The carry out of `sum`, which is `a + b` plus 0 or 1.
  private static long carry(long a, long b, long sum) {
    return ((a & b) | ((a | b) & ~sum)) >>> 63;
  }

  /// For each block, `h = (h + block + top * 2^128) * r`.
  private void absorb(byte[] message, int offset, int length, long top) {
    // 2^128 * r1 is congruent to 5 * r1 / 4.
    long s1 = r1 + (r1 >>> 2);
    for (int at = offset; at < offset + length; at += BLOCK) {
      long m0 = word(message, at);
      long m1 = word(message, at + 8);
      long a0 = h0 + m0;
      long a1 = h1 + m1 + carry(h0, m0, a0);
      long a2 = h2 + top + carry(h1, m1, a1);

      long x = a0 * r0;
      long y = a1 * s1;
      long d0 = x + y;
      // Below 2^64, because a2 is at most 6.
      long up =
          Math.unsignedMultiplyHigh(a0, r0)
              + Math.unsignedMultiplyHigh(a1, s1)
              + carry(x, y, d0)
              + a2 * s1;
      x = a0 * r1;
      y = a1 * r0;
      long middle = x + y;
      long d1 = middle + up;
      long d2 =
          Math.unsignedMultiplyHigh(a0, r1)
              + Math.unsignedMultiplyHigh(a1, r0)
              + carry(x, y, middle)
              + carry(middle, up, d1)
              + a2 * r0;

      // 2^130 is congruent to 5.
      long folded = (d2 >>> 2) * 5;
      h0 = d0 + folded;
      h1 = d1 + carry(d0, folded, h0);
      h2 = (d2 & 3) + carry(d1, 0, h1);
    }
  }

  private byte[] finish(long s0, long s1) {
    // The accumulator is not fully reduced if adding 5 reaches 2^130.
    long g0 = h0 + 5;
    long g1 = h1 + carry(h0, 5, g0);
    long mask = -((h2 + carry(h1, 0, g1)) >>> 2);
    long low = (g0 & mask) | (h0 & ~mask);
    long high = (g1 & mask) | (h1 & ~mask);
    byte[] mac = new byte[BLOCK];
    LONGS.set(mac, 0, low + s0);
    LONGS.set(mac, 8, high + s1 + carry(low, s0, low + s0));
    return mac;
  }
}
