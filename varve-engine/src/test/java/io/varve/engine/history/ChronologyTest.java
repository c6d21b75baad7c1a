// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.history;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.Keep;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// A state is the day that the clock showed, counted from Friday, 1 January 2027.
final class ChronologyTest {
  private static Instant day(Number day) {
    return Instant.parse("2027-01-01T03:00:00Z")
        .plus(Duration.ofHours(Math.round(day.doubleValue() * 24)));
  }

  private static List<Integer> days(String text) {
    return Arrays.stream(text.split(" ")).map(Integer::valueOf).toList();
  }

  private static String text(List<Integer> days) {
    return days.stream().map(String::valueOf).collect(Collectors.joining(" "));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          # history                  | now   | rule   | expired
          1 2 3                      | 3     | 2d     | 1
          # The clock was ahead.
          1 2 368                    | 3     | 2d     | ''
          1 2 368 4                  | 4     | 2d     | 1
          2 368 4 5                  | 5     | 2d     | 2 368
          2 368 4 5                  | 5     | 2d,1y  | 2 368
          29 395 32 33               | 33    | 2d,2mo | ''
          1 367 368 4 5              | 5     | 3      | ''
          1 367 368 4 5 6            | 6     | 3      | 1 367 368
          1 11 367 3 4 5 12          | 12    | 2d     | 1 367 3 4
          368 4 5                    | 5     | 2d     | ''
          368 4 5 6                  | 6     | 2d     | 368 4
          # It is behind.
          1 2 3 -999                 | -999  | 3d     | ''
          1 2 3 -999 -998 -997       | -997  | 3d     | ''
          1 2 3 -999 -998 -997 -996  | -996  | 3d     | 1 2 3 -999
          5 6 7 8 9 4                | 4     | 5d     | ''
          # It was behind.
          1 2 3 -999 5               | 5     | 3d     | 1
          3 -999 5 6 7               | 7     | 3d     | 3 -999
          """)
  void retentionKeepsWhatTheTrueTimesMayPromise(
      String history, int now, String rule, String expired) {
    Keep keep = Keep.parse(rule);

    List<Integer> result =
        new Chronology<>(days(history), ChronologyTest::day, day(now))
            .expired(
                keep,
                _ -> true,
                ZoneOffset.UTC,
                some -> keep.past(some, ChronologyTest::day, day(now), ZoneOffset.UTC));

    assertThat(text(result)).isEqualTo(expired);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          # history               | now  | before | chosen | uncertain | skipped
          1 2 3                   | 3    | 2.5    | 2      | false     | ''
          1 2 3                   | 3    | 0.5    |        | false     | ''
          1 367 3 4               | 4    | 3.5    | 3      | false     | ''
          1 367 3 4               | 4    | 2.5    | 1      | false     | 367
          1 367                   | 3    | 2.5    | 1      | false     | 367
          1 9 3 4 10              | 10   | 3.5    | 3      | true      | ''
          1 2 -999 4              | 4    | 0.5    |        | false     | ''
          1 2 -999 4              | 4    | 3.5    | 2      | false     | -999
          1 2 -999 -998 -997 6    | 6    | 1.5    | 1      | false     | ''
          1 2 -999                | -998 | -998.5 | -999   | true      | ''
          1 2 3                   | -999 | 2.5    | 2      | false     | 3
          """)
  void aSelectionIsEarlyEnoughOrSaysSo(
      String history, int now, double before, Integer chosen, boolean uncertain, String skipped) {
    Chronology.Choice<Integer> choice =
        Chronology.before(
            day(before), days(history), ChronologyTest::day, ChronologyTest::day, day(now));

    assertThat(choice.state()).isEqualTo(chosen);
    assertThat(choice.uncertain()).isEqualTo(uncertain);
    assertThat(text(choice.skipped())).isEqualTo(skipped);
    assertThat(choice.warnings(String::valueOf).isEmpty())
        .isEqualTo(!uncertain && skipped.isEmpty());
  }

  @Test
  void descentDecidesAndDatesOrderTheBranches() {
    // 367 and -999 are misdated, 4 is on an abandoned branch, and 8 and 9 form a cycle.
    Map<Integer, Integer> parents =
        Map.of(367, 1, 3, 367, 4, 3, 5, 3, -999, 5, 7, -999, 8, 9, 9, 8);

    List<Integer> sorted =
        Descent.sort(
            days("7 5 -999 4 367 3 1 8 9"),
            each -> each,
            each -> parents.containsKey(each) ? List.of(parents.get(each)) : List.<Integer>of(),
            ChronologyTest::day);

    assertThat(sorted).hasSize(9).startsWith(1, 367, 3, 4, 5, -999, 7);
  }

  @Test
  void listsAreMergedInTheirOwnOrders() {
    List<List<Integer>> places = List.of(days("1 367 3"), days("2 3 -999 5"));
    List<Integer> all = new ArrayList<>(days("5 3 2 1 367 -999"));

    assertThat(text(Descent.merge(all, each -> each, places, ChronologyTest::day)))
        .isEqualTo("1 2 367 3 -999 5");
  }
}
