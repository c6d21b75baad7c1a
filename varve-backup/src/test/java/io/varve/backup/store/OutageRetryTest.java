// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import java.time.InstantSource;
import java.util.concurrent.CancellationException;
import org.junit.jupiter.api.Test;

class OutageRetryTest {
  private static Object fail() {
    throw new StoreException(ProblemCode.IO_ERROR, "the server has failed", "");
  }

  @Test
  void onlyATransferWaitsAndItsCleanUpAfterACancellationDoesNot() {
    OutageRetry retry =
        new OutageRetry(
            InstantSource.system(),
            (phase, _, _) -> {
              throw new CancellationException(phase);
            },
            _ -> {});
    assertThatThrownBy(() -> retry.call(false, OutageRetryTest::fail))
        .isInstanceOf(StoreException.class);
    assertThatThrownBy(() -> retry.call(true, OutageRetryTest::fail)).hasMessage("reconnect");
    assertThatThrownBy(() -> retry.call(false, OutageRetryTest::fail))
        .isInstanceOf(StoreException.class);
  }
}
