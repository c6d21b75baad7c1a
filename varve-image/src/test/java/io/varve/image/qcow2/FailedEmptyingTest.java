// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static io.varve.image.qcow2.TestImages.check;
import static io.varve.image.qcow2.TestImages.image;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;

class FailedEmptyingTest {
  private static final int CLUSTER = 64 << 10;

  /// Entries of an L2 table lie in pieces of 4096 bytes, 512 entries each.
  private static final long SECOND_PIECE = 512L * CLUSTER;

  /// Fails the second read from now on.
  private static final class Failing extends ForwardingStorage {
    private int left = Integer.MAX_VALUE;

    Failing(Storage inner) {
      super(inner);
    }

    @Override
    public void read(long position, ByteBuffer dst) throws IOException {
      if (--left == 0) {
        throw new IOException("the disk is broken here");
      }
      super.read(position, dst);
    }
  }

  @Test
  void whatATableRefersToStaysCountedWhereItCannotBeReadToItsEnd() throws IOException {
    MemoryStorage storage = image(Qcow2CreateOptions.ofSize(4 * SECOND_PIECE));
    try (Qcow2Layer layer = TestImages.open(storage)) {
      layer.write(GuestOffset.ZERO, ByteBuffer.allocate(CLUSTER), Below.NOTHING);
      layer.write(GuestOffset.of(SECOND_PIECE), ByteBuffer.allocate(CLUSTER), Below.NOTHING);
    }
    Failing failing = new Failing(ForwardingStorage.handleOn(storage));
    try (Qcow2Layer layer = Qcow2Layer.open(failing, Qcow2Options.readWrite())) {
      failing.left = 2;
      assertThatThrownBy(layer::empty).hasMessageContaining("broken here");
      layer.write(GuestOffset.of(2 * SECOND_PIECE), ByteBuffer.allocate(CLUSTER), Below.NOTHING);
      layer.flush();
    }
    assertThat(check(storage).corruptions()).isZero();
  }
}
