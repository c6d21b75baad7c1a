// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.engine.history.Chronology;
import io.varve.engine.history.Timestamps;
import io.varve.engine.model.Keep;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;

/// Selects and expires the backups of one source by date, although the clock may have been wrong.
/// The times of their uploads are the record of the clock: unlike those of their snapshots, they
/// also increase after a revert.
///
/// @param history oldest first
public record BackupDates(List<Backup> history, Instant now) {
  /// The newest backup of a state that is no later than a time.
  public Chronology.Choice<Backup> before(Instant time) {
    return Chronology.before(time, history, Backup::time, Backup::taken, now);
  }

  /// See [Chronology#expired]. A host that was off and a clock that is ahead look the same, so the
  /// periods that the rule kept before a gap also stay for [Timestamps#waitAfter].
  ///
  /// @param rule returns those of some backups that a retention does not keep
  List<Backup> expired(Keep keep, ZoneId zone, BiFunction<Keep, List<Backup>, List<Backup>> rule) {
    Chronology<Backup> chronology = new Chronology<>(history, Backup::time, now);
    List<Backup> expired =
        new ArrayList<>(
            chronology.expired(
                keep, each -> each.manifest().scheduled(), zone, some -> rule.apply(keep, some)));
    Keep periods =
        new Keep(0, keep.hourly(), keep.daily(), keep.weekly(), keep.monthly(), keep.yearly());
    List<Backup> dated = periods.isNone() ? List.of() : chronology.dated();
    // The backup of a reverted state has an earlier date than its predecessor.
    List<Instant> reached = new ArrayList<>();
    for (Backup each : dated) {
      reached.add(
          reached.isEmpty() || each.date().isAfter(reached.getLast())
              ? each.date()
              : reached.getLast());
    }
    Duration waited =
        dated.isEmpty()
            ? Duration.ZERO
            : Timestamps.waited(Duration.between(reached.getLast(), now));
    for (int i = dated.size() - 1; i > 0; i--) {
      Backup previous = dated.get(i - 1);
      Backup next = dated.get(i);

      Duration gap = Duration.between(reached.get(i - 1), reached.get(i));
      // A gap that retention has left is no jump.
      long steps = Math.max(1, next.manifest().sequence() - previous.manifest().sequence());
      Duration interval = gap.dividedBy(steps);
      if (interval.compareTo(Timestamps.JUMP) > 0
          && waited.compareTo(Timestamps.waitAfter(gap)) < 0) {
        // The first backup after the gap records when the wait began.
        List<Backup> waiting = new ArrayList<>(dated.subList(0, i + 1));
        waiting.removeAll(rule.apply(periods, dated.subList(0, i)));
        expired.removeAll(waiting);
      }
      waited = waited.plus(Timestamps.waited(interval).multipliedBy(steps));
    }
    return expired;
  }
}
