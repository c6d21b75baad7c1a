// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.nio.ByteBuffer;

/// Chooses the polynomial of a new repository. Varve's chunks have a fixed size, but restic needs a
/// random irreducible polynomial of degree 53 over GF(2) for its own backups.

final class ChunkerPolynomial {
  private static final int DEGREE = 53;
  private static final long X = 2;

  private ChunkerPolynomial() {}

  static long random() {
    while (true) {
      long bits = ByteBuffer.wrap(Key.random(Long.BYTES)).getLong();
      long candidate = (bits & ((1L << DEGREE) - 1)) | (1L << DEGREE) | 1;
      if (isIrreducible(candidate)) {
        return candidate;
      }
    }
  }

  /// Rabin's test. For a prime degree n it requires only that the polynomial has no root and
  /// divides x^(2^n) - x.
  static boolean isIrreducible(long polynomial) {
    long power = X;
    for (int i = 0; i < DEGREE; i++) {
      power = square(power, polynomial);
    }
    return power == X && (polynomial & 1) == 1 && Long.bitCount(polynomial) % 2 == 1;
  }

  private static long square(long value, long modulus) {
    long result = 0;
    for (int bit = DEGREE - 1; bit >= 0; bit--) {
      result <<= 1;
      result ^= (result >>> DEGREE) == 0 ? 0 : modulus;
      result ^= ((value >>> bit) & 1) == 0 ? 0 : value;
    }
    return result;
  }
}
