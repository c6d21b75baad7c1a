// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import static io.varve.image.device.TestDisks.bytes;
import static io.varve.image.device.TestDisks.filled;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.ffi.IoMemory;
import io.varve.ffi.aio.IoRing;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Phaser;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Timeout(120)
class RequestQueueTest {
  private static final int CLUSTER = 64 << 10;

  private final RequestQueue queue = new RequestQueue();
  private final List<Exception> failures = new ArrayList<>();
  private int completed;

  @TempDir Path folder;
  private TestDisks disks;

  @BeforeEach
  void createDisks() {
    disks = new TestDisks(folder);
  }

  @AfterEach
  void closeQueue() {
    System.clearProperty(IoRing.PROPERTY);
    queue.close();
    assertThat(failures).isEmpty();
  }

  private void done(@Nullable Exception failure) {
    completed++;
    if (failure != null) {
      failures.add(failure);
    }
  }

  private ByteBuffer startRead(BlockIo device, long offset, int length) {
    ByteBuffer buffer = filled(length, -1);
    queue.read(device, offset, new ByteBuffer[] {buffer.duplicate()}, this::done);
    return buffer;
  }

  /// Counts the requests that need a worker.
  private record Counted(BlockIo device, AtomicInteger blocking) implements BlockIo {
    Counted(Chain chain) {
      this(new ChainDevice(chain, false), new AtomicInteger());
    }

    @Override
    public void read(long offset, ByteBuffer... targets) throws IOException {
      blocking.incrementAndGet();
      device.read(offset, targets);
    }

    @Override
    public void write(long offset, ByteBuffer... sources) throws IOException {
      blocking.incrementAndGet();
      device.write(offset, sources);
    }

    @Override
    public Attempt tryWrite(long offset, ByteBuffer[] sources, AsyncIo async) throws IOException {
      return device.tryWrite(offset, sources, async);
    }

    @Override
    public Attempt tryRead(long offset, ByteBuffer[] targets, AsyncIo async) throws IOException {
      return device.tryRead(offset, targets, async);
    }
  }

  private static void assumeIoUring() {
    IoRing ring = IoRing.open(1);
    if (ring != null) {
      ring.close();
    }
    assumeTrue(ring != null, "io_uring is disabled");
  }

  @Test
  void blockingReadsAndWritesOverlap() {
    Phaser all = new Phaser(32);
    BlockIo device =
        new BlockIo() {
          @Override
          public void read(long offset, ByteBuffer... targets) {
            all.arriveAndAwaitAdvance();
          }

          @Override
          public void write(long offset, ByteBuffer... sources) {
            all.arriveAndAwaitAdvance();
          }
        };
    for (int i = 0; i < 16; i++) {
      queue.read(device, 0, new ByteBuffer[0], this::done);
      queue.write(device, 0, new ByteBuffer[0], this::done);
    }
    queue.drain();
    assertThat(completed).isEqualTo(32);
  }

  @Test
  void aFailureReachesItsCompletion() {
    IOException failure = new IOException("broken");
    queue.run(
        () -> {
          throw failure;
        },
        this::done);
    queue.drain();
    assertThat(failures).containsExactly(failure);
    failures.clear();
  }

  @ParameterizedTest
  @CsvSource({"false, 0", "true, 1"})
  void theSecondThreadCopiesCachedDataAndNeverWaits(boolean direct, int workers)
      throws IOException {
    try (Chain chain = disks.open(direct)) {
      chain.write(GuestOffset.of(0), filled(CLUSTER, 7));
      Counted device = new Counted(chain);
      ByteBuffer read = filled(CLUSTER, -1);

      queue.readOnSecondThread(device, 0, new ByteBuffer[] {read.duplicate()}, this::done);
      queue.drain();

      assertThat(completed).isOne();
      assertThat(bytes(read)).containsOnly(7);
      assertThat(device.blocking).hasValue(workers);
    }
  }

  @Test
  void cachedReadsAreServedInline() throws IOException {
    try (Chain chain = disks.open(false)) {
      chain.write(GuestOffset.of(0), filled(CLUSTER, 7));
      ByteBuffer read = startRead(new Counted(chain), 0, CLUSTER);
      assertThat(completed).isOne();
      assertThat(bytes(read)).containsOnly(7);
    }
  }

