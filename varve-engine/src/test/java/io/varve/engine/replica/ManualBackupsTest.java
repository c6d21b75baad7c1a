// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import static java.time.ZoneOffset.UTC;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.Keep;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A backup is its time here. Those at a full hour are scheduled.
class ManualBackupsTest {
  private static final Instant START = Instant.parse("2027-01-04T00:00:00Z");
  private static final Predicate<Instant> MANUAL = time -> time.getEpochSecond() % 3600 != 0;

  private final List<Instant> stored = new ArrayList<>();

  private void backUp(Keep rule, Instant now) {
    stored.add(now);
    List<Instant> expired =
        new ArrayList<>(rule.past(stored, MANUAL.negate(), time -> time, now, UTC));
    expired.removeAll(ManualBackups.kept(rule, stored, MANUAL, time -> time, now, UTC));
    stored.removeAll(expired);
  }

  @ParameterizedTest
  @ValueSource(strings = {"1", "2", "3h", "24h", "1d", "7d,4w", "2m"})
  void thoseOfOneDayOutlastItAndExpireTogether(String text) {
    Keep rule = Keep.parse(text);
    List<Instant> manual =
        List.of(START.plusSeconds(1), START.plusSeconds(2), START.plusSeconds(3));
    manual.forEach(time -> backUp(rule, time));
    for (int hour = 1; hour < 24 * 100; hour++) {
      backUp(rule, START.plus(Duration.ofHours(hour)));
      if (hour < 24 || stored.stream().anyMatch(MANUAL)) {
        assertThat(stored).containsAll(manual);
      }
    }
    assertThat(stored).noneMatch(MANUAL);
  }

  @ParameterizedTest
  @ValueSource(strings = {"2", "7d,4w"})
  void thoseOfAScriptDoNotAccumulate(String text) {
    Keep rule = Keep.parse(text);
    for (int i = 0; i <= 96 * 40; i++) {
      backUp(rule, START.plus(Duration.ofMinutes(15L * i)).plusSeconds(1));
    }
    assertThat(stored).hasSizeLessThanOrEqualTo(rule.count());
  }
}
