// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.internal.MemoryStorage;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.random.RandomGenerator;

class EmptyLayerTest {

  @SeededTest(1)
  void anOverlayHasNothingOfThoseBeforeIt(RandomGenerator random) throws IOException {
    for (int i = 0; i < 60; i++) {
      String name = "n".repeat(random.nextInt(1, 40));
      Qcow2CreateOptions options =
          Qcow2CreateOptions.ofSize(random.nextLong(1, 3) << 30)
              .withClusterBits(random.nextInt(15, 17))
              .withExtendedL2(random.nextBoolean())
              .withTables(random.nextBoolean() ? List.of() : List.of(1))
              .withBacking(Overlays.reference(name + ".qcow2"))
              .withIdentity(
                  VarveIdentity.active(new UUID(1, i), new UUID(2, i), new UUID(3, i), name, i));
      MemoryStorage expected = new MemoryStorage("expected");
      Qcow2Create.create(expected, options);

      MemoryStorage made = new MemoryStorage("made");
      EmptyLayer.of(options).write(made, null);
      assertThat(made.toByteArray()).isEqualTo(expected.toByteArray());
    }
  }
}
