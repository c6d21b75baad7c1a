// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.file.RecordFolder;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.Seed;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.Arrays;
import java.util.Collections;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReadBackScheduleTest {
  private static final Instant START = Instant.parse("2027-01-04T02:00:00Z");
  private static final Duration PERIOD = Duration.ofDays(30);
  private static final int PACKS = 200;

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private final Instant[] read = new Instant[PACKS];
  private ReadBackSchedule schedule;

  @BeforeEach
  void start() throws IOException {
    schedule = new ReadBackSchedule(new RecordFolder(folder, ""), PERIOD);
    Arrays.fill(read, START);
    assertThat(upkeep(START)).isZero();
  }

  /// Returns the number of packs that it has read.
  private int upkeep(Instant now) throws IOException {
    int count = 0;
    ReadBackSchedule.State state = schedule.due(now, ZoneOffset.UTC);
    while (state != null && state.until().isBefore(now.minusSeconds(1))) {
      long end = schedule.target(state, now);
      for (int pack = 0; pack < PACKS; pack++) {
        long position = ReadBackSchedule.END / PACKS * pack;
        if (position >= state.position() && position < end) {
          read[pack] = now;
          count++;
        }
      }
      state = schedule.advance(state, end, now);
    }
    return count;
  }

  @Test
  void everyPackIsReadWithinThePeriodInEvenShares() throws IOException {
    RandomGenerator random = Seed.forTest("read-back").random(1);
    Instant now = START;
    for (int run = 0; run < 300; run++) {
      now = now.plusSeconds(random.nextLong(900, 20 * 3600));
      assertThat(read).doesNotContainNull();
      assertThat(Collections.min(Arrays.asList(read))).isAfterOrEqualTo(now.minus(PERIOD));
      assertThat(upkeep(now)).isLessThan(PACKS / 10);
      Instant claimed = schedule.state().complete();
      if (claimed != null) {
        assertThat(Collections.min(Arrays.asList(read))).isAfterOrEqualTo(claimed);
      }
    }
  }

  @Test
  void aDriveThatWasAwayCatchesUpWithAtMostOnePass() throws IOException {
    Instant week = START.plus(Duration.ofDays(7));
    assertThat(schedule.isBehind(week, ReadBackSchedule.CATCH_UP)).isTrue();
    assertThat(upkeep(week)).isBetween(PACKS / 4, PACKS / 4 + 1);
    assertThat(schedule.isBehind(week, ReadBackSchedule.CATCH_UP)).isFalse();
    assertThat(upkeep(week.plus(Duration.ofHours(3)))).isZero();
    assertThat(upkeep(START.plus(Duration.ofDays(400)))).isBetween(PACKS, PACKS + 1);
  }

  @Test
  void aClockThatWasAheadDoesNotStopIt() throws IOException {
    upkeep(START.plus(Duration.ofDays(4000)));
    assertThat(upkeep(START.plus(Duration.ofDays(1)))).isPositive();
    assertThat(schedule.state().complete()).isNull();
  }
}
