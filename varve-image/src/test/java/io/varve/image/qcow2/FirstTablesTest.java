// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static io.varve.image.qcow2.TestImages.fill;
import static io.varve.image.qcow2.TestImages.layer;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.op.internal.FirstTables;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;

class FirstTablesTest {
  @Test
  void theStateOfAVmBehindTheDiskIsNoPartOfIt() throws IOException {
    try (Qcow2Layer layer = layer(1 << 20)) {
      layer.vmState().write(0, ByteBuffer.wrap(new byte[] {1}));
      fill(layer, 0, 512, 1);
      layer.flush();

      assertThat(FirstTables.of(layer.storage(), 8)).containsExactly(0);
    }
  }
}
