// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import static io.varve.image.qcow2.TestImages.image;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Preallocation;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.internal.CountingStorage;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class KeeperGrowthTest {
  /// With next to no cache, an entry that is looked at again is read again.
  @Test
  void looksAtEachEntryOfALongRunOnce() throws IOException {
    long size = 256L << 20;
    long table = size / (64 << 10) * 16;
    Qcow2CreateOptions options =
        Qcow2CreateOptions.ofSize(size)
            .withExtendedL2(true)
            .withPreallocation(Preallocation.METADATA);
    CountingStorage counted = new CountingStorage(image(options));
    try (Qcow2Layer layer = Qcow2Layer.open(counted, Qcow2Options.readOnly().withCacheBytes(0))) {
      KeeperGrowth growth = new KeeperGrowth(layer);
      long before = counted.counters().snapshot().readBytes();
      growth.filled(0, size);
      assertThat(growth.bytes()).isEqualTo(size);
      assertThat(counted.counters().snapshot().readBytes() - before).isBetween(table, 4 * table);
    }
  }
}
