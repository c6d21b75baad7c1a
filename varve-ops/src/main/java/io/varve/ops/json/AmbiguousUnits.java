// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.json;

import io.varve.api.ApiException;
import io.varve.engine.text.Count;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// The unit `m` is a month in a retention rule and a minute everywhere else. It is refused where it
/// decides about deleting, and otherwise gets a warning.
public final class AmbiguousUnits {
  private static final String NUMBER = "(?<!\\d)(\\d{1,9})\\s*";
  private static final Pattern BARE_M = Pattern.compile(NUMBER + "m(?![a-z])");
  private static final Pattern MINUTES = Pattern.compile(NUMBER + "min(ute)?s?(?![a-z])");

  /// The units that make an `m` unambiguous: `1h30m` as a duration, and `30d,12m` as a retention.
  private static final Pattern HOURS_OR_SECONDS = Pattern.compile("\\d\\s*[hs]");

  private static final Pattern DAYS_OR_LONGER = Pattern.compile("\\d\\s*[dwy]");

  private AmbiguousUnits() {}

  /// The warning for the value of a request field. A field's name has the same meaning in all
  /// requests.
  public static Optional<String> ofField(String name, String text) {
    return switch (name) {
      case "olderThan", "timeout", "freezeTimeout" -> ofDuration(text);
      case "every", "testBoot" -> ofDuration(text.toLowerCase(Locale.ROOT));
      case "away" -> ofDuration(text.substring(text.lastIndexOf('=') + 1));
      case "keep", "destKeep" -> ofMinutes(text.toLowerCase(Locale.ROOT));
      default -> Optional.empty();
    };
  }

  /// @throws ApiException if a field that decides about deleting has an ambiguous `m`
  public static void check(String name, String text) {
    Matcher bare = BARE_M.matcher(text.toLowerCase(Locale.ROOT));
    if (!bare.find()) {
      return;
    }
    long count = Long.parseLong(bare.group(1));
    String cure =
        switch (name) {
          case "expires", "olderThan", "grace", "undeleteFor", "lock" ->
              ofDuration(text).isEmpty()
                  ? null
                  : "write %dmin for minutes, or %dmo for months".formatted(count, count);
          case "keep", "destKeep" ->
              DAYS_OR_LONGER.matcher(text.toLowerCase(Locale.ROOT)).find()
                  ? null
                  : "write %dmo for months, or %d for the last %d".formatted(count, count, count);
          default -> null;
        };
    if (cure != null) {
      throw ApiException.usage("`%s`: the m in '%s' is ambiguous".formatted(name, text), cure);
    }
  }

  /// The warning for a duration, an interval or a relative time.
  public static Optional<String> ofDuration(String text) {
    Matcher bare = BARE_M.matcher(text);
    if (!bare.find() || HOURS_OR_SECONDS.matcher(text).find()) {
      return Optional.empty();
    }
    long count = Long.parseLong(bare.group(1));
    return Optional.of(
        "%dm means %s here; write %dmin, or %dmo for %s"
            .formatted(count, Count.of(count, "minute"), count, count, Count.of(count, "month")));
  }

  private static Optional<String> ofMinutes(String retention) {
    Matcher minutes = MINUTES.matcher(retention);
    if (!minutes.find()) {
      return Optional.empty();
    }
    long count = Long.parseLong(minutes.group(1));
    return Optional.of(
        "a retention counts snapshots: %dmin keeps the last %d, whatever their age"
            .formatted(count, count));
  }
}
