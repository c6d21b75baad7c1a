// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.SeededTest;
import java.util.Arrays;
import java.util.random.RandomGenerator;
import org.bouncycastle.crypto.params.KeyParameter;

class Poly1305Test {
  private static final long[] EXTREMES = {0, 0, 1, 2, 4, 5, -1, -1, -1, -2, -5, -6, Long.MIN_VALUE};

  /// Random limbs almost never carry through a whole limb, or reach the modulus.
  private static byte[] bytes(RandomGenerator random, int length, boolean extreme) {
    byte[] bytes = new byte[length];
    long limb = 0;
    for (int i = 0; i < length; i++) {
      if (i % Long.BYTES == 0) {
        limb = extreme ? EXTREMES[random.nextInt(EXTREMES.length)] : random.nextLong();
      }
      bytes[i] = (byte) (limb >>> (8 * (i % Long.BYTES)));
    }
    return bytes;
  }

  @SeededTest(1)
  void itAgreesWithBouncyCastle(RandomGenerator random) {
    for (int i = 0; i < 200_000; i++) {
      byte[] key = bytes(random, 32, i % 4 != 0);
      int length = random.nextInt(i % 101 == 0 ? 10_000 : 70);
      int offset = 8 * random.nextInt(3);
      byte[] message = bytes(random, offset + length + 3, i % 3 != 0);
      var reference = new org.bouncycastle.crypto.macs.Poly1305();
      reference.init(new KeyParameter(key));
      reference.update(message, offset, length);
      byte[] expected = new byte[16];
      reference.doFinal(expected, 0);
      assertThat(Poly1305.mac(key, message, offset, length))
          .as(() -> Arrays.toString(key) + " " + Arrays.toString(message))
          .isEqualTo(expected);
    }
  }
}
