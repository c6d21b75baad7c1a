// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.testkit.vhost.GuestRam;
import java.nio.ByteBuffer;
import java.util.random.RandomGenerator;

/// Damages valid structures with the values that parsers get wrong.
record Mutator(RandomGenerator random) {
  private static final long[] EDGES = {
    0,
    1,
    16,
    128,
    256,
    512,
    1024,
    4096,
    1 << 16,
    1L << 31,
    1L << 55,
    Long.MIN_VALUE,
    FakeDevice.SIZE / 512,
    GuestRam.BASE,
    GuestRam.BOUNDARY,
    GuestRam.BASE + GuestRam.SIZE
  };

  /// Changes one aligned field of 1, 2, 4 or 8 bytes.
  void mutate(ByteBuffer bytes) {
    int width = 1 << random.nextInt(4);
    if (bytes.limit() < width) {
      return;
    }
    int at = random.nextInt(bytes.limit() / width) * width;
    if (random.nextInt(4) == 0) {
      bytes.put(at, (byte) (bytes.get(at) ^ 1 << random.nextInt(8)));
      return;
    }
    long edge = EDGES[random.nextInt(EDGES.length)];
    long value =
        switch (random.nextInt(5)) {
          case 0 -> random.nextLong();
          case 1 -> edge - random.nextInt(600);
          case 2 -> edge + random.nextInt(-1, 2);
          default -> edge;
        };
    for (int i = 0; i < width; i++) {
      bytes.put(at + i, (byte) (value >> 8 * i));
    }
  }
}
