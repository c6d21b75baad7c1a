// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import static io.varve.image.qcow2.TestImages.check;
import static io.varve.image.qcow2.TestImages.fill;
import static io.varve.image.qcow2.TestImages.image;
import static io.varve.image.qcow2.TestImages.open;
import static io.varve.image.qcow2.TestImages.pattern;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.chain.InterruptedStorage.Step;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A job copies the first cluster into the active layer, and the store holds that write up.
@Timeout(value = 30, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class SlowFillTest {
  private static final int CLUSTER = 64 << 10;
  private static final byte COPIED = 77;
  private static final Qcow2CreateOptions SHAPE = Qcow2CreateOptions.ofSize(4 * CLUSTER);

  private final CompletableFuture<Boolean> halted = new CompletableFuture<>();
  private final CompletableFuture<Boolean> goOn = new CompletableFuture<>();
  private final MemoryStorage file = image(SHAPE);
  private final Qcow2Layer base = open(image(SHAPE));
  private final Qcow2Layer top = Qcow2Layer.open(new Halting(), Qcow2Options.readWrite());
  private final Chain disk;

  SlowFillTest() throws IOException {
    fill(base, 0, CLUSTER, COPIED);
    disk = Chain.of(List.of(top, base));
  }

  private final class Halting extends ForwardingStorage {
    Halting() {
      super(ForwardingStorage.handleOn(file));
    }

    @Override
    public void write(long position, ByteBuffer src) throws IOException {
      if (src.get(src.limit() - 1) == COPIED && halted.complete(true)) {
        goOn.join();
      }
      super.write(position, src);
    }
  }

  @AfterEach
  void leavesASoundImage() throws IOException {
    goOn.complete(true);
    disk.close();
    assertThat(check(file).corruptions()).isZero();
    assertThat(check(file).leaks()).isZero();
  }

  /// Returns when the step waits, or has ended.
  private static FutureTask<Boolean> start(Step step) {
    FutureTask<Boolean> task =
        new FutureTask<>(() -> {
          step.run();
          return true;
        });
    Thread thread = Thread.ofPlatform().daemon().start(task);
    while (thread.isAlive() && thread.getState() != Thread.State.WAITING) {
      Thread.onSpinWait();
    }
    return task;
  }

  private FutureTask<Boolean> haltedCopy(String job) throws Exception {
    FutureTask<Boolean> copy =
        start(() -> {
          switch (job) {
            case "clusters" ->
                ClusterMerge.of(List.of(top, base), 0, 0, Below.NOTHING).run(0, (_, _, _) -> {});
            case "units" -> UnitMerge.of(disk, List.of(top, base), 0).run(0, (_, _, _) -> {});
            case "zeros" -> disk.zero(GuestOffset.of(4096), 512, ZeroMode.UNMAP);
            default -> disk.keep(GuestOffset.ZERO, CLUSTER);
          }
        });
    halted.get(20, TimeUnit.SECONDS);
    return copy;
  }

  private static byte[] read(Chain from, int at) throws IOException {
    ByteBuffer found = ByteBuffer.allocate(512);
    from.read(GuestOffset.of(at), found);
    return found.array();
  }

  private byte[] stored(int at) throws IOException {
    try (Chain alone =
        Chain.of(
            List.of(Qcow2Layer.open(ForwardingStorage.handleOn(file), Qcow2Options.readOnly())))) {
      return read(alone, at);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"clusters", "units", "on read", "zeros"})
  void theGuestReadsWritesAndFlushesMeanwhile(String job) throws Exception {
    FutureTask<Boolean> copy = haltedCopy(job);

    assertThat(read(disk, 512)).containsOnly(COPIED);
    disk.write(GuestOffset.of(CLUSTER), ByteBuffer.wrap(pattern(512, 9)));
    disk.flush();
    assertThat(stored(CLUSTER)).containsOnly(9);

    goOn.complete(true);
    copy.get();
    disk.flush();
    assertThat(stored(512)).containsOnly(COPIED);
  }

  @ParameterizedTest
  @ValueSource(strings = {"clusters", "units", "on read", "zeros"})
  void aWriteToTheSameClusterIsKept(String job) throws Exception {
    FutureTask<Boolean> copy = haltedCopy(job);
    FutureTask<Boolean> write =
        start(() -> disk.write(GuestOffset.ZERO, ByteBuffer.wrap(pattern(512, 9))));

    goOn.complete(true);
    copy.get();
    write.get();

    disk.flush();
    assertThat(stored(0)).containsOnly(9);
    assertThat(stored(512)).containsOnly(COPIED);
  }

  @ParameterizedTest
  @ValueSource(strings = {"clusters", "units"})
  void aLayerThatFreezesMeanwhileStoresTheCopy(String job) throws Exception {
    FutureTask<Boolean> copy = haltedCopy(job);
    FutureTask<Boolean> freeze = start(top::freeze);

    goOn.complete(true);
    copy.get();
    freeze.get();

    assertThat(stored(0)).containsOnly(COPIED);
  }
}
