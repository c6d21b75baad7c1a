// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

class ClockJumpsTest {
  private static final Instant START = Instant.parse("2026-12-21T20:00:00Z");
  private static final Duration HOUR = Duration.ofHours(1);

  private static Instant day(double days) {
    return START.plusSeconds((long) (days * 86_400));
  }

  private static ClockJumps runs(ClockJumps clock, Instant from, Instant to) {
    ClockJumps last = clock;
    for (Instant at = from; !at.isAfter(to); at = at.plus(HOUR)) {
      last = last.at(at);
    }
    return last;
  }

  private final ClockJumps begun = new ClockJumps(null, List.of()).at(START);

  @Test
  void whatExpiredWhileRunsWereRegularIsPast() {
    ClockJumps clock = runs(begun, START, day(3));
    assertThat(clock.doubts(day(2))).isFalse();
  }

  @Test
  void aLeapAheadExpiresNothingForADay() {
    ClockJumps leapt = begun.at(day(3000));
    assertThat(leapt.doubts(day(2))).isTrue();
    assertThat(runs(leapt, day(3000), day(3000.9)).doubts(day(2))).isTrue();
    assertThat(runs(leapt, day(3000), day(3001.1)).doubts(day(2))).isFalse();
  }

  @Test
  void aClockThatIsSetRightForgetsTheLeap() {
    ClockJumps right = begun.at(day(3000)).at(day(0.1));
    assertThat(right).isEqualTo(new ClockJumps(day(0.1), List.of()));
    assertThat(runs(right, day(0.1), day(3)).doubts(day(2))).isFalse();
  }

  /// Run by hand once a week, each run is a leap.
  @Test
  void runsThatAreFarApartExpireWhatWasPastAtTheLastOne() {
    ClockJumps second = begun.at(day(7));
    assertThat(second.doubts(day(3))).isTrue();
    assertThat(second.at(day(14)).doubts(day(3))).isFalse();
  }
}
