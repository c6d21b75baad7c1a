// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.text;

import java.time.Duration;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Parses and formats durations: `90m`, `24h`, `7d`, `2w`, `3 days`, `1d12h`; `0` and `none` for
/// zero. A month has 30 days and a year 365.
public final class TimeSpan {
  private static final Pattern PART =
      Pattern.compile("(\\d{1,9})\\s*([a-z]+)[\\s,]*", Pattern.CASE_INSENSITIVE);
  private static final String UNITS = "wdhms";
  private static final long[] SECONDS = {7 * 86_400, 86_400, 3600, 60, 1};

  private static final long MAX_SECONDS = 1000L * 365 * 86_400;

  private TimeSpan() {}

  /// @throws IllegalArgumentException with a message for the user, if the text is invalid
  public static Duration parse(String text) {
    String plain = text.strip();
    if (plain.equals("0") || plain.equalsIgnoreCase("none")) {
      return Duration.ZERO;
    }
    Matcher part = PART.matcher(plain);
    long seconds = 0;
    int at = 0;
    while (at < plain.length()) {
      long unit = part.find(at) && part.start() == at ? seconds(part.group(2)) : 0;
      if (unit == 0) {
        throw none(text);
      }
      seconds += Long.parseLong(part.group(1)) * unit;
      if (seconds > MAX_SECONDS) {
        throw new IllegalArgumentException("'" + text + "' is too long: use at most 1000y");
      }
      at = part.end();
    }
    if (plain.isEmpty()) {
      throw none(text);
    }
    return Duration.ofSeconds(seconds);
  }

  private static IllegalArgumentException none(String text) {
    return new IllegalArgumentException(
        "'" + text + "' is not a duration: use 90min, 24h, 7d, 2w, 6mo or none");
  }

  /// Returns 0 for an unknown unit, and for `M`, which could mean minutes or months.
  private static long seconds(String unit) {
    return switch (unit.equals("M") ? "" : unit.toLowerCase(Locale.ROOT)) {
      case "s", "sec", "secs", "second", "seconds" -> 1;
      case "m", "min", "mins", "minute", "minutes" -> 60;
      case "h", "hr", "hrs", "hour", "hours" -> 3600;
      case "d", "day", "days" -> 86_400;
      case "w", "wk", "wks", "week", "weeks" -> 7 * 86_400;
      case "mo", "month", "months" -> 30 * 86_400;
      case "y", "yr", "yrs", "year", "years" -> 365 * 86_400;
      default -> 0;
    };
  }

  /// Like [#text], for a message: minutes are `min`.
  public static String display(Duration span) {
    return text(span).replace("m", "min");
  }

  /// The stored form: the largest unit, up to days, that gives a whole number. Minutes are `m`.
  public static String text(Duration span) {
    for (int i = 1; i < SECONDS.length; i++) {
      if (!span.isZero() && span.toSeconds() % SECONDS[i] == 0) {
        return span.toSeconds() / SECONDS[i] + UNITS.substring(i, i + 1);
      }
    }
    return "none";
  }
}
