// SPDX-License-Identifier: Apache-2.0
package io.varve.image.threads;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import org.junit.jupiter.api.Test;

class RateLimiterTest {
  private static final long SECOND = 1_000_000_000;

  /// Starts close to an overflow, as `System.nanoTime` may.
  private long now = Long.MAX_VALUE - SECOND;

  private final RateLimiter limiter = new RateLimiter(() -> now, Duration.ofSeconds(1));

  @Test
  void idleTimeEarnsOnlyTheBurst() {
    limiter.setRate(100);
    now += 60 * SECOND;

    assertThat(limiter.charge(300)).isZero();
    assertThat(limiter.charge(100)).isEqualTo(2 * SECOND);
    assertThat(limiter.delayNanos()).isEqualTo(3 * SECOND);
  }

  @Test
  void onlyADifferentRateClearsTheDebt() {
    limiter.setRate(1);
    limiter.charge(Long.MAX_VALUE);
    limiter.setRate(1);
    assertThat(limiter.delayNanos()).isEqualTo(Long.MAX_VALUE);

    limiter.setRate(2);
    assertThat(limiter.delayNanos()).isZero();
  }

  @Test
  void aClockThatIsSetBackAddsNoDelay() {
    limiter.setRate(100);
    limiter.charge(100);
    now -= 3600 * SECOND;

    assertThat(limiter.delayNanos()).isEqualTo(SECOND);
  }

  @Test
  void aThrottleWaitsForTheEarlierRequests() {
    List<Duration> sleeps = new ArrayList<>();
    Throttle throttle = RateLimiter.throttle(1, sleeps::add);

    throttle.take(3600);
    assertThat(sleeps).isEmpty();
    throttle.take(3600);
    assertThat(sleeps.getFirst()).isBetween(Duration.ofMinutes(50), Duration.ofHours(1));
  }

  @Test
  void anInterruptCancelsAThrottledRequest() {
    Throttle throttle = RateLimiter.throttle(1, Thread::sleep);
    throttle.take(3600);

    Thread.currentThread().interrupt();
    try {
      assertThatThrownBy(() -> throttle.take(1)).isInstanceOf(CancellationException.class);
    } finally {
      assertThat(Thread.interrupted()).isTrue();
    }
  }
}
