// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.history;

import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/// The dates that states are given, and the limits from which a clock counts as wrong.
public final class Timestamps {
  /// A smaller difference is no sign of a wrong clock.
  public static final Duration SKEW = Duration.ofMinutes(5);

  /// A longer gap between two runs may be a jump of the clock. A daily timer stays below it.
  public static final Duration JUMP = Duration.ofHours(36);

  private static final Duration DAY = Duration.ofDays(1);
  private static final Duration YEAR = Duration.ofDays(366);
  private static final int LONGEST_WAIT_DAYS = 30;

  private Timestamps() {}

  /// The date of a new state, in milliseconds since the epoch: what the clock shows. Within [#SKEW]
  /// it is raised above its predecessor's, so that the dates of a correct clock are distinct.
  public static long next(long clock, long predecessor) {
    return clock <= predecessor && predecessor - clock < SKEW.toMillis() ? predecessor + 1 : clock;
  }

  /// Versions up to 0.3.0 dated each snapshot after its predecessor, even one in the future. This
  /// replaces such a date by another record of the clock.
  ///
  /// @param witness when its schedule ran or its backup was written; null if unknown
  public static Instant corrected(Instant stored, @Nullable Instant witness) {
    return witness != null && Duration.between(witness, stored).compareTo(DAY) > 0
        ? witness
        : stored;
  }

  /// How long retention waits after a forward jump: a day for each 30 days, from 1 to 30 days. The
  /// longer the gap, the less likely the host was off.
  public static Duration waitAfter(Duration jump) {
    return Duration.ofDays(Math.clamp(jump.toDays() / 30, 1, LONGEST_WAIT_DAYS));
  }

  /// How much of a gap between two runs counts as waiting time. A further jump must not confirm the
  /// one before, but a weekly or monthly timer must make progress.
  ///
  /// @param preceding the gap before it
  public static Duration waited(Duration gap, Duration preceding) {
    if (gap.isNegative() || gap.compareTo(YEAR) > 0) {
      return Duration.ZERO;
    }
    if (gap.compareTo(JUMP) <= 0) {
      return gap;
    }
    return gap.compareTo(preceding.multipliedBy(3)) <= 0 ? DAY : Duration.ZERO;
  }
}
