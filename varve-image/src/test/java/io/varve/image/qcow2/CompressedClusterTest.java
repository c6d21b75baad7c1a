// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static io.varve.image.qcow2.TestImages.fill;
import static io.varve.image.qcow2.TestImages.image;
import static io.varve.image.qcow2.TestImages.open;
import static io.varve.image.qcow2.TestImages.read;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.compress.ClusterPacker;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.time.Instant;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;

class CompressedClusterTest {
  private static final int CLUSTER = 64 << 10;

  /// Half noise, so that any two take the same room.
  private static byte[] content(int seed) {
    byte[] bytes = new byte[CLUSTER];
    byte[] noise = new byte[CLUSTER / 2];
    new Random(seed).nextBytes(noise);
    System.arraycopy(noise, 0, bytes, 0, noise.length);
    return bytes;
  }

  private static long write(Qcow2Layer layer, long at, byte[] content) throws IOException {
    try (ClusterPacker packer = new ClusterPacker(layer.newEncoder(), CLUSTER)) {
      packer.cleared().put(content);
      layer.writeCompressed(GuestOffset.of(at), packer.pack());
    }
    return layer.lookup(GuestOffset.of(at), CLUSTER).hostOffset();
  }

  @Test
  void readsWhatWasWrittenLastToAPlaceThatADeletedSnapshotLeft() throws IOException {
    MemoryStorage storage = image(Qcow2CreateOptions.ofSize(2L << 30));
    try (Qcow2Layer layer = open(storage)) {
      long place = write(layer, 0, content(1));
      layer.snapshots().create("old", Instant.EPOCH);
      fill(layer, 0, CLUSTER, 2);
      try (Layer old = layer.snapshots().view("old")) {
        assertThat(read(old, 0, CLUSTER)).isEqualTo(content(1));
      }
      layer.snapshots().delete("old");
      layer.flush();
      // A new table takes the free cluster in front of that place.
      layer.zero(GuestOffset.of(1L << 30), CLUSTER, ZeroMode.UNMAP, Below.NOTHING);

      boolean reused = false;
      for (int i = 1; i < 8; i++) {
        reused |= write(layer, (long) i * CLUSTER, content(100 + i)) == place;
        assertThat(Arrays.equals(read(layer, (long) i * CLUSTER, CLUSTER), content(100 + i)))
            .as("cluster %d", i)
            .isTrue();
      }
      assertThat(reused).as("a cluster came to the old place").isTrue();
    }
  }
}
