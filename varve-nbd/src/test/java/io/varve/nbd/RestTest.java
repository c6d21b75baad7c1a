// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntSupplier;
import org.junit.jupiter.api.Test;

class RestTest {
  private static final int REQUESTS = 100_000;

  private final AtomicInteger rests = new AtomicInteger();
  private final AtomicLong clock = new AtomicLong();
  private final Rest rest = new Rest(rests::incrementAndGet, clock::get);

  /// @param underWay requests that are there after a rest; without one, each comes alone
  /// @param nanos that each takes
  private void serve(int underWay, long nanos) {
    serve(() -> underWay, nanos);
  }

  private void serve(IntSupplier underWay, long nanos) {
    int served = 0;
    while (served < REQUESTS) {
      int before = rests.get();
      rest.beforeWaiting(served);
      int group = rests.get() > before ? underWay.getAsInt() : 1;
      served += group;
      clock.addAndGet(group * nanos);
    }
  }

  @Test
  void aClientWithManyRequestsIsServedInGroups() {
    serve(16, 2_000);
    assertThat(rests.get()).isGreaterThan(REQUESTS / 16 - 100);
  }

  @Test
  void aSlowServerRestsForTrialsAlone() {
    serve(16, 20_000);
    assertThat(rests.get()).isBetween(1, REQUESTS / 500);
  }

  @Test
  void aClientWithFewRequestsWaitsForTrialsAlone() {
    serve(2, 2_000);
    assertThat(rests.get()).isBetween(1, REQUESTS / 500);
  }

  @Test
  void aLargeGroupMayTakeLong() {
    serve(32, 5_000);

    assertThat(rests.get()).isGreaterThan(REQUESTS / 32 - 100);
  }

  @Test
  void oneSmallGroupEndsTheRestsForAMomentOnly() {
    serve(() -> rests.get() % 10 == 0 ? 1 : 16, 2_000);

    assertThat(rests.get()).isGreaterThan(REQUESTS / 20);
  }
}
