// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static io.varve.image.qcow2.TestImages.fill;
import static io.varve.image.qcow2.TestImages.image;
import static io.varve.image.qcow2.TestImages.open;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.Preallocation;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.storage.internal.CountingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;

class UsageCounterTest {
  private static final int CLUSTER = 64 << 10;

  /// With next to no cache, an entry that is looked at again is read again.
  @Test
  void looksAtEachEntryOfALongRunOnce() throws IOException {
    long size = 1L << 30;
    Qcow2CreateOptions options =
        Qcow2CreateOptions.ofSize(size).withPreallocation(Preallocation.METADATA);
    CountingStorage counted = new CountingStorage(image(options));
    try (Qcow2Layer layer = Qcow2Layer.open(counted, Qcow2Options.readOnly().withCacheBytes(0))) {
      long entries = size / CLUSTER * Long.BYTES;
      long before = counted.counters().snapshot().readBytes();
      assertThat(layer.usage().dataBytes()).isLessThanOrEqualTo(CLUSTER);
      long read = counted.counters().snapshot().readBytes() - before;
      assertThat(read).isBetween(entries, entries + 6 * CLUSTER);
    }
  }

  @Test
  void countsAClusterOnceHoweverItsPartsDiffer() throws IOException {
    MemoryStorage storage =
        image(Qcow2CreateOptions.ofSize(16L * CLUSTER + 512).withExtendedL2(true));
    try (Qcow2Layer layer = open(storage)) {
      // The end of one cluster and the beginning of the next lie side by side.
      fill(layer, CLUSTER - 4096, 8192, 1);
      fill(layer, CLUSTER + 20_480, 2048, 2);
      fill(layer, 5L * CLUSTER, 3 * CLUSTER, 3);
      layer.zero(GuestOffset.of(6L * CLUSTER + 2048), 2048, ZeroMode.KEEP, Below.NOTHING);
      layer.zero(GuestOffset.of(9L * CLUSTER), CLUSTER, ZeroMode.UNMAP, Below.NOTHING);
      fill(layer, 16L * CLUSTER, 512, 4);
      assertThat(layer.usage().dataBytes()).isEqualTo(6L * CLUSTER);
    }
  }

  @Test
  void countsNoRoomThatIsKeptForNothing() throws IOException {
    Qcow2CreateOptions options =
        Qcow2CreateOptions.ofSize(16L * CLUSTER)
            .withExtendedL2(true)
            .withPreallocation(Preallocation.METADATA);
    try (Qcow2Layer layer = open(image(options))) {
      assertThat(layer.usage().dataBytes()).isZero();
      fill(layer, 3L * CLUSTER + 8192, 2048, 1);
      assertThat(layer.usage().dataBytes()).isEqualTo(CLUSTER);
    }
  }

  @Test
  void countsCompressedClustersByTheirCompressedBytes() throws IOException {
    try (Qcow2Layer layer = open(image(Qcow2CreateOptions.ofSize(16L * CLUSTER)))) {
      fill(layer, 0, CLUSTER, 1);
      layer.writeCompressed(GuestOffset.of(CLUSTER), ByteBuffer.allocate(700));
      layer.writeCompressed(GuestOffset.of(2L * CLUSTER), ByteBuffer.allocate(300));
      int packed =
          Qcow2Intake.compressedBytes(GuestOffset.of(CLUSTER), layer)
              + Qcow2Intake.compressedBytes(GuestOffset.of(2L * CLUSTER), layer);
      assertThat(packed).isBetween(1000, 3000);
      assertThat(layer.usage().dataBytes()).isEqualTo((long) CLUSTER + packed);
    }
  }
}
