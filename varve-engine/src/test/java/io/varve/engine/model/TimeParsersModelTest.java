// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.text.PointInTime;
import io.varve.engine.text.TimeOfDay;
import io.varve.engine.text.TimeSpan;
import io.varve.testkit.SeededTest;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalTime;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.time.zone.ZoneOffsetTransition;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.random.RandomGenerator;

/// Properties of the parsers of times, durations, intervals and retention rules.
class TimeParsersModelTest {
  private static final Instant NOW = Instant.parse("2026-12-21T20:00:00Z");

  /// Lord Howe changes by half an hour, and Santiago at midnight.
  private static final List<ZoneId> ZONES =
      List.of(
              "UTC",
              "Europe/Berlin",
              "America/St_Johns",
              "America/Santiago",
              "Australia/Lord_Howe",
              "Asia/Kathmandu")
          .stream()
          .map(ZoneId::of)
          .toList();

  private static final List<String> TOKENS =
      List.of(
          ("0 1 3 7 12 24 60 00 366 9999 9999999 999999999 99999999999999999999 m M mo min h d w y"
                  + " s x a and the keep keep- last every daily none in next ago at am pm noon T Z"
                  + " UTC Europe/Berlin No/Where yesterday today tomorrow 2026-12-31 31.12.2026"
                  + " +999999999-12-31 -999999999-01-01 18:00 02:00:00 24:00 .5 .1234567891 +01:00"
                  + " +99 , ; + - = : . / % ٣")
              .split(" ", -1));

  private static <T> T pick(RandomGenerator random, List<T> all) {
    return all.get(random.nextInt(all.size()));
  }

  @SeededTest(3)
  void anyTextIsParsedOrRefusedWithAMessage(RandomGenerator random) {
    ZoneId zone = pick(random, ZONES);
    List<Function<String, Object>> parsers =
        List.of(
            Keep::parse,
            TimeSpan::parse,
            Cadence::parse,
            TimeOfDay::parse,
            JobWindow::parse,
            text -> AwayLimits.parse(List.of(text)),
            text -> PointInTime.ahead(text, NOW, zone),
            text -> PointInTime.until(text, NOW, zone));
    for (int round = 0; round < 3000; round++) {
      StringBuilder text = new StringBuilder();
      for (int i = random.nextInt(6); i > 0; i--) {
        text.append(pick(random, TOKENS)).append(random.nextBoolean() ? " " : "");
      }
      String input = text.toString().repeat(round % 100 == 0 ? 300 : 1);
      for (Function<String, Object> parser : parsers) {
        try {
          assertThat(parser.apply(input)).isNotNull();
        } catch (IllegalArgumentException | InvalidRequestException e) {
          // A subclass such as NumberFormatException has no message for the user.
          assertThat(e)
              .as(input)
              .isOfAnyClassIn(IllegalArgumentException.class, InvalidRequestException.class);
        } catch (RuntimeException e) {
          throw new AssertionError("'" + input + "'", e);
        }
      }
    }
  }

  @SeededTest(3)
  void aRetentionHasOneStoredFormForAllItsSpellings(RandomGenerator random) {
    List<List<String>> units =
        List.of(
            List.of("", " last", "min"),
            List.of("h", " hours"),
            List.of("d", " daily"),
            List.of("w", " weeks"),
            List.of("mo", "m", " months"),
            List.of("y", " yearly"));
    for (int round = 0; round < 300; round++) {
      int[] n = random.ints(units.size(), -30, 50).map(each -> Math.max(0, each)).toArray();
      Keep keep = new Keep(n[0], n[1], n[2], n[3], n[4], n[5]);
      List<String> typed = new ArrayList<>();
      List<String> stored = new ArrayList<>();
      for (int i = 0; i < n.length; i++) {
        if (n[i] > 0) {
          typed.add(random.nextInt(typed.size() + 1), n[i] + pick(random, units.get(i)));
          stored.add(n[i] + units.get(i).getFirst());
        }
      }
      if (!keep.isNone()) {
        String text = String.join(pick(random, List.of(",", ", ", " and ", "+")), typed);
        assertThat(Keep.parse(text)).as(text).isEqualTo(keep).hasToString(String.join(",", stored));
      }
      assertThat(Keep.parse(keep.toString())).isEqualTo(keep);
      assertThat(Keep.parse(keep.words())).isEqualTo(keep);
    }
  }