  @ParameterizedTest
  @CsvSource({"true, 0", "false, 1"})
  void aDirectReadUsesIoUringOrElseAWorker(boolean ring, int workers) throws IOException {
    assumeIoUring();
    System.setProperty(IoRing.PROPERTY, String.valueOf(ring));
    try (Chain chain = disks.open(true)) {
      chain.write(GuestOffset.of(0), filled(4 << 20, 7));
      Counted device = new Counted(chain);
      ByteBuffer read = startRead(device, 0, 4 << 20);
      assertThat(completed).isZero();
      queue.drain();
      assertThat(read.mismatch(filled(4 << 20, 7))).isEqualTo(-1);
      assertThat(device.blocking).hasValue(workers);
    }
  }

  @ParameterizedTest
  @CsvSource({"true, 0", "false, 32"})
  void directOverwritesUseIoUringOrElseWorkers(boolean ring, int workers) throws IOException {
    assumeIoUring();
    System.setProperty(IoRing.PROPERTY, String.valueOf(ring));
    try (Chain chain = disks.open(true)) {
      chain.write(GuestOffset.of(0), filled(32 * CLUSTER, 1));
      Counted device = new Counted(chain);
      overwrite(device, 2);
      queue.drain();
      assertThat(device.blocking).hasValue(workers);
      ByteBuffer read = startRead(device, 0, 32 * CLUSTER);
      queue.drain();
      assertThat(read.mismatch(filled(32 * CLUSTER, 2))).isEqualTo(-1);
    }
  }

  private void overwrite(BlockIo device, int value) {
    ByteBuffer data = filled(CLUSTER, value);
    for (long cluster = 0; cluster < 32; cluster++) {
      queue.write(device, cluster * CLUSTER, new ByteBuffer[] {data.duplicate()}, this::done);
    }
  }

  @Test
  void aSnapshotNeedsNoHelpFromTheFrontEndAndStaysFrozen() throws IOException {
    try (Chain chain = disks.open(true)) {
      chain.write(GuestOffset.of(0), filled(32 * CLUSTER, 1));
      Path overlay = disks.addLayer();
      overwrite(new Counted(chain), 2);
      chain.addOverlay(overlay);
      byte[] frozen = Files.readAllBytes(disks.layer(0));
      queue.drain();
      assertThat(Arrays.mismatch(Files.readAllBytes(disks.layer(0)), frozen)).isEqualTo(-1);
      ByteBuffer read = startRead(new Counted(chain), 0, 32 * CLUSTER);
      queue.drain();
      assertThat(read.mismatch(filled(32 * CLUSTER, 2))).isEqualTo(-1);
    }
  }

  @Test
  void aHoldThatWaitsKeepsNewRequestsOut() throws InterruptedException {
    RequestGate gate = new RequestGate();
    gate.enter();
    Thread holder = Thread.ofPlatform().start(gate::hold);
    while (holder.getState() != Thread.State.WAITING) {
      Thread.onSpinWait();
    }
    assertThat(gate.tryEnter()).isFalse();
    gate.leave();
    holder.join();
    gate.release();
    assertThat(gate.tryEnter()).isTrue();
  }

  @Test
  void aReadInFlightNeverReturnsTheNextOwnerOfItsCluster() throws IOException {
    try (Chain chain = disks.open(true)) {
      chain.write(GuestOffset.of(0), filled(CLUSTER, 1));
      long host = chain.where(GuestOffset.of(0), CLUSTER).hostOffset();
      ByteBuffer read = startRead(new Counted(chain), 0, CLUSTER);
      chain.discard(GuestOffset.of(0), CLUSTER);
      chain.flush();
      long other = 0;
      do {
        other += CLUSTER;
        chain.write(GuestOffset.of(other), filled(CLUSTER, 2));
      } while (chain.where(GuestOffset.of(other), CLUSTER).hostOffset() != host);
      queue.drain();
      assertThat(bytes(read)).containsOnly(0);
    }
  }

  @Test
  void aReadInFlightSurvivesTheMergeOfItsLayer() throws IOException {
    try (Chain chain = disks.open(true)) {
      chain.write(GuestOffset.of(0), filled(CLUSTER, 1));
      chain.addOverlay(disks.addLayer());
      ByteBuffer read = startRead(new Counted(chain), 0, CLUSTER);
      chain.keep(GuestOffset.of(0), CLUSTER);
      chain.layersReplaced(List.of(disks.layer(0)), disks.layer(1));
      // It gets the number of the descriptor that was closed.
      try (Chain other = new TestDisks(Files.createDirectory(folder.resolve("o"))).open(true)) {
        other.write(GuestOffset.of(0), filled(CLUSTER, 2));
        queue.drain();
      }
      assertThat(bytes(read)).containsOnly(1);
    }
  }

