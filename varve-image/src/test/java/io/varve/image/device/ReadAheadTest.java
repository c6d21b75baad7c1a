// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import static io.varve.image.device.TestDisks.bytes;
import static io.varve.image.device.TestDisks.filled;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.IoVector;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.io.ReadAhead;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// Consecutive clusters of the disk are in different layers.
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class ReadAheadTest {
  private static final int CLUSTER = 64 << 10;
  private static final int LAYERS = 4;

  @TempDir Path folder;
  private TestDisks disks;

  @BeforeEach
  void writeLayers() throws IOException {
    disks = new TestDisks(folder);
    try (Chain chain = disks.open(false)) {
      for (int layer = 0; layer < LAYERS; layer++) {
        for (int cluster = layer; cluster < 64; cluster += LAYERS) {
          chain.write(GuestOffset.of((long) cluster * CLUSTER), filled(CLUSTER, cluster + 1));
        }
        chain.addOverlay(disks.addLayer());
      }
    }
    disks.dropCache();
  }

  private static byte[] read(Chain chain, long cluster) throws IOException {
    ByteBuffer buffer = filled(CLUSTER, -1);
    new ChainDevice(chain, false).read(cluster * CLUSTER, buffer);
    return bytes(buffer);
  }

  private static void readSequentially(Chain chain) throws IOException {
    for (int cluster = 0; cluster < 4; cluster++) {
      assertThat(read(chain, cluster)).containsOnly(cluster + 1);
    }
  }

  private static ReadAhead.Result probe(Chain chain, long cluster) {
    return chain.io().readAhead().read(cluster * CLUSTER, IoVector.of(filled(512, 0)), true);
  }

  @Test
  void sequentialReadsFillThePageCacheAhead() throws IOException {
    try (Chain chain = disks.open(false)) {
      readSequentially(chain);
      while (disks.cachedBytes() < 32 * CLUSTER) {
        LockSupport.parkNanos(1_000_000);
      }
      assertThat(read(chain, 20)).containsOnly(21);
    }
  }

  @Test
  void randomReadsStartNoReadAhead() throws IOException {
    try (Chain chain = disks.open(true)) {
      for (int i = 0; i < 64; i++) {
        read(chain, i * 37 % 64);
      }
      for (int cluster = 0; cluster < 64; cluster++) {
        assertThat(probe(chain, cluster)).isEqualTo(ReadAhead.Result.MISS);
      }
    }
  }

  @Test
  void directIoReadsAheadIntoItsOwnBuffers() throws IOException {
    try (Chain chain = disks.open(true)) {
      readSequentially(chain);
      assertThat(probe(chain, 20)).isEqualTo(ReadAhead.Result.HIT);
      assertThat(read(chain, 20)).containsOnly(21);
      assertThat(disks.cachedBytes()).isZero();
    }
  }

  @Test
  void changesReplaceWhatWasReadAhead() throws IOException {
    try (Chain chain = disks.open(true)) {
      readSequentially(chain);
      assertThat(probe(chain, 9)).isEqualTo(ReadAhead.Result.HIT);
      assertThat(probe(chain, 17)).isEqualTo(ReadAhead.Result.HIT);
      assertThat(probe(chain, 25)).isEqualTo(ReadAhead.Result.HIT);
      chain.write(GuestOffset.of(9 * CLUSTER), filled(CLUSTER, 99));
      chain.write(GuestOffset.of(17 * CLUSTER), new ByteBuffer[] {filled(CLUSTER, 98)});
      chain.discard(GuestOffset.of(25 * CLUSTER), CLUSTER);
      assertThat(read(chain, 9)).containsOnly(99);
      assertThat(read(chain, 17)).containsOnly(98);
      assertThat(read(chain, 25)).containsOnly(0);
    }
  }
}
