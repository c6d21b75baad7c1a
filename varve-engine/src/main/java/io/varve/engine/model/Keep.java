// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Instant;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// A retention rule. It keeps the most recent snapshots, plus the newest snapshot in each of the
/// last N hours, days and so on. Periods without a snapshot are not counted.
///
/// @param last the number of most recent snapshots to keep, regardless of age
public record Keep(int last, int hourly, int daily, int weekly, int monthly, int yearly) {
  /// Keeps none.
  public static final Keep NONE = new Keep(0, 0, 0, 0, 0, 0);

  private static final ChronoUnit[] STEPS = {
    ChronoUnit.HOURS, ChronoUnit.DAYS, ChronoUnit.WEEKS, ChronoUnit.MONTHS, ChronoUnit.YEARS
  };
  private static final List<KeepReason> PERIODS =
      List.of(
          KeepReason.HOURLY,
          KeepReason.DAILY,
          KeepReason.WEEKLY,
          KeepReason.MONTHLY,
          KeepReason.YEARLY);
  private static final int MAX_COUNT = 1_000_000;

  /// Matches one unit and its count, in either order, with the separator that follows.
  private static final Pattern PART =
      Pattern.compile(
          "(?:(?:-*keep[- =:]+|the\\s+)?(?<before>[a-z]+)\\s*[=: ]\\s*(?<second>\\d{1,7})"
              + "|(?<first>\\d{1,7})\\s*(?:and\\b|(?<after>[a-z]*)))(?:[\\s,;+]|and\\b)*+");

  /// @throws IllegalArgumentException for a number below zero
  public Keep {
    if (Math.min(Math.min(last, hourly), Math.min(daily, weekly)) < 0
        || Math.min(monthly, yearly) < 0) {
      throw new IllegalArgumentException("a retention count cannot be negative");
    }
  }

  /// Parses `24h,7d,4w,12mo,1y`; a bare number sets `last`. Also accepts forms such as `24 hourly,
  /// 7 days` and `keep-daily=7`.
  ///
  /// @throws IllegalArgumentException with a message for the user, if the text is invalid
  public static Keep parse(String text) {
    String plain = text.strip().toLowerCase(Locale.ROOT).replaceFirst("^keeps?\\s+", "");
    if (plain.equals("none") || plain.equals("0") || plain.equals("nothing")) {
      return NONE;
    }
    int[] counts = new int[6];
    Matcher part = PART.matcher(plain);
    int at = 0;
    while (at < plain.length() || at == 0) {
      int unitIndex = part.find(at) && part.start() == at ? unitIndex(unit(part)) : -1;
      if (unitIndex < 0) {
        throw new IllegalArgumentException(
            "'%s' is not a retention rule: use 24h,7d,4w,12mo for hourly, daily, weekly and monthly snapshots, or a number for the last N"
                .formatted(text));
      }
      String number = part.group("first") == null ? part.group("second") : part.group("first");
      counts[unitIndex] += Integer.parseInt(number);
      if (counts[unitIndex] > MAX_COUNT) {
        throw new IllegalArgumentException("'" + text + "' is more than a million snapshots");
      }
      at = part.end();
    }
    return new Keep(counts[0], counts[1], counts[2], counts[3], counts[4], counts[5]);
  }

  private static String unit(Matcher form) {
    String before = form.group("before");
    // "3 and 7d" has neither group.
    return before == null ? Objects.requireNonNullElse(form.group("after"), "") : before;
  }

  private static int unitIndex(String unit) {
    return switch (unit) {
      case "", "last", "latest", "newest", "x" -> 0;
      // Periods without a snapshot are not counted, and a schedule takes at most one a minute.
      case "min", "mins", "minute", "minutes", "minutely" -> 0;
      case "h", "hr", "hrs", "hour", "hours", "hourly" -> 1;
      case "d", "day", "days", "daily" -> 2;
      case "w", "wk", "wks", "week", "weeks", "weekly" -> 3;
      case "m", "mo", "mon", "month", "months", "monthly" -> 4;
      case "y", "yr", "yrs", "year", "years", "yearly", "a" -> 5;
      default -> -1;
    };
  }

  /// Returns the snapshots that this rule does not retain, oldest first.
  ///
  /// A snapshot dated in the future was taken while the clock was wrong. Until that time it is
  /// kept, and does not count towards any limit.
  public <T> List<T> past(List<T> all, Function<T, Instant> taken, Instant now, ZoneId zone) {
    Set<T> kept = reasons(all, taken, now, zone).keySet();
    List<T> past = new ArrayList<>(newestFirst(all, taken).reversed());
    past.removeAll(kept);
    return past;
  }

