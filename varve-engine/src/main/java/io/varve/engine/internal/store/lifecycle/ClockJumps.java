// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Tracks forward jumps of the clock between runs of upkeep.
///
/// A host that was off and a clock that is ahead look the same. So the time inside a jump deletes
/// nothing until upkeep has run with the new time for a waiting period. If the clock is corrected
/// before that, the jump is forgotten.
///
/// @param last when upkeep last ran; null if that is not recorded
public record ClockJumps(@Nullable Instant last, List<Jump> jumps) {
  /// Shorter gaps are not recorded.
  public static final Duration SHORTEST = Duration.ofHours(3);

  /// Longer gaps are jumps for every schedule. A daily timer stays below it.
  public static final Duration DAILY = Duration.ofHours(36);

  private static final Duration DAY = Duration.ofDays(1);
  private static final Duration YEAR = Duration.ofDays(366);
  private static final Duration LONGEST_WAIT = Duration.ofDays(30);

  /// A gap between two runs.
  ///
  /// @param waited how long upkeep has run since
  public record Jump(Instant from, Instant to, Duration waited) {
    public Duration length() {
      return Duration.between(from, to);
    }

    /// The waiting time that is left for retention. In all it is a day for each 30 days of the
    /// jump, from 1 to 30 days: the longer the gap, the less likely the host was off.
    public Duration remaining() {
      return Duration.ofDays(Math.clamp(length().toDays() / 30, 1, LONGEST_WAIT.toDays()))
          .minus(waited);
    }
  }

  /// Uses `time` as the last run if none is recorded.
  public ClockJumps orSince(@Nullable Instant time) {
    return last == null ? new ClockJumps(time, jumps) : this;
  }

  /// The state after another run.
  public ClockJumps at(Instant now) {
    Duration gap = last == null ? Duration.ZERO : Duration.between(last, now);
    List<Jump> open = new ArrayList<>();
    for (Jump jump : jumps) {
      Jump next =
          now.isBefore(jump.to)
              ? new Jump(jump.from, now, Duration.ZERO)
              : new Jump(jump.from, jump.to, jump.waited.plus(credit(gap)));
      if (next.length().compareTo(SHORTEST) > 0 && next.remaining().isPositive()) {
        open.add(next);
      }
    }
    if (last != null && gap.compareTo(SHORTEST) > 0) {
      open.add(new Jump(last, now, Duration.ZERO));
    }
    return new ClockJumps(now, open);
  }

  /// How much of a gap counts as waiting time. A further jump must not confirm the one before, but
  /// a weekly or monthly timer must make progress.
  private static Duration credit(Duration gap) {
    if (gap.isNegative() || gap.compareTo(YEAR) > 0) {
      return Duration.ZERO;
    }
    return gap.compareTo(DAILY) > 0 ? DAY : gap;
  }

  /// True if a deadline was passed by a jump of more than a day, less than a day ago.
  public boolean doubts(Instant deadline) {
    return jumps.stream()
        .anyMatch(jump ->
            jump.length().compareTo(DAY) > 0
                && jump.waited.compareTo(DAY) < 0
                && deadline.isAfter(jump.from));
  }

  /// Like [#doubts], for a caller other than upkeep. The time since the last run counts as waiting
  /// time and not as a jump, because upkeep may never run again.
  public boolean doubts(Instant deadline, Instant now) {
    return new ClockJumps(
            now, at(now).jumps.stream().filter(jump -> !jump.from.equals(last)).toList())
        .doubts(deadline);
  }
}
