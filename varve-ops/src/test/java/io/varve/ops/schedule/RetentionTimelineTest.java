// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.schedule.KeptSnapshot;
import io.varve.api.schedule.RetentionPeriod;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RetentionTimelineTest {
  private static final ZoneId ZONE = ZoneId.of("Europe/Berlin");

  /// Runs the real retention over 14 months, with both changes of daylight saving time.
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {"24h,7d,4w,12m | 1h", "5,3d | 6h", "48h,2w | 1d", "2h,2y | 30min", "10d | 2d"})
  void theTimelineIsWhatRetentionLeaves(String rule, String interval) {
    Keep keep = Keep.parse(rule);
    Cadence every = Cadence.parse(interval);
    Instant now = Instant.parse("2026-10-25T13:20:00Z");
    List<Instant> taken = new ArrayList<>();
    for (Instant time = every.begin(now.minus(Duration.ofDays(420)), ZONE);
        !time.isAfter(now);
        time = nextSlot(every, time)) {
      taken.add(time);
    }
    Set<Instant> left = new HashSet<>(taken);
    left.removeAll(new HashSet<>(keep.past(taken, time -> time, now, ZONE)));

    assertThat(RetentionTimeline.kept(keep, every, now, ZONE))
        .extracting(KeptSnapshot::taken)
        .containsExactlyInAnyOrderElementsOf(left)
        .isSortedAccordingTo(Comparator.reverseOrder());
  }

  private static Instant nextSlot(Cadence every, Instant slot) {
    Instant time = slot;
    while (every.begin(time, ZONE).equals(slot)) {
      time = time.plus(Duration.ofMinutes(30));
    }
    return time;
  }

  @Test
  void aSnapshotNamesEveryPartOfTheRuleThatKeepsIt() {
    Instant now = Instant.parse("2026-03-04T00:10:00Z");
    assertThat(RetentionTimeline.kept(Keep.parse("1,3h,2d"), Cadence.HOURLY, now, ZONE))
        .extracting(KeptSnapshot::keptAs)
        .containsExactly(
            List.of(RetentionPeriod.LAST, RetentionPeriod.HOURLY, RetentionPeriod.DAILY),
            List.of(RetentionPeriod.HOURLY),
            List.of(RetentionPeriod.HOURLY, RetentionPeriod.DAILY));
  }
}
