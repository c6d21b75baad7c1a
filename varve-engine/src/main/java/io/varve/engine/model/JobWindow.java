// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.text.TimeOfDay;
import java.time.LocalTime;

/// The hours of the day in which a job may run, local time. A window may span midnight.
///
/// @param from the start, inclusive
/// @param to the end, exclusive; must differ from `from`
public record JobWindow(LocalTime from, LocalTime to) {
  public JobWindow {
    if (from.equals(to)) {
      throw invalid(from + "-" + to, "its start and end are equal");
    }
  }

  /// Parses two times of day, such as `22:00-06:00` or `10pm-6am`.
  ///
  /// @throws InvalidRequestException if the text is invalid
  public static JobWindow parse(String text) {
    int dash = text.indexOf('-');
    if (dash < 0) {
      throw invalid(text, "it has no '-'");
    }
    return new JobWindow(time(text, text.substring(0, dash)), time(text, text.substring(dash + 1)));
  }

  private static LocalTime time(String window, String text) {
    return TimeOfDay.parse(text)
        .orElseThrow(() -> invalid(window, "'" + text.strip() + "' is not a time of day"));
  }

  /// True if the window contains this time of day.
  public boolean contains(LocalTime time) {
    boolean afterStart = !time.isBefore(from);
    boolean beforeEnd = time.isBefore(to);
    return from.isBefore(to) ? afterStart && beforeEnd : afterStart || beforeEnd;
  }

  private static InvalidRequestException invalid(String text, String why) {
    return new InvalidRequestException(
        ProblemCode.INVALID_REQUEST,
        "'" + text + "' is not a time window: " + why,
        "Use HH:MM-HH:MM, such as 22:00-06:00, or 10pm-6am.");
  }

  /// Uses the syntax of [#parse].
  @Override
  public String toString() {
    return from + "-" + to;
  }
}
