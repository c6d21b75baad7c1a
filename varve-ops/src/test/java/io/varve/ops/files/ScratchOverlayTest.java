// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.chain.Chain;
import io.varve.image.raw.RawLayer;
import io.varve.image.storage.internal.MemoryStorage;
import io.varve.nbd.ChainExport;
import io.varve.nbd.Export;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.random.RandomGenerator;

class ScratchOverlayTest {
  /// Not a multiple of the overlay's block size.
  private static final int SIZE = 10 * 4096 + 512;

  @SeededTest
  void readsItsOwnWritesAndLeavesTheBaseUnchanged(Seed seed) throws IOException {
    RandomGenerator random = seed.random();
    byte[] original = new byte[SIZE];
    random.nextBytes(original);
    MemoryStorage storage = MemoryStorage.holding("base", original.clone());
    byte[] expected = original.clone();
    try (Export base = ChainExport.of(Chain.of(List.of(RawLayer.open(storage, true))));
        Export overlay = new ScratchOverlay(base)) {
      for (int i = 0; i < 40; i++) {
        int offset = random.nextInt(SIZE);
        byte[] data = new byte[random.nextInt(1, Math.min(SIZE - offset, 9000) + 1)];
        if (random.nextBoolean()) {
          random.nextBytes(data);
          overlay.write(offset, ByteBuffer.wrap(data));
        } else {
          overlay.zero(offset, data.length, true, false);
        }
        System.arraycopy(data, 0, expected, offset, data.length);
        int from = random.nextInt(SIZE);
        assertThat(read(overlay, from)).isEqualTo(Arrays.copyOfRange(expected, from, SIZE));
      }
      assertThat(read(base, 0)).isEqualTo(original);
    }
  }

  private static byte[] read(Export disk, int from) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(SIZE - from);
    disk.read(from, bytes);
    return bytes.array();
  }
}
