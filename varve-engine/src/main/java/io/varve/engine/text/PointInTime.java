// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.text;

import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.temporal.ChronoUnit;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Parses and formats points in time: a date (`2026-12-31`, `yesterday`), a [TimeOfDay], both
/// (`yesterday 18:00`), or a duration from now (`72h`, `last week`, `3 days ago`). A time of day
/// may be followed by an offset or a zone, such as `+01:00`, `UTC` or `Europe/Berlin`.
public final class PointInTime {
  /// Day-first dates are accepted only with dots, because with slashes the order depends on the
  /// country.
  private static final DateTimeFormatter DATE =
      DateTimeFormatter.ofPattern("[yyyy-M-d][yyyy/M/d][d.M.yyyy]", Locale.ROOT);

  private static final DateTimeFormatter SHORT =
      new DateTimeFormatterBuilder()
          .append(DATE)
          .appendPattern(" H:mm[:ss]")
          .toFormatter(Locale.ROOT);

  private static final DateTimeFormatter WITH_OFFSET =
      new DateTimeFormatterBuilder()
          .append(SHORT)
          .appendPattern("[ ][XXX][XX][X]")
          .toFormatter(Locale.ROOT);

  private static final Pattern DAY_TIME_ZONE =
      Pattern.compile(
          "(?i)(?:(?<day>yesterday|today|tomorrow|\\d+[-/.]\\d+[-/.]\\d+)(?:,?\\s+(?:at\\s+)?|T))?"
              + "(?<time>noon|\\d[\\d:.]*+(?:\\s*[ap]\\.?m\\.?)?)"
              + "\\s*(?<zone>Z|UTC|GMT|[+-][\\d:]+|[a-z]+/[\\w/+-]+)?");

  private static final Pattern SECONDS =
      Pattern.compile("(?<![\\d+-])\\d+:\\d\\d(:\\d\\d(\\.\\d+)?)?");

  /// RFC 3339 has years of four digits.
  private static final Instant LATEST = Instant.parse("9999-12-31T23:59:59Z");

  private PointInTime() {}

  /// Parses a future time. `72h` counts from now, a date means the end of that day, and a time of
  /// day its next occurrence.
  ///
  /// @throws IllegalArgumentException with a message for the user, if the text is invalid
  public static Instant ahead(String text, Instant now, ZoneId zone) {
    LocalDate day = day(text, now, zone);
    Instant time = day == null ? time(text, now, zone, true) : day.atStartOfDay(zone).toInstant();
    if (time == null) {
      return now.plus(span(text, "(in|next) "));
    }
    if (time.isAfter(LATEST)) {
      throw new IllegalArgumentException("'" + text + "' is after the year 9999");
    }
    Instant end = day == null ? time : day.plusDays(1).atStartOfDay(zone).toInstant();
    return end.isAfter(LATEST) ? LATEST : end;
  }

  /// Parses a past time. `30d` counts back from now, a date means the start of that day, and a time
  /// of day its last occurrence.
  ///
  /// @throws IllegalArgumentException with a message for the user, if the text is invalid
  public static Instant ago(String text, Instant now, ZoneId zone) {
    LocalDate day = day(text, now, zone);
    Instant time = day == null ? time(text, now, zone, false) : day.atStartOfDay(zone).toInstant();
    return time == null ? now.minus(span(text, "last | ago$")) : time;
  }

  /// Like [#ago], for an inclusive limit. Printed times are truncated, so `18:00` includes that
  /// whole minute, and `18:00:05` that whole second.
  public static Instant until(String text, Instant now, ZoneId zone) {
    Instant start = ago(text, now, zone);
    if (!hasTimeOfDay(text)) {
      return start;
    }
    Duration unit = Duration.ofMinutes(1);
    Matcher digits = SECONDS.matcher(text);
    if (digits.find() && digits.group(1) != null) {
      int decimals = digits.group(2) == null ? 0 : digits.group(2).length() - 1;
      unit = Duration.ofSeconds(1).dividedBy(Math.powExact(10, decimals));
    }
    return start.plus(unit).minusNanos(1);
  }

  /// True if the text is valid, and has a time of day.
  public static boolean hasTimeOfDay(String text) {
    return time(text, Instant.EPOCH, ZoneOffset.UTC, false) != null;
  }

