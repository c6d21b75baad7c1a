// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.engine.history.Chronology;
import io.varve.engine.history.Timestamps;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;

/// Selects the backups of one source by date, although the clock may have been wrong. The times of
/// their uploads are the record of the clock: unlike those of their snapshots, they also increase
/// after a revert.
///
/// @param history oldest first
public record BackupDates(List<Backup> history, Instant now) {
  /// The newest backup of a state that is no later than a time.
  public Chronology.Choice<Backup> before(Instant time) {
    return Chronology.before(time, history, Backup::time, Backup::taken, now);
  }

  /// A host that was off and a clock that is ahead look the same, so what retention kept before a
  /// gap stays for [Timestamps#waitAfter]. Returns the correctly dated backups up to the first one
  /// after each such gap, for the latest gap first.
  List<List<Backup>> recentGaps() {
    List<Backup> dated = new Chronology<>(history, Backup::time, now).dated();
    List<List<Backup>> parts = new ArrayList<>();
    List<Gap> gaps = gaps(dated);
    Duration waited = Duration.ZERO;
    for (int i = dated.size() - 1; i > 0; i--) {
      Gap gap = gaps.get(i - 1);
      Gap next = gaps.get(i);
      waited =
          waited
              .plus(Timestamps.waited(next.interval(), gap.interval()))
              .plus(
                  Timestamps.waited(next.interval(), next.interval()).multipliedBy(next.steps - 1));
      if (gap.interval().compareTo(Timestamps.JUMP) > 0
          && waited.compareTo(Timestamps.waitAfter(gap.length)) < 0) {
        parts.add(dated.subList(0, i + 1));
      }
    }
    return parts;
  }

  /// @param steps one more than the number of backups that have expired in it
  private record Gap(Duration length, long steps) {
    Duration interval() {
      return length.dividedBy(steps);
    }
  }

  /// The gap that follows each backup. The last one ends now.
  private List<Gap> gaps(List<Backup> dated) {
    List<Gap> gaps = new ArrayList<>();
    Instant reached = Instant.MIN;
    for (int i = 0; i < dated.size(); i++) {
      Backup each = dated.get(i);
      // The backup of a reverted state has an earlier date than its predecessor.
      reached = each.date().isAfter(reached) ? each.date() : reached;
      Backup next = i + 1 < dated.size() ? dated.get(i + 1) : null;
      long steps = next == null ? 1 : next.manifest().sequence() - each.manifest().sequence();
      gaps.add(
          new Gap(Duration.between(reached, next == null ? now : next.date()), Math.max(1, steps)));
    }
    return gaps;
  }
}