  /// The snapshots that [#past(List, Function, Instant, ZoneId)] does not return, each with the
  /// terms that keep it.
  public <T> Map<T, Set<KeepReason>> reasons(
      List<T> all, Function<T, Instant> taken, Instant now, ZoneId zone) {
    Map<T, Set<KeepReason>> kept = new HashMap<>();
    BiConsumer<T, KeepReason> keep =
        (each, why) -> kept.computeIfAbsent(each, _ -> EnumSet.noneOf(KeepReason.class)).add(why);
    List<T> dated = new ArrayList<>();
    for (T each : newestFirst(all, taken)) {
      if (taken.apply(each).isAfter(now)) {
        keep.accept(each, KeepReason.CLOCK);
      } else {
        dated.add(each);
      }
    }
    dated.stream().limit(last).forEach(each -> keep.accept(each, KeepReason.LAST));
    int[] counts = {hourly, daily, weekly, monthly, yearly};
    for (int i = 0; i < STEPS.length; i++) {
      Cadence step = new Cadence(1, STEPS[i]);
      Set<Instant> seen = new HashSet<>();
      for (T each : dated) {
        if (seen.size() == counts[i]) {
          break;
        }
        if (seen.add(step.begin(taken.apply(each), zone))) {
          keep.accept(each, PERIODS.get(i));
        }
      }
    }
    return kept;
  }

  private static <T> List<T> newestFirst(List<T> all, Function<T, Instant> taken) {
    return all.stream().sorted(Comparator.comparing(taken).reversed()).toList();
  }

  /// Like [#past(List, Function, Instant, ZoneId)], but an additional snapshot never displaces a
  /// scheduled one. The rule applies to each kind separately. An additional snapshot that is from
  /// an earlier period than all retained scheduled ones stays only if the rule retains it among
  /// both kinds.
  public <T> List<T> past(
      List<T> all, Predicate<T> scheduled, Function<T, Instant> taken, Instant now, ZoneId zone) {
    Set<T> expired = new HashSet<>(past(all.stream().filter(scheduled).toList(), taken, now, zone));
    expired.addAll(past(all.stream().filter(scheduled.negate()).toList(), taken, now, zone));
    Instant oldest =
        all.stream()
            .filter(each -> scheduled.test(each) && !expired.contains(each))
            .map(taken)
            .min(Comparator.naturalOrder())
            .map(time -> periodStart(time, zone))
            .orElse(Instant.MIN);
    return past(all, taken, now, zone).stream()
        .filter(each -> expired.contains(each) || taken.apply(each).isBefore(oldest))
        .toList();
  }

  /// The start of the rule's shortest period that contains a time.
  private Instant periodStart(Instant time, ZoneId zone) {
    int[] counts = {hourly, daily, weekly, monthly, yearly};
    for (int i = 0; i < STEPS.length; i++) {
      if (counts[i] > 0) {
        return new Cadence(1, STEPS[i]).begin(time, zone);
      }
    }
    return time;
  }

  /// The most snapshots that it keeps.
  public int count() {
    return last + hourly + daily + weekly + monthly + yearly;
  }

  /// The rule that keeps what either of them keeps.
  public Keep union(Keep other) {
    return new Keep(
        Math.max(last, other.last),
        Math.max(hourly, other.hourly),
        Math.max(daily, other.daily),
        Math.max(weekly, other.weekly),
        Math.max(monthly, other.monthly),
        Math.max(yearly, other.yearly));
  }

  /// True if it is certain to keep every snapshot that the other rule keeps, as `30d` does for
  /// `4w`.
  public boolean covers(Keep other) {
    // A day has 25 hours when daylight saving time ends.
    int days = Math.max(daily, hourly / 25);
    int months = Math.max(monthly, days / 31);
    Keep implied = union(new Keep(0, 0, days, days / 7, months, months / 12));
    return implied.union(other).equals(implied);
  }

  /// Lowers the largest count first, so that the rule still reaches as far back as possible.
  public Keep reducedTo(long snapshots) {
    int[] counts = {last, hourly, daily, weekly, monthly, yearly};
    for (long total = count(); total > Math.max(0, snapshots); total--) {
      int largest = 0;
      for (int i = 1; i < counts.length; i++) {
        largest = counts[i] > counts[largest] ? i : largest;
      }
      counts[largest]--;
    }
    return new Keep(counts[0], counts[1], counts[2], counts[3], counts[4], counts[5]);
  }

  public boolean isNone() {
    return equals(NONE);
  }

  /// In a sentence, such as `24 hourly, 7 daily and 4 weekly`.
  public String words() {
    List<String> words = new ArrayList<>();
    add(words, "the last ", last, "");
    add(words, "", hourly, " hourly");
    add(words, "", daily, " daily");
    add(words, "", weekly, " weekly");
    add(words, "", monthly, " monthly");
    add(words, "", yearly, " yearly");
    if (words.size() < 2) {
      return words.isEmpty() ? "none" : words.getFirst();
    }
    return String.join(", ", words.subList(0, words.size() - 1)) + " and " + words.getLast();
  }

  /// The stored form, in the syntax of [#parse].
  @Override
  public String toString() {
    List<String> parts = new ArrayList<>();
    add(parts, "", last, "");
    add(parts, "", hourly, "h");
    add(parts, "", daily, "d");
    add(parts, "", weekly, "w");
    add(parts, "", monthly, "mo");
    add(parts, "", yearly, "y");
    return parts.isEmpty() ? "none" : String.join(",", parts);
  }

  private static void add(List<String> to, String before, int count, String after) {
    if (count > 0) {
      to.add(before + count + after);
    }
  }
}
