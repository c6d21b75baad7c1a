// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.text;

import java.time.LocalTime;
import java.time.format.DateTimeParseException;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Parses times of day: `2:00`, `02:00:00`, `2am`, `6:30 pm`, `noon` and `midnight`. A number alone
/// is not a time.
public final class TimeOfDay {
  private static final Pattern FORM =
      Pattern.compile(
          "(?<hour>\\d{1,2})(?<rest>:\\d\\d(?::\\d\\d(?:\\.\\d{1,9})?)?)?"
              + "\\s*(?:(?<half>[ap])\\.?m\\.?)?");

  private TimeOfDay() {}

  /// Empty if the text is not a time of day.
  public static Optional<LocalTime> parse(String text) {
    String plain = text.strip().toLowerCase(Locale.ROOT);
    if (plain.equals("noon") || plain.equals("midnight")) {
      return Optional.of(plain.equals("noon") ? LocalTime.NOON : LocalTime.MIDNIGHT);
    }
    Matcher form = FORM.matcher(plain);
    if (!form.matches()) {
      return Optional.empty();
    }
    int hour = Integer.parseInt(form.group("hour"));
    String rest = form.group("rest");
    String half = form.group("half");
    if (half == null ? rest == null : (hour < 1 || hour > 12)) {
      return Optional.empty();
    }
    if (half != null) {
      hour = hour % 12 + (half.equals("p") ? 12 : 0);
    }
    try {
      return Optional.of(
          LocalTime.parse((hour < 10 ? "0" : "") + hour + (rest == null ? ":00" : rest)));
    } catch (DateTimeParseException _) {
      return Optional.empty();
    }
  }
}