  @Test
  void directIoLeavesThePageCacheEmpty() throws IOException {
    disks.addLayer();
    disks.dropCache();
    try (Chain chain = disks.open(true)) {
      assertThat(chain.directIo()).isTrue();
      new Workload(chain, 1).run(4);
    }
    // Creating an overlay writes its header through the cache.
    assertThat(disks.cachedBytes()).isLessThan(512 << 10);
    try (Chain chain = disks.open(false)) {
      chain.read(GuestOffset.of(0), new ByteBuffer[] {IoMemory.allocate(TestDisks.SIZE)});
    }
    assertThat(disks.cachedBytes()).isGreaterThan(2 << 20);
  }

  @ParameterizedTest
  @CsvSource({"false, true", "false, false", "true, true", "true, false"})
  @Tag("slow")
  void overlappingRequestsMatchAModel(boolean direct, boolean ring) throws IOException {
    System.setProperty(IoRing.PROPERTY, String.valueOf(ring));
    byte[] model;
    try (Chain chain = disks.open(direct)) {
      model = new Workload(chain, 2).run(9);
    }
    try (Chain chain = disks.open(false)) {
      ByteBuffer stored = ByteBuffer.allocate(TestDisks.SIZE);
      chain.read(GuestOffset.of(0), stored);
      assertThat(Arrays.mismatch(stored.array(), model)).isEqualTo(-1);
    }
  }

  /// Rounds of concurrent requests for adjacent ranges, with snapshots among them.
  private final class Workload {
    private final Chain chain;
    private final BlockDevice device;
    private final Random random;
    private final byte[] model = new byte[TestDisks.SIZE];
    private final ByteBuffer memory = IoMemory.allocate(2 * TestDisks.SIZE);
    private final List<Runnable> checks = new ArrayList<>();

    Workload(Chain chain, long seed) {
      this.chain = chain;
      this.device = new ChainDevice(chain, false);
      this.random = new Random(seed);
    }

    byte[] run(int rounds) throws IOException {
      for (int round = 0; round < rounds; round++) {
        memory.clear();
        int at = random.nextInt(16) * CLUSTER;
        for (int i = 0; i < 64; i++) {
          int unit = List.of(1, 512, 4096, 4096, CLUSTER).get(random.nextInt(5));
          int start = Math.ceilDiv(at, unit) * unit;
          int length = unit * (1 + random.nextInt(Math.min(5000, 2 * CLUSTER / unit)));
          request(start, length, unit);
          at = start + length;
        }
        queue.complete();
        if (round % 3 == 1) {
          chain.addOverlay(disks.addLayer());
        }
        queue.drain();
        checks.forEach(Runnable::run);
        checks.clear();
        if (round % 2 == 0) {
          chain.flush();
          disks.dropCache();
        }
      }
      return model;
    }

    private void request(int at, int length, int unit) {
      int first = Math.ceilDiv(memory.position(), 4096) * 4096 + random.nextInt(6) / 5;
      ByteBuffer data =
          random.nextInt(8) == 0 ? ByteBuffer.allocate(length) : memory.slice(first, length);
      memory.position(first + length);
      int kind = random.nextInt(10);
      if (kind == 0) {
        Arrays.fill(model, at, at + length, (byte) 0);
        queue.run(() -> device.zero(at, length, true, false), RequestQueueTest.this::done);
      } else if (kind < 5) {
        byte[] bytes = new byte[length];
        random.nextBytes(bytes);
        System.arraycopy(bytes, 0, model, at, length);
        queue.write(device, at, split(data.put(0, bytes), unit), RequestQueueTest.this::done);
      } else {
        queue.read(device, at, split(data, unit), RequestQueueTest.this::done);
        checks.add(
            () -> assertThat(data.mismatch(ByteBuffer.wrap(model, at, length))).isEqualTo(-1));
      }
    }

    private ByteBuffer[] split(ByteBuffer data, int unit) {
      List<ByteBuffer> parts = new ArrayList<>();
      for (int at = 0; at < data.capacity(); ) {
        int length = Math.min(data.capacity() - at, unit * random.nextInt(5));
        parts.add(data.slice(at, length));
        at += length;
      }
      return parts.toArray(new ByteBuffer[0]);
    }
  }
}
