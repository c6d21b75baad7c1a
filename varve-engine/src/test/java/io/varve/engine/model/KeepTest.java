// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class KeepTest {
  private static final Instant NOW = Instant.parse("2026-12-21T20:00:00Z");

  private static List<Instant> past(List<Instant> all, String keep, Instant now) {
    return Keep.parse(keep).past(all, Function.identity(), now, ZoneOffset.UTC);
  }

  private static List<Instant> each(Duration step, int count) {
    List<Instant> times = new ArrayList<>();
    for (int i = count - 1; i >= 0; i--) {
      times.add(NOW.minus(step.multipliedBy(i)));
    }
    return times;
  }

  /// A snapshot an hour for 60 days, deleted as they come.
  @Test
  void keepsTheNewestOfEachHourDayAndWeek() {
    List<Instant> there = new ArrayList<>();
    Instant start = NOW.minus(Duration.ofDays(60));
    for (Instant at = start; !at.isAfter(NOW); at = at.plus(Duration.ofHours(1))) {
      there.add(at);
      there.removeAll(past(there, "24h,7d,4w", at));
    }
    assertThat(there)
        .hasSize(24 + 5 + 2)
        .startsWith(Instant.parse("2026-12-06T23:00:00Z"), Instant.parse("2026-12-13T23:00:00Z"))
        .contains(Instant.parse("2026-12-20T23:00:00Z"), NOW);
  }

  @Test
  void keepsTheLastOnes() {
    List<Instant> all = each(Duration.ofMinutes(1), 10);
    assertThat(past(all, "3", NOW)).containsExactlyElementsOf(all.subList(0, 7));
    assertThat(past(all, "none", NOW)).hasSize(10);
  }

  @Test
  void aHostThatWasOffLosesNothing() {
    List<Instant> all = each(Duration.ofHours(1), 24);
    assertThat(past(all, "24h", NOW.plus(Duration.ofDays(300)))).isEmpty();
  }

  /// The clock was a month ahead for a day: what was taken then keeps no place of another.
  @Test
  void snapshotsFromTheFutureStayAndTakeNoPlace() {
    List<Instant> all = each(Duration.ofHours(1), 24);
    for (int i = 0; i < 24; i++) {
      all.add(NOW.plus(Duration.ofDays(30)).plus(Duration.ofHours(i)));
    }
    assertThat(past(all, "24h", NOW)).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({
    "28d, 4w, true",
    "27d, 4w, false",
    "50h, 2d, true",
    "49h, 2d, false",
    "62d, 2m, true",
    "61d, 2m, false",
    "24m, 2y, true",
    "23m, 2y, false",
    "9y, 2, false"
  })
  void aRuleCoversAnotherOnlyIfItIsCertainToKeepAsMuch(String rule, String other, boolean covers) {
    assertThat(Keep.parse(rule).covers(Keep.parse(other))).isEqualTo(covers);
  }

  @Test
  void aReducedRuleLosesItsLargestAndMostRecentCountsFirst() {
    Keep rule = Keep.parse("1,9h,4d,2w,2m,1y");
    assertThat(rule.count()).isEqualTo(19);
    assertThat(rule.reducedTo(19)).isEqualTo(rule);
    assertThat(rule.reducedTo(13)).hasToString("1,3h,4d,2w,2mo,1y");
  }

  /// The snapshots at 18:00 are scheduled.
  @ParameterizedTest
  @CsvSource({"2d, 50 49 28 26 2 0, 50 49", "1d, 4 3 2, 4", "1, 3 2, 3", "1, 2 1 0, 1"})
  void anAdditionalSnapshotDisplacesNoScheduledOne(String rule, String ages, String expired) {
    List<String> past =
        Keep.parse(rule)
            .past(
                List.of(ages.split(" ", -1)),
                age -> Integer.parseInt(age) % 24 == 2,
                age -> NOW.minus(Duration.ofHours(Integer.parseInt(age))),
                NOW,
                ZoneOffset.UTC);
    assertThat(String.join(" ", past)).isEqualTo(expired);
  }
}
