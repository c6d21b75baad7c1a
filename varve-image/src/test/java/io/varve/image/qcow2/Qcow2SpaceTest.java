// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class Qcow2SpaceTest {

  private static final int MIB = 1 << 20;

  /// Reports the file's length as its space, as CephFS does.
  private static Storage withoutHoles(MemoryStorage storage) throws IOException {
    return new ForwardingStorage(storage.reopen(false)) {
      @Override
      public long allocatedBytes() throws IOException {
        return size();
      }

      @Override
      public boolean hidesHoles() {
        return true;
      }
    };
  }

  @Test
  void freedClustersDoNotCountIfTheFileSystemHidesHoles() throws IOException {
    MemoryStorage storage = TestImages.image(Qcow2CreateOptions.ofSize(16 * MIB));
    try (Qcow2Layer layer = TestImages.open(storage)) {
      TestImages.fill(layer, 0, 8 * MIB, 1);
    }
    long full = Qcow2Space.allocatedBytes(withoutHoles(storage));
    try (Qcow2Layer layer = TestImages.open(storage)) {
      layer.discard(GuestOffset.of(0), 6 * MIB, Below.NOTHING);
    }

    assertThat(storage.size()).isGreaterThan(8 * MIB);
    assertThat(Qcow2Space.allocatedBytes(withoutHoles(storage))).isEqualTo(full - 6 * MIB);
    try (Qcow2Layer layer = Qcow2Layer.open(withoutHoles(storage), Qcow2Options.readOnly())) {
      assertThat(UsageCounter.of(layer).allocatedBytes()).isEqualTo(full - 6 * MIB);
    }
  }

  @Test
  void anotherFormatCountsWithItsLength() throws IOException {
    assertThat(Qcow2Space.allocatedBytes(withoutHoles(MemoryStorage.holding("raw", new byte[MIB]))))
        .isEqualTo(MIB);
  }
}
