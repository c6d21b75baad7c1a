// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.manual;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.Keep;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/// The worked example in docs/guide/retention.md is what a year of nights leaves.
class RetentionExampleTest {
  private static final LocalDate TODAY = LocalDate.of(2027, 7, 14);
  private static final Function<LocalDate, Instant> AT_NIGHT =
      day -> day.atTime(2, 0).toInstant(ZoneOffset.UTC);

  /// Newest first.
  private static List<LocalDate> kept(String rule, LocalDate last) {
    List<LocalDate> kept = new ArrayList<>();
    for (LocalDate day : last.minusYears(1).datesUntil(last.plusDays(1)).toList()) {
      kept.addFirst(day);
      kept.removeAll(Keep.parse(rule).past(kept, AT_NIGHT, AT_NIGHT.apply(day), ZoneOffset.UTC));
    }
    return kept;
  }

  private static String dates(List<LocalDate> days) {
    return days.stream().map(day -> day.toString().substring(5)).collect(Collectors.joining(", "));
  }

  @Test
  void thePageListsTheBackupsThatStay() throws IOException {
    String page = Files.readString(Checkout.root().resolve("docs/guide/retention.md"));
    List<LocalDate> all = kept("7d,4w,6mo", TODAY);
    List<LocalDate> expired = new ArrayList<>(all);
    expired.removeAll(kept("7d,4w,6mo", TODAY.plusDays(1)));

    for (String term : List.of("7d", "4w", "6mo")) {
      assertThat(page).contains("| `%s` | %s |".formatted(term, dates(kept(term, TODAY))));
      assertThat(all).containsAll(kept(term, TODAY));
    }
    assertThat(page)
        .contains("Wednesday, " + TODAY, "that is %d backups".formatted(all.size()))
        .contains("and deletes %s.".formatted(dates(expired)));
  }
}
