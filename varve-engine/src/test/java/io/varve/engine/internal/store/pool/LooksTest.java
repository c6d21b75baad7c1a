// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.BusyException;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class LooksTest {
  @Test
  void looksAgainWhereASnapshotIsGone() throws IOException {
    AtomicInteger looks = new AtomicInteger();
    assertThat(
            ConcurrentReadRetry.steady(
                () -> looks.incrementAndGet() < 3 ? List.of().getFirst() : "found"))
        .isEqualTo("found");
    assertThat(looks).hasValue(3);
  }

  @Test
  void tellsOfAnImageThatNeverRests() {
    assertThatThrownBy(() -> ConcurrentReadRetry.steady(() -> List.of().getFirst()))
        .isInstanceOf(BusyException.class);
  }
}
