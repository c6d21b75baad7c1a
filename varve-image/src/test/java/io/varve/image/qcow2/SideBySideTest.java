// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static io.varve.image.qcow2.TestImages.check;
import static io.varve.image.qcow2.TestImages.image;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.KeySource;
import io.varve.image.qcow2.compress.ClusterPacker;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Guests that write to the same new clusters at the same time.
class SideBySideTest {
  private static final int GUESTS = 4;
  private static final int SECTOR = 512;
  private static final int CLUSTER = 16 << 10;
  private static final int CLUSTERS = 60;
  private static final byte BASE = 9;

  /// Shows one byte everywhere.
  private static final Below BELOW =
      new Below() {
        @Override
        public boolean isNothing() {
          return false;
        }

        @Override
        public void read(GuestOffset at, ByteBuffer dst) {
          while (dst.hasRemaining()) {
            dst.put(BASE);
          }
        }

        @Override
        public boolean readsAsZero(GuestOffset at, long length) {
          return false;
        }
      };

  /// Lets others go on in the midst of a write.
  private static final class Slow extends ForwardingStorage {
    Slow(Storage inner) {
      super(inner);
    }

    @Override
    public void write(long position, ByteBuffer src) throws IOException {
      LockSupport.parkNanos(1);
      super.write(position, src);
    }
  }

  /// Guest `number` has a sector of its own in each cluster.
  private static Void write(Qcow2Layer layer, int number) throws IOException {
    for (int i = 0; i < CLUSTERS; i++) {
      byte[] bytes = new byte[SECTOR];
      Arrays.fill(bytes, (byte) (number + 1));
      long at = (long) i * CLUSTER + number * 3L * SECTOR;
      layer.write(GuestOffset.of(at), ByteBuffer.wrap(bytes), BELOW);
    }
    return null;
  }

  @ParameterizedTest
  @CsvSource({
    "false,false,plain",
    "true,false,plain",
    "false,true,plain",
    "true,true,plain",
    "false,false,encrypted",
    "false,true,encrypted",
    "true,true,encrypted",
    "false,false,data file",
    "true,false,data file"
  })
  void eachFindsWhatItWroteBesideTheOthers(boolean subclusters, boolean shared, String data)
      throws Exception {
    KeySource key = _ -> new byte[] {1, 2, 3};
    MemoryStorage storage =
        image(
            Qcow2CreateOptions.ofSize((long) CLUSTERS * CLUSTER)
                .withClusterBits(14)
                .withExtendedL2(subclusters)
                .withEncryption(data.equals("encrypted") ? NewEncryption.legacyAes(key) : null)
                .withDataFile(data.equals("data file") ? "data" : null, false));
    Qcow2Options options =
        Qcow2Options.readWrite()
            .withLegacyAesWrites(true)
            .withKeys(key)
            .withDataFile((_, _) -> new Slow(new MemoryStorage("data")));
    try (Qcow2Layer layer =
            Qcow2Layer.open(new Slow(ForwardingStorage.handleOn(storage)), options);
        ExecutorService threads = Executors.newFixedThreadPool(GUESTS)) {
      if (shared) {
        layer.write(GuestOffset.ZERO, ByteBuffer.allocate(CLUSTERS * CLUSTER), BELOW);
        layer.snapshots().create("shared", Instant.EPOCH);
      }
      List<Callable<Void>> guests = new ArrayList<>();
      for (int i = 0; i < GUESTS; i++) {
        int number = i;
        guests.add(() -> write(layer, number));
      }
      for (Future<Void> guest : threads.invokeAll(guests)) {
        guest.get();
      }
      for (int i = 0; i < CLUSTERS; i++) {
        for (int guest = 0; guest < GUESTS; guest++) {
          ByteBuffer found = ByteBuffer.allocate(SECTOR);
          layer.readHeld(GuestOffset.of((long) i * CLUSTER + guest * 3L * SECTOR), found);
          assertThat(found.array()).as("guest %d, cluster %d", guest, i).containsOnly(guest + 1);
        }
      }
    }
    assertThat(check(storage).corruptions()).isZero();
    assertThat(check(storage).leaks()).isZero();
  }

  /// Stops the first read or flush of a writer until it is let go on.
  private static final class Halting extends ForwardingStorage {
    private final CountDownLatch halted = new CountDownLatch(1);
    private final CountDownLatch goOn = new CountDownLatch(1);
    private volatile Thread writer = Thread.currentThread();

