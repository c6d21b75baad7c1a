// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static io.varve.image.qcow2.TestImages.fill;
import static io.varve.image.qcow2.TestImages.image;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.CorruptImageException;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Damaged images in which one cluster is two structures at once.
class DisputedClusterTest {
  private static final int CLUSTER = 64 << 10;
  private static final long REFCOUNT_TABLE = CLUSTER;
  private static final long L1 = 3 * CLUSTER;

  /// The table is copied before it changes, since its entry says that others refer to it too. What
  /// it was copied from is free then, if nothing else claims it.
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aTableThatIsAnotherStructureTooIsNeverHandedOut(boolean qemuLayout) throws IOException {
    MemoryStorage file = image(Qcow2CreateOptions.ofSize(64 << 20));
    ByteBuffer before = ByteBuffer.allocate(CLUSTER);
    file.read(REFCOUNT_TABLE, before);
    file.write(L1, ByteBuffer.allocate(Long.BYTES).putLong(0, REFCOUNT_TABLE));
    Qcow2Options options = Qcow2Options.readWrite().withQemuLayout(qemuLayout);
    try (Qcow2Layer layer = Qcow2Layer.open(file.reopen(false), options)) {
      fill(layer, 8 * CLUSTER, CLUSTER, 1);
      layer.flush();
      assertThatThrownBy(
              () -> {
                for (int i = 9; i < 99; i++) {
                  fill(layer, (long) i * CLUSTER, CLUSTER, 2);
                  layer.flush();
                }
              })
          .isInstanceOf(CorruptImageException.class)
          .hasMessageContaining("refcount table");
    } catch (CorruptImageException _) {
      // What a damaged image is closed with is not asked here.
    }
    ByteBuffer after = ByteBuffer.allocate(CLUSTER);
    file.read(REFCOUNT_TABLE, after);
    assertThat(after.flip()).isEqualTo(before.flip());
  }
}
