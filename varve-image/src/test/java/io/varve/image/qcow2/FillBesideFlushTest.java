// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static io.varve.image.qcow2.TestImages.check;
import static io.varve.image.qcow2.TestImages.image;
import static io.varve.image.qcow2.TestImages.open;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/// A merge fills a layer whose guest flushes.
class FillBesideFlushTest {
  private static final int CLUSTER = 512;

  /// Guest bytes that one L2 table maps.
  private static final int SPAN = CLUSTER / Long.BYTES * CLUSTER;

  /// Once so many have changed, the layer flushes by itself.
  private static final int TABLES = 2100;

  private final MemoryStorage storage =
      image(Qcow2CreateOptions.ofSize((long) TABLES * SPAN).withClusterBits(9));

  FillBesideFlushTest() throws IOException {}

  private interface Work {
    void run() throws IOException;
  }

  private static FutureTask<Boolean> task(Work work) {
    return new FutureTask<>(() -> {
      work.run();
      return true;
    });
  }

  @Test
  void theMergeDoesNotWaitForAFlushThatWaitsForTheMerge() throws Exception {
    Qcow2Layer layer = open(storage);
    FutureTask<Boolean> flush = task(layer::flush);
    FutureTask<Boolean> merge = task(() -> new Qcow2Intake(layer).alone(() -> fill(layer, flush)));
    Thread.ofPlatform().daemon().start(merge);

    assertThat(merge.get(60, TimeUnit.SECONDS)).isTrue();
    assertThat(flush.get(60, TimeUnit.SECONDS)).isTrue();

    layer.close();
    assertThat(check(storage).sound()).isTrue();
  }

  /// Changes more than may wait, while a guest's flush waits for the layer's lock.
  private static boolean fill(Qcow2Layer layer, Runnable flush) throws IOException {
    Thread.ofPlatform().daemon().start(flush);
    while (!layer.lock().isAwaited()) {
      Thread.onSpinWait();
    }
    for (int i = 0; i < TABLES; i++) {
      layer.zero(GuestOffset.of((long) i * SPAN), CLUSTER, ZeroMode.UNMAP, Below.NOTHING);
    }
    return true;
  }
}
