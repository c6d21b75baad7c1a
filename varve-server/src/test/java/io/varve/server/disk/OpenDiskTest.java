// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.HeldDisk;
import java.time.InstantSource;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class OpenDiskTest {
  /// The opening waits for a verb, and the verb asks what is open.
  @Test
  @Timeout(20)
  void aDiskThatIsBeingOpenedKeepsNobodyWaiting() throws Exception {
    CountDownLatch opening = new CountDownLatch(1);
    CountDownLatch verb = new CountDownLatch(1);
    AtomicBoolean opened = new AtomicBoolean();
    Supplier<HeldDisk> opener =
        () -> {
          opening.countDown();
          try {
            verb.await();
          } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
          }
          opened.set(true);
          throw new IllegalStateException("there is no disk here");
        };
    DiskHost.Known known = new DiskHost.Known(DiskAddress.parse("p/a"), "key", UUID.randomUUID());
    OpenDisk disk = new OpenDisk(known, new DiskMeter(), null, InstantSource.system(), _ -> {});
    Thread client =
        Thread.ofPlatform()
            .start(() -> {
              try {
                disk.pin(opener);
              } catch (Exception _) {
                // As above.
              }
            });
    opening.await();
    assertThat(disk.heldNow()).isNull();
    assertThat(opened).isFalse();
    verb.countDown();
    client.join();
  }
}
