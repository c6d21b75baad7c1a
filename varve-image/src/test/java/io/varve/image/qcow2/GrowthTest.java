// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static io.varve.image.qcow2.TestImages.image;
import static io.varve.image.qcow2.TestImages.open;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;

class GrowthTest {
  private static final long TERABYTE = 1L << 40;

  /// Counts how often it is asked whether it is zero.
  private static final class Asked implements Below {
    private long times;

    @Override
    public boolean isNothing() {
      return true;
    }

    @Override
    public void read(GuestOffset at, ByteBuffer dst) throws IOException {
      Below.NOTHING.read(at, dst);
    }

    @Override
    public boolean readsAsZero(GuestOffset at, long length) {
      times++;
      return true;
    }
  }

  /// An L2 table maps 512 MiB at clusters of 64 KiB.
  @Test
  void aDiskThatGrowsLooksAtTablesAndNotAtClusters() throws IOException {
    MemoryStorage storage = image(Qcow2CreateOptions.ofSize(1 << 30));
    Asked below = new Asked();
    try (Qcow2Layer layer = open(storage)) {
      layer.resize(3 * TERABYTE, below);
      assertThat(layer.size()).isEqualTo(3 * TERABYTE);
    }
    assertThat(below.times).isLessThanOrEqualTo(3 * TERABYTE >> 29);
  }
}