  /// Formats a local time, such as `2026-12-31 18:00`. In the hour that repeats when daylight
  /// saving time ends, it has its offset.
  ///
  /// @param precision minutes, seconds or milliseconds
  public static String text(Instant time, ZoneId zone, ChronoUnit precision) {
    ZonedDateTime local = time.atZone(zone);
    String pattern =
        switch (precision) {
          case MINUTES -> "yyyy-MM-dd HH:mm";
          case SECONDS -> "yyyy-MM-dd HH:mm:ss";
          default -> "yyyy-MM-dd HH:mm:ss.SSS";
        };
    boolean repeats = zone.getRules().getValidOffsets(local.toLocalDateTime()).size() > 1;
    return DateTimeFormatter.ofPattern(pattern + (repeats ? "xxx" : ""), Locale.ROOT).format(local);
  }

  /// The coarsest precision at which [#text] distinguishes these times.
  public static ChronoUnit precision(Collection<Instant> times) {
    long distinct = times.stream().distinct().count();
    for (ChronoUnit unit : List.of(ChronoUnit.MINUTES, ChronoUnit.SECONDS)) {
      if (times.stream().map(time -> time.truncatedTo(unit)).distinct().count() == distinct) {
        return unit;
      }
    }
    return ChronoUnit.MILLIS;
  }

  /// @param around a regular expression for the direction words to strip, such as `ago`
  private static Duration span(String text, String around) {
    String plain = text.strip().toLowerCase(Locale.ROOT).replaceFirst("^an? ", "1 ");
    String bare = plain.replaceFirst(around, "");
    try {
      // "last week" means one week. Text without a direction word keeps its case, so that TimeSpan
      // can reject the ambiguous unit M.
      return TimeSpan.parse(
          bare.equals(plain) ? text : bare.matches("[a-z]+") ? "1 " + bare : bare);
    } catch (IllegalArgumentException _) {
      throw new IllegalArgumentException(
          "'%s' is not a time: use 90min, 72h, 30d, 6mo, 2am, 2026-12-31 or '2026-12-31 18:00'"
              .formatted(text));
    }
  }

  /// Null unless the text is a date without a time.
  private static @Nullable LocalDate day(String text, Instant now, ZoneId zone) {
    String plain = text.strip();
    int day = List.of("yesterday", "today", "tomorrow").indexOf(plain.toLowerCase(Locale.ROOT));
    try {
      return day < 0
          ? LocalDate.parse(plain, DATE)
          : LocalDate.ofInstant(now, zone).plusDays(day - 1);
    } catch (DateTimeException _) {
      return null;
    }
  }

  /// Null unless the text has a time of day.
  ///
  /// @param future the side of `now` on which a time without a date is
  private static @Nullable Instant time(String text, Instant now, ZoneId zone, boolean future) {
    String plain = text.strip();
    try {
      return ZonedDateTime.parse(plain).toInstant();
    } catch (DateTimeException _) {
      // Not ISO 8601; try the shorter forms.
    }
    String spaced = plain.replace('T', ' ');
    try {
      return OffsetDateTime.parse(spaced, WITH_OFFSET).toInstant();
    } catch (DateTimeException _) {
      // Try without an offset.
    }
    try {
      return LocalDateTime.parse(spaced, SHORT).atZone(zone).toInstant();
    } catch (DateTimeException _) {
      // Try the forms with words.
    }
    try {
      return fromParts(DAY_TIME_ZONE.matcher(plain), now, zone, future);
    } catch (DateTimeException _) {
      // An unknown zone.
      return null;
    }
  }

  private static @Nullable Instant fromParts(
      Matcher parts, Instant now, ZoneId defaultZone, boolean future) {
    LocalTime time = parts.matches() ? TimeOfDay.parse(parts.group("time")).orElse(null) : null;
    if (time == null) {
      return null;
    }
    String named = parts.group("zone");
    ZoneId zone =
        named == null
            ? defaultZone
            : ZoneId.of(named.contains("/") ? named : named.toUpperCase(Locale.ROOT));
    if (parts.group("day") != null) {
      LocalDate day = day(parts.group("day"), now, zone);
      return day == null ? null : day.atTime(time).atZone(zone).toInstant();
    }
    LocalDate today = LocalDate.ofInstant(now, zone);
    Instant candidate = today.atTime(time).atZone(zone).toInstant();
    return candidate.isAfter(now) == future
        ? candidate
        : today.plusDays(future ? 1 : -1).atTime(time).atZone(zone).toInstant();
  }
}
