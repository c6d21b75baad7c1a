// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.ByteBuffer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ZeroScanTest {
  private static final int LENGTH = 300_000;
  private static final int FROM = 77;

  /// Around the ends of the steps, which get longer.
  @ParameterizedTest
  @ValueSource(ints = {FROM, 4172, 4173, 12364, 12365, 28749, 126_000, 200_000, LENGTH - 1})
  void findsTheOneByteThatDiffers(int place) {
    ByteBuffer bytes = ByteBuffer.allocateDirect(LENGTH);
    ByteBuffer zeros = ByteBuffer.allocateDirect(LENGTH);
    bytes.put(FROM - 1, (byte) 1).put(place, (byte) 1);

    assertThat(ZeroScan.firstData(bytes, FROM, LENGTH)).isEqualTo(place);
    assertThat(ZeroScan.firstData(bytes, FROM, place)).isEqualTo(place);
    assertThat(ZeroScan.firstData(bytes, place + 1, LENGTH)).isEqualTo(LENGTH);

    bytes.put(FROM - 1, (byte) 0);
    assertThat(ZeroScan.mismatch(bytes, zeros, LENGTH)).isEqualTo(place);
    assertThat(ZeroScan.mismatch(bytes, zeros, place)).isEqualTo(-1);
  }
}
