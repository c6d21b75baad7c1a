// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import io.varve.engine.text.PointInTime;
import io.varve.engine.text.TimeSpan;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// What people write for spans, dates, and what is kept how often.
class SpellingsTest {
  private static final ZoneId BERLIN = ZoneId.of("Europe/Berlin");

  @ParameterizedTest
  @ValueSource(
      strings = {
        "24h,7d,4w",
        "24h 7d 4w",
        "24H, 7D, 4W",
        "24 hourly, 7 daily and 4 weekly",
        "24 hours 7 days 4 weeks",
        "hourly=24,daily=7,weekly=4",
        "keep-hourly=24,keep-daily=7,keep-weekly=4",
        "--keep-hourly 24 --keep-daily 7 --keep-weekly 4",
        "keep 24h,7d,4w",
        "4w+7d+24h",
        "hourly 24 daily 7 weekly 4"
      })
  void readsWhatIsKept(String text) {
    assertThat(Keep.parse(text)).isEqualTo(new Keep(0, 24, 7, 4, 0, 0));
    assertThat(Keep.parse(text)).hasToString("24h,7d,4w");
  }

  @ParameterizedTest
  @CsvSource({
    "10,10",
    "last=10,10",
    "10 last,10",
    "keep-last=10,10",
    "12m,12mo",
    "12mo,12mo",
    "3 and 7d,'3,7d'",
    "2y,2y",
    "none,none"
  })
  void readsOtherNumbersThatAreKept(String text, String same) {
    assertThat(Keep.parse(text)).hasToString(same);
    assertThat(Keep.parse(same)).isEqualTo(Keep.parse(text));
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "h", "24q", "-3d", "seven days", "1.5d"})
  void refusesWhatTellsNoNumber(String text) {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> Keep.parse(text))
        .withMessageContaining("24h,7d,4w");
  }

  @Test
  void tellsInWordsWhatIsKept() {
    assertThat(Keep.parse("24h,7d,4w").words()).isEqualTo("24 hourly, 7 daily and 4 weekly");
    assertThat(Keep.parse("3").words()).isEqualTo("the last 3");
  }

  @ParameterizedTest
  @CsvSource({
    "15min,15min",
    "15m,15min",
    "60m,1h",
    "hourly,1h",
    "1h,1h",
    "every 6 hours,6h",
    "24h,1d",
    "daily,1d",
    "nightly,1d",
    "weekly,1w",
    "2 weeks,2w",
    "monthly,1mo"
  })
  void readsHowOften(String text, String same) {
    assertThat(Cadence.parse(text)).hasToString(same);
  }

  @ParameterizedTest
  @ValueSource(strings = {"7min", "5h", "often", "0h", "", "1s"})
  void refusesStepsThatNoClockHas(String text) {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> Cadence.parse(text))
        .withMessageContaining("15min");
  }

  @Test
  void stepsFollowTheClockOnTheWall() {
    Instant time = Instant.parse("2026-12-23T17:47:12Z");
    assertThat(begin("15min", time)).isEqualTo("2026-12-23T17:45:00Z");
    assertThat(begin("1h", time)).isEqualTo("2026-12-23T17:00:00Z");
    assertThat(begin("6h", time)).isEqualTo("2026-12-23T17:00:00Z");
    assertThat(begin("1d", time)).isEqualTo("2026-12-22T23:00:00Z");
    assertThat(begin("1w", time)).isEqualTo("2026-12-20T23:00:00Z");
    assertThat(begin("1mo", time)).isEqualTo("2026-11-30T23:00:00Z");
  }

  /// In the night in which summer time ends, the hour after two o'clock comes twice.
  @Test
  void anHourThatComesTwiceCountsTwice() {
    assertThat(begin("1h", Instant.parse("2026-10-25T00:30:00Z")))
        .isEqualTo("2026-10-25T00:00:00Z");
    assertThat(begin("1h", Instant.parse("2026-10-25T01:30:00Z")))
        .isEqualTo("2026-10-25T01:00:00Z");
  }

  private static Instant begin(String cadence, Instant time) {
    return Cadence.parse(cadence).begin(time, BERLIN);
  }

  @ParameterizedTest
  @CsvSource({
    "72h,259200", "3 days,259200", "3d,259200", "2w,1209600", "1d12h,129600",
        "'1 day, 12 hours',129600",
    "90m,5400", "90 min,5400", "0,0", "none,0", "1 month,2592000", "72H,259200"
  })
  void readsSpans(String text, long seconds) {
    assertThat(TimeSpan.parse(text)).isEqualTo(Duration.ofSeconds(seconds));
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "h", "5", "3M", "-1h", "soon", "3dx"})
  void refusesWhatIsNoSpan(String text) {
    assertThatIllegalArgumentException().isThrownBy(() -> TimeSpan.parse(text));
  }

  @ParameterizedTest
  @CsvSource({
    "yesterday, 2026-12-19T23:00:00Z",
    "Today, 2026-12-20T23:00:00Z",
    "last week, 2026-12-14T20:00:00Z",
    "a week ago, 2026-12-14T20:00:00Z",
    "3 days ago, 2026-12-18T20:00:00Z",
    "2am, 2026-12-21T01:00:00Z",
    "11 PM, 2026-12-20T22:00:00Z",
    "02:00:00, 2026-12-21T01:00:00Z",
    "yesterday 18:00, 2026-12-20T17:00:00Z",
    "Yesterday at noon, 2026-12-20T11:00:00Z",
    "2026-12-01 6:30pm, 2026-12-01T17:30:00Z",
    "2026-12-01 06:30 UTC, 2026-12-01T06:30:00Z",
    "2026-12-01T06:30 Asia/Tokyo, 2026-11-30T21:30:00Z",
    "2026-10-25 02:30, 2026-10-25T00:30:00Z",
    "2026-10-25 02:30+01:00, 2026-10-25T01:30:00Z",
    "2h30m, 2026-12-21T17:30:00Z",
    "1.12.2026, 2026-11-30T23:00:00Z",
    "2026/12/01, 2026-11-30T23:00:00Z",
    "01.12.2026 6:30, 2026-12-01T05:30:00Z",
    "2026-12-01T06:30:00+01:00, 2026-12-01T05:30:00Z",
    "2026-12-01 06:30 +0100, 2026-12-01T05:30:00Z",
    "2026-12-01T06:30+01, 2026-12-01T05:30:00Z",
    "2026-12-01T06:30Z, 2026-12-01T06:30:00Z",
    "2026-12-01T06:30:00+01:00[Europe/Berlin], 2026-12-01T05:30:00Z"
  })
  void readsWhatWas(String text, Instant time) {
    Instant now = Instant.parse("2026-12-21T20:00:00Z");
    assertThat(PointInTime.ago(text, now, BERLIN)).isEqualTo(time);
  }

  @ParameterizedTest
  @CsvSource({
    "tomorrow, 2026-12-22T23:00:00Z",
    "2am, 2026-12-22T01:00:00Z",
    "tomorrow 18:00, 2026-12-22T17:00:00Z",
    "next week, 2026-12-28T20:00:00Z",
    "in 3 days, 2026-12-24T20:00:00Z"
  })
  void readsWhatIsToCome(String text, Instant time) {
    Instant now = Instant.parse("2026-12-21T20:00:00Z");
    assertThat(PointInTime.ahead(text, now, BERLIN)).isEqualTo(time);
    assertThatIllegalArgumentException()
        .isThrownBy(() -> PointInTime.ahead("last week", now, BERLIN));
  }

  /// Where the month stands depends on the country.
  @ParameterizedTest
  @ValueSource(
      strings = {
        "12/01/2026",
        "in 3 days",
        "next week",
        "3M",
        "last",
        "ago",
        "31.12.",
        "18",
        "13pm",
        "25:00",
        "2am No/Where"
      })
  void refusesWhatMeansTwoTimesOrNone(String text) {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> PointInTime.ago(text, Instant.EPOCH, BERLIN))
        .withMessageContaining("2026-12-31");
  }

  @Test
  void aWindowIsStoredOnThe24HourClock() {
    assertThat(JobWindow.parse("10pm - 6:00:00")).hasToString("22:00-06:00");
  }

  @Test
  void readsPointsInTime() {
    Instant now = Instant.parse("2026-12-21T20:00:00Z");
    assertThat(PointInTime.ahead("72h", now, BERLIN)).isEqualTo("2026-12-24T20:00:00Z");
    assertThat(PointInTime.ahead("2026-12-31", now, BERLIN)).isEqualTo("2026-12-31T23:00:00Z");
    assertThat(PointInTime.ahead("2026-12-31 18:00", now, BERLIN))
        .isEqualTo("2026-12-31T17:00:00Z");
    assertThat(PointInTime.ahead("2026-12-31T18:00:00Z", now, BERLIN))
        .isEqualTo("2026-12-31T18:00:00Z");
    assertThat(PointInTime.ago("30d", now, BERLIN)).isEqualTo("2026-11-21T20:00:00Z");
    assertThat(PointInTime.ago("2026-12-01", now, BERLIN)).isEqualTo("2026-11-30T23:00:00Z");
    assertThatIllegalArgumentException()
        .isThrownBy(() -> PointInTime.ahead("31.12.", now, BERLIN))
        .withMessageContaining("2026-12-31");
  }
}
