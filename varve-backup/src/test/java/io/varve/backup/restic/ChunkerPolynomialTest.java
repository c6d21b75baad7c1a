// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ChunkerPolynomialTest {
  /// The example in restic's design document.
  private static final long IRREDUCIBLE = 0x25b468838dcb75L;

  @Test
  void onlyIrreduciblePolynomialsPass() {
    assertThat(ChunkerPolynomial.isIrreducible(IRREDUCIBLE)).isTrue();
    // (x^2 + x + 1)(x^51 + x^5 + 1) has no root.
    long factor = (1L << 51) | (1 << 5) | 1;
    assertThat(ChunkerPolynomial.isIrreducible(factor ^ (factor << 1) ^ (factor << 2))).isFalse();
    assertThat(Long.highestOneBit(ChunkerPolynomial.random())).isEqualTo(1L << 53);
  }
}
