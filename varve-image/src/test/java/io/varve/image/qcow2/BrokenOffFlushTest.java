// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static io.varve.image.qcow2.TestImages.fill;
import static io.varve.image.qcow2.TestImages.layer;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.qcow2.io.ImageParts;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class BrokenOffFlushTest {
  @Test
  void noFlushSucceedsAfterOneThatRanOutOfMemory() throws IOException {
    Qcow2Layer layer = layer(1 << 20);
    fill(layer, 0, 512, 1);
    ImageParts parts = layer.parts();
    parts
        .flushOrder()
        .attachRelease(() -> {
          throw new OutOfMemoryError("for the test");
        });
    assertThatThrownBy(layer::flush).isInstanceOf(OutOfMemoryError.class);
    parts.flushOrder().attachRelease(parts.dropped()::seal);

    assertThatThrownBy(layer::flush).hasMessageContaining("an earlier flush failed");
    assertThatThrownBy(layer::close).hasMessageContaining("an earlier flush failed");
  }
}
