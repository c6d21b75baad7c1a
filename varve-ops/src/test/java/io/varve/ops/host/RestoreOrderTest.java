// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.recovery.PlannedRestores;
import java.util.List;
import org.junit.jupiter.api.Test;

class RestoreOrderTest {
  private static List<Integer> order(int space, Integer... sizes) {
    return RestoreOrder.of(
        List.of(sizes),
        new PlannedRestores(),
        (size, planned) -> {
          if (planned.bytes() + size > space) {
            return false;
          }
          planned.addSnapshots(List.of(), size);
          return true;
        });
  }

  @Test
  void theOrderStaysIfAllFit() {
    assertThat(order(100, 50, 20, 30)).containsExactly(50, 20, 30);
  }

  @Test
  void theSmallestGoFirstIfNotAllFit() {
    assertThat(List.of(order(60, 50, 20, 30), order(60, 30, 50, 20), order(60, 20, 50, 30)))
        .containsOnly(List.of(20, 30, 50));
    assertThat(order(60, 70, 30, 20)).containsExactly(20, 30, 70);
  }
}
