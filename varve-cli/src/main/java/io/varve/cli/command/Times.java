// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.text.PointInTime;
import io.varve.ops.json.AmbiguousUnits;
import java.time.Instant;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Reads the times in options, and prints the times of states so that they can be typed back.
final class Times {
  private Times() {}

  /// Formats the times of one VM's or disk's states, as precisely as needed to distinguish them.
  static Function<Instant, String> ofStates(Session session, Collection<Instant> all) {
    ChronoUnit precision = PointInTime.precision(all);
    return time -> session.time(time, precision);
  }

  /// Like [#ofStates], for rows that belong to several VMs or disks.
  static <T> Function<T, String> ofRows(
      Session session, List<T> rows, Function<T, Object> subject, Function<T, Instant> taken) {
    Map<Object, ChronoUnit> precisions = new HashMap<>();
    rows.stream()
        .collect(Collectors.groupingBy(subject, Collectors.mapping(taken, Collectors.toList())))
        .forEach((key, times) -> precisions.put(key, PointInTime.precision(times)));
    return row ->
        session.time(
            taken.apply(row), precisions.getOrDefault(subject.apply(row), ChronoUnit.MINUTES));
  }

  /// With seconds, for a limit, or for a state that is printed without its neighbours.
  static String precise(Session session, Instant time) {
    return session.time(time, ChronoUnit.SECONDS);
  }

  /// Parses an inclusive limit, and prints it on standard error.
  static Instant until(Session session, String option, String text) {
    Instant limit;
    try {
      limit = PointInTime.until(text, session.terminal().clock().instant(), ZoneId.systemDefault());
    } catch (IllegalArgumentException e) {
      throw new UsageException(option + ": " + e.getMessage(), "write: " + option + " 3d");
    }
    AmbiguousUnits.ofDuration(text).ifPresent(session::warn);
    session.note("varve: %s: up to %s".formatted(option, precise(session, limit)));
    return limit;
  }

  /// The value of `--expires` as a request field. A server may be in another time zone than the one
  /// that this process prints, so a time of day is resolved here.
  static @Nullable String future(Session session, @Nullable String text) {
    if (text == null || !session.isRemote() || !PointInTime.hasTimeOfDay(text)) {
      return text;
    }
    try {
      return PointInTime.ahead(text, session.terminal().clock().instant(), ZoneId.systemDefault())
          .toString();
    } catch (IllegalArgumentException e) {
      throw new UsageException("--expires: " + e.getMessage(), "write: --expires 72h");
    }
  }

  /// Like [#future], for `--older-than`.
  static @Nullable String past(Session session, @Nullable String text) {
    return text == null || !session.isRemote() || !PointInTime.hasTimeOfDay(text)
        ? text
        : PointInTime.ago(text, session.terminal().clock().instant(), ZoneId.systemDefault())
            .toString();
  }

  /// Prints the result of `--older-than` on standard error.
  static void noteOlderThan(Session session, @Nullable Instant limit) {
    if (limit != null) {
      session.note("varve: --older-than: taken before " + precise(session, limit));
    }
  }
}
