// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.serve.DiskSettings;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.device.BlockDevice;
import io.varve.image.device.ChainDevice;
import io.varve.image.device.RequestQueue;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class IoLimiterTest {
  private static final long SECOND = 1_000_000_000;

  /// Starts close to an overflow, as `System.nanoTime` may.
  private long now = Long.MAX_VALUE - SECOND;

  private Runnable whileWaiting = () -> {};
  private final DiskMeter meter = new DiskMeter();
  private final IoLimiter limiter =
      new IoLimiter(
          new IoLimiter.Time() {
            @Override
            public long nanos() {
              return now;
            }

            @Override
            public void await(Object monitor, long nanos) {
              now += Math.min(nanos, SECOND);
              whileWaiting.run();
            }
          },
          meter);

  private long millisFor(int requests, long bytes) throws IOException {
    long began = now;
    for (int i = 0; i < requests; i++) {
      limiter.admit(bytes);
    }
    return (now - began) / 1_000_000;
  }

  @Test
  void eachRequestOfADeviceIsChargedOnce(@TempDir Path folder) throws IOException {
    Path file = Files.write(folder.resolve("disk"), new byte[1 << 20]);
    try (Chain chain =
        Chain.open(file, LayerFormat.RAW, ChainOptions.readWrite(OpenGate.closed()))) {
      BlockDevice device = new GatedDevice(new ChainDevice(chain, false), meter, limiter);
      limiter.set(new DiskSettings(10, 0));
      now += SECOND;
      long began = now;
      try (RequestQueue queue = new RequestQueue()) {
        for (int i = 0; i < 3; i++) {
          queue.write(
              device, 0, new ByteBuffer[] {ByteBuffer.allocateDirect(512)}, Assertions::assertNull);
          queue.drain();
          queue.read(
              device, 0, new ByteBuffer[] {ByteBuffer.allocateDirect(512)}, Assertions::assertNull);
          queue.drain();
          device.zero(0, 512, true, false);
          device.discard(0, 512);
          device.flush();
        }
      }
      assertThat(now - began).isEqualTo(SECOND);
    }
  }

  @Test
  void noLimitNeverWaits() throws IOException {
    assertThat(millisFor(1000, 1 << 30)).isZero();
  }

  @Test
  void theStricterLimitDecides() throws IOException {
    limiter.set(new DiskSettings(100, 10 << 20));
    now += SECOND;
    // The first request is free, and so is a burst of 100 ms.
    assertThat(millisFor(501, 4096)).isEqualTo(4900);
    assertThat(meter.throttledNanos()).isEqualTo(4_900_000_000L);
    now += 60 * SECOND;
    assertThat(millisFor(51, 1 << 20)).isEqualTo(4900);
  }

  @Test
  void anIdleDiskEarnsOnlyAShortBurst() throws IOException {
    limiter.set(new DiskSettings(1000, 0));
    now += 3600 * SECOND;
    assertThat(millisFor(101, 0)).isZero();
    assertThat(millisFor(100, 0)).isEqualTo(100);
  }

  @Test
  void settingTheSameLimitsAgainForgivesNothing() throws IOException {
    limiter.set(new DiskSettings(0, 1 << 20));
    whileWaiting = () -> limiter.set(new DiskSettings(0, 1 << 20));
    assertThat(millisFor(2, 32 << 20)).isEqualTo(32_000);
  }

  @Test
  void aWaitingRequestIsAdmittedWhenTheDiskCloses() throws IOException {
    limiter.set(new DiskSettings(0, 1 << 20));
    whileWaiting = limiter::lift;
    assertThat(millisFor(2, 32 << 20)).isEqualTo(1000);
    limiter.set(new DiskSettings(10, 0));
    assertThat(millisFor(100, 0)).isZero();
  }
}
