// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import static io.varve.image.qcow2.TestImages.fill;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

class CopyUpTest {
  private static final int CLUSTER = 64 << 10;
  private static final long SIZE = 16L * CLUSTER;

  private final MemoryStorage baseFile = new MemoryStorage("base");
  private final InterruptedStorage reads = new InterruptedStorage(baseFile);

  private Chain chain(boolean subclusters) throws IOException {
    MemoryStorage topFile = new MemoryStorage("top");
    Qcow2CreateOptions options = Qcow2CreateOptions.ofSize(SIZE);
    Qcow2Create.create(baseFile, options);
    Qcow2Create.create(topFile, options.withExtendedL2(subclusters));
    Qcow2Layer base = Qcow2Layer.open(reads, Qcow2Options.readWrite());
    fill(base, 0, 4 * CLUSTER, 1);
    base.flush();
    Qcow2Layer top = Qcow2Layer.open(topFile, Qcow2Options.readWrite());
    return Chain.of(List.of(top, base));
  }

  private static byte[] read(Chain chain, long at, int length) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(length);
    chain.read(GuestOffset.of(at), bytes);
    return bytes.array();
  }

  @Test
  void takesWholeClustersOfDataAndNoZeros() throws IOException {
    try (Chain chain = chain(false)) {
      assertThat(chain.keep(GuestOffset.of(3L * CLUSTER + 5), 3L * CLUSTER)).isEqualTo(CLUSTER);
      assertThat(chain.where(GuestOffset.of(3L * CLUSTER), CLUSTER).depth()).isZero();
      assertThat(chain.top().lookup(GuestOffset.of(4L * CLUSTER), CLUSTER).kind())
          .isEqualTo(ExtentKind.NONE);
      assertThat(chain.keep(GuestOffset.ZERO, SIZE)).isEqualTo(3 * CLUSTER);
      assertThat(chain.keep(GuestOffset.ZERO, SIZE)).isZero();
      assertThat(read(chain, 0, 4 * CLUSTER)).containsOnly(1);
    }
  }

  @Test
  void takesSubclustersWhereThereAreAny() throws IOException {
    try (Chain chain = chain(true)) {
      assertThat(chain.keep(GuestOffset.of(CLUSTER + 100), 10)).isEqualTo(CLUSTER / 32);
      assertThat(read(chain, 0, 4 * CLUSTER)).containsOnly(1);
    }
  }

  @Test
  void leavesWhatTheGuestWroteSinceTheDataWasRead() throws IOException {
    try (Chain chain = chain(false)) {
      byte[] mine = new byte[CLUSTER + 512];
      Arrays.fill(mine, (byte) 9);
      reads.afterNextRead(() -> chain.write(GuestOffset.of(CLUSTER), ByteBuffer.wrap(mine)));
      assertThat(chain.keep(GuestOffset.ZERO, 4L * CLUSTER)).isEqualTo(2 * CLUSTER);
      assertThat(read(chain, CLUSTER, mine.length)).containsOnly(9);
      assertThat(read(chain, 2L * CLUSTER + 512, CLUSTER)).containsOnly(1);
    }
  }
}
