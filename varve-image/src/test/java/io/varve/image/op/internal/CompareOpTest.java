// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.LookedAtLayer;
import io.varve.image.chain.Chain;
import io.varve.image.op.Progress;
import io.varve.image.raw.RawLayer;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;

class CompareOpTest {
  private static final int MIB = 1 << 20;

  /// Its first piece is read when the last one has been.
  private static final class FirstComesLast extends ForwardingStorage {
    private final CountDownLatch last = new CountDownLatch(1);

    FirstComesLast(MemoryStorage inner) {
      super(inner);
    }

    @Override
    public void read(long position, ByteBuffer dst) throws IOException {
      boolean ends = position + dst.remaining() == size();
      if (position == 0) {
        try {
          last.await();
        } catch (InterruptedException e) {
          throw new IOException(e);
        }
      }
      super.read(position, dst);
      if (ends) {
        last.countDown();
      }
    }
  }

  private static MemoryStorage filled(int size, int value) throws IOException {
    MemoryStorage storage = new MemoryStorage("disk");
    byte[] bytes = new byte[size];
    Arrays.fill(bytes, (byte) value);
    storage.write(0, ByteBuffer.wrap(bytes));
    return storage;
  }

  private static List<Long> told(MemoryStorage a, MemoryStorage b) throws IOException {
    List<Long> told = new ArrayList<>();
    Chain slow = Chain.of(List.of(RawLayer.open(new FirstComesLast(a), false)));
    Chain other = Chain.of(List.of(RawLayer.open(b, false)));
    CompareOp.compare(slow, other, false, (done, _) -> told.add(done));
    return told;
  }

  @Test
  void progressEndsBeforeTheDifferenceWhoeverIsFaster() throws IOException {
    MemoryStorage changed = filled(4 * MIB, 1);
    changed.write(0, ByteBuffer.allocate(1));

    assertThat(told(filled(4 * MIB, 1), changed)).isEmpty();
  }

  @Test
  void progressTellsOfTheWholeDiskWhereAllIsEqual() throws IOException {
    assertThat(told(filled(4 * MIB, 1), filled(4 * MIB, 1))).isSorted().endsWith(4L * MIB);
  }

  @Test
  void looksAtTheIndexOfALongRunOnce() throws IOException {
    LookedAtLayer a = LookedAtLayer.run(64 * MIB);
    LookedAtLayer b = LookedAtLayer.run(64 * MIB);
    try (Chain one = Chain.of(List.of(a));
        Chain other = Chain.of(List.of(b))) {
      assertThat(CompareOp.compare(one, other, false, Progress.NONE).equal()).isTrue();
    }
    assertThat(a.entries()).isBetween(1024L, 2048L);
    assertThat(b.entries()).isBetween(1024L, 2048L);
  }
}
