// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import java.util.Set;
import java.util.regex.Pattern;

/// Detects a date and a time of day that the shell has split into two arguments. The time of day
/// would otherwise be read as a name, and the date as midnight.
final class UnquotedTimes {
  private static final Set<String> OPTIONS =
      Set.of("--older-than", "--before", "--as-of", "--expires");

  private static final Pattern DAY =
      Pattern.compile("\\d{4}-\\d\\d-\\d\\d|yesterday|today|tomorrow");

  /// Requires a colon, because `6pm` is a valid name.
  private static final Pattern TIME_OF_DAY = Pattern.compile("\\d\\d?:\\d\\d[-+:.\\dapmZ]*");

  private UnquotedTimes() {}

  static void refuse(String... arguments) {
    for (int i = 1; i < arguments.length - 1; i++) {
      String[] attached = arguments[i].split("=", 2);
      String option = attached.length == 2 ? attached[0] : arguments[i - 1];
      String day = attached[attached.length - 1];
      String time = arguments[i + 1];
      if (OPTIONS.contains(option)
          && DAY.matcher(day).matches()
          && TIME_OF_DAY.matcher(time).matches()) {
        throw new UsageException(
            option + ": a date with a time of day needs quotes",
            "write: %s '%s %s'".formatted(option, day, time));
      }
    }
  }
}