  @SeededTest(3)
  void unitsHaveTheirReleasedMeanings(RandomGenerator random) {
    Map<String, Long> seconds =
        Map.of("s", 1L, "m", 60L, "min", 60L, "h", 3600L, "d", 86_400L, "mo", 30 * 86_400L);
    for (String unit : new TreeSet<>(seconds.keySet())) {
      int count = random.nextInt(1, 2000);
      Duration span = Duration.ofSeconds(count * seconds.get(unit));
      assertThat(TimeSpan.parse(count + unit)).isEqualTo(span);
      assertThat(TimeSpan.text(span)).matches("\\d+[dhms]");
      assertThat(TimeSpan.parse(TimeSpan.text(span))).isEqualTo(span);
      assertThat(TimeSpan.parse(TimeSpan.display(span))).isEqualTo(span);
      assertThat(PointInTime.ahead(count + unit, NOW, ZONES.get(1))).isEqualTo(NOW.plus(span));
      assertThat(PointInTime.until(count + unit, NOW, ZONES.get(1))).isEqualTo(NOW.minus(span));
    }
    int count = pick(random, List.of(1, 2, 5, 15, 30));
    assertThat(Cadence.parse(count + "m")).hasToString(count + "min");
    assertThat(Cadence.parse(count + "mo")).isEqualTo(new Cadence(count, ChronoUnit.MONTHS));
  }

  @SeededTest(3)
  void aTimeOfDayIsTheSameOnBothClocks(RandomGenerator random) {
    for (int round = 0; round < 200; round++) {
      LocalTime time = LocalTime.of(random.nextInt(24), random.nextInt(60));
      String twelve =
          "%d:%02d%s"
              .formatted(
                  (time.getHour() + 11) % 12 + 1,
                  time.getMinute(),
                  time.getHour() < 12 ? "am" : " PM");
      ZoneId zone = pick(random, ZONES);
      for (String text : List.of(time.toString(), time + ":00", twelve)) {
        assertThat(TimeOfDay.parse(text)).as(text).contains(time);
        Instant last = PointInTime.ago(text, NOW, zone);
        assertThat(last.atZone(zone).toLocalTime()).isEqualTo(time);
        assertThat(last).isBeforeOrEqualTo(NOW);
        assertThat(PointInTime.ahead(text, NOW, zone))
            .isAfter(NOW)
            .isEqualTo(last.plus(Duration.ofDays(1)));
      }
    }
  }

  /// The states are milliseconds to hours apart, around a change of the clocks.
  @SeededTest(3)
  void aPrintedTimeSelectsItsState(RandomGenerator random) {
    for (int round = 0; round < 200; round++) {
      ZoneId zone = pick(random, ZONES);
      ZoneOffsetTransition change =
          zone.getRules().nextTransition(NOW.minus(Duration.ofDays(random.nextInt(700))));
      Instant center = change == null ? NOW : change.getInstant();
      long range = pick(random, List.of(2_000L, 120_000L, 7_200_000L));
      TreeSet<Instant> states = new TreeSet<>();
      random.longs(6, -range, range).mapToObj(center::plusMillis).forEach(states::add);
      ChronoUnit precision = PointInTime.precision(states);
      for (Instant state : states) {
        for (String text : List.of(PointInTime.text(state, zone, precision), state.toString())) {
          if (text.endsWith("Z") && state.getNano() == 0) {
            // Without a fraction, it stands for its whole second.
            continue;
          }
          assertThat(states.floor(PointInTime.until(text, NOW, zone)))
              .as("--before %s in %s", text, zone)
              .isEqualTo(state);
          assertThat(states.lower(PointInTime.ago(text, NOW, zone)))
              .as("--older-than %s in %s", text, zone)
              .isEqualTo(states.lower(state));
        }
      }
    }
  }
}