    Halting(Storage inner) {
      super(inner);
    }

    @Override
    public void read(long position, ByteBuffer dst) throws IOException {
      halt();
      super.read(position, dst);
    }

    @Override
    public void flush() throws IOException {
      halt();
      super.flush();
    }

    private void halt() throws IOException {
      if (Thread.currentThread() == writer && halted.getCount() > 0) {
        halted.countDown();
        try {
          assertThat(goOn.await(60, TimeUnit.SECONDS)).as("another read was done").isTrue();
        } catch (InterruptedException e) {
          throw new IOException(e);
        }
      }
    }
  }

  /// @param packed the cluster is compressed, else a snapshot shares it
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void othersReadWhileAClusterIsCopiedToItsNewPlace(boolean packed) throws Exception {
    MemoryStorage storage = image(Qcow2CreateOptions.ofSize(4 * CLUSTER).withClusterBits(14));
    byte[] first = new byte[CLUSTER];
    Arrays.fill(first, BASE);
    try (Qcow2Layer layer = TestImages.open(storage)) {
      layer.write(GuestOffset.of(CLUSTER), ByteBuffer.wrap(first), Below.NOTHING);
      if (packed) {
        try (ClusterPacker packer = new ClusterPacker(layer.newEncoder(), CLUSTER)) {
          packer.cleared().put(first);
          layer.writeCompressed(GuestOffset.ZERO, Objects.requireNonNull(packer.pack()));
        }
      } else {
        layer.write(GuestOffset.ZERO, ByteBuffer.wrap(first), Below.NOTHING);
        layer.snapshots().create("before", Instant.EPOCH);
        // The table is copied under the lock, with the first write to what it maps.
        layer.write(GuestOffset.of(2 * CLUSTER), ByteBuffer.wrap(first), Below.NOTHING);
      }
    }
    Halting halting = new Halting(ForwardingStorage.handleOn(storage));
    halting.writer = null;
    try (Qcow2Layer layer = Qcow2Layer.open(halting, Qcow2Options.readWrite())) {
      layer.readHeld(GuestOffset.of(CLUSTER), ByteBuffer.allocate(SECTOR));
      layer.write(GuestOffset.of(3 * CLUSTER), ByteBuffer.allocate(SECTOR), Below.NOTHING);
      FutureTask<Void> write =
          new FutureTask<>(() -> {
            halting.writer = Thread.currentThread();
            layer.write(GuestOffset.of(SECTOR), ByteBuffer.allocate(SECTOR), Below.NOTHING);
            return null;
          });
      Thread.ofPlatform().start(write);
      assertThat(halting.halted.await(60, TimeUnit.SECONDS)).isTrue();
      layer.readHeld(GuestOffset.of(CLUSTER), ByteBuffer.allocate(SECTOR));
      halting.goOn.countDown();
      write.get();

      ByteBuffer found = ByteBuffer.allocate(CLUSTER);
      layer.readHeld(GuestOffset.ZERO, found);
      Arrays.fill(first, SECTOR, 2 * SECTOR, (byte) 0);
      assertThat(found.array()).isEqualTo(first);
    }
    assertThat(check(storage).corruptions()).isZero();
    assertThat(check(storage).leaks()).isZero();
  }

  @Test
  void othersReadWhileWhatWasWrittenBeforeASnapshotIsFlushed() throws Exception {
    MemoryStorage storage = image(Qcow2CreateOptions.ofSize(4 * CLUSTER).withClusterBits(14));
    Halting halting = new Halting(ForwardingStorage.handleOn(storage));
    halting.writer = null;
    try (Qcow2Layer layer = Qcow2Layer.open(halting, Qcow2Options.readWrite())) {
      layer.write(GuestOffset.ZERO, ByteBuffer.allocate(CLUSTER), Below.NOTHING);
      FutureTask<InternalSnapshot> snapshot =
          new FutureTask<>(() -> {
            halting.writer = Thread.currentThread();
            return layer.snapshots().create("one", Instant.EPOCH);
          });
      Thread.ofPlatform().start(snapshot);
      assertThat(halting.halted.await(60, TimeUnit.SECONDS)).isTrue();
      layer.readHeld(GuestOffset.ZERO, ByteBuffer.allocate(SECTOR));
      halting.goOn.countDown();
      assertThat(snapshot.get().name()).isEqualTo("one");
    }
  }
}
