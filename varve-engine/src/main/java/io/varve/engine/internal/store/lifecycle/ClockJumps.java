// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.history.Timestamps;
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
  public static final Duration DAILY = Timestamps.JUMP;

  private static final Duration DAY = Duration.ofDays(1);

  /// A gap between two runs.
  ///
  /// @param waited how long upkeep has run since
  public record Jump(Instant from, Instant to, Duration waited) {
    public Duration length() {
      return Duration.between(from, to);
    }

    /// The waiting time that is left for retention.
    public Duration remaining() {
      return Timestamps.waitAfter(length()).minus(waited);
    }
  }

  /// Uses `time` as the last run if none is recorded.
  public ClockJumps orSince(@Nullable Instant time) {
    return last == null ? new ClockJumps(time, jumps) : this;
  }

  /// The state after another run.
  public ClockJumps at(Instant now) {
    Duration gap = last == null ? Duration.ZERO : Duration.between(last, now);
    Duration preceding =
        !jumps.isEmpty() && jumps.getLast().to.equals(last)
            ? jumps.getLast().length()
            : Duration.ZERO;
    List<Jump> open = new ArrayList<>();
    for (Jump jump : jumps) {
      Jump next =
          now.isBefore(jump.to)
              ? new Jump(jump.from, now, Duration.ZERO)
              : new Jump(jump.from, jump.to, jump.waited.plus(Timestamps.waited(gap, preceding)));
      if (next.length().compareTo(SHORTEST) > 0 && next.remaining().isPositive()) {
        open.add(next);
      }
    }
    if (last != null && gap.compareTo(SHORTEST) > 0) {
      open.add(new Jump(last, now, Duration.ZERO));
    }
    return new ClockJumps(now, open);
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
