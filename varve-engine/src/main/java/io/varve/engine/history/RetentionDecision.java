// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.history;

import io.varve.engine.model.Keep;
import io.varve.engine.model.KeepReason;
import io.varve.engine.replica.ManualBackups;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Decides which states of one history stay, and why: the snapshots of a disk or a replica, or the
/// backups of a VM. It does no I/O.
///
/// @param countsEachManual the manual states of one day do not count as one; see [ManualBackups]
public record RetentionDecision(Keep keep, ZoneId zone, Instant now, boolean countsEachManual) {
  /// Who took a state.
  public enum Origin {
    SCHEDULE,
    /// A transfer of upkeep.
    UPKEEP,
    MANUAL
  }

  /// What the decision needs to know about a snapshot or a backup.
  ///
  /// @param key unique in its history
  /// @param recorded what the clock showed when it was stored
  /// @param taken the time of its contents
  /// @param contents equal for identical states; null if they are not known
  /// @param generation grows with each restore
  /// @param pins the reasons for which it stays under any rule
  public record State(
      Object key,
      Origin origin,
      Instant recorded,
      Instant taken,
      @Nullable String contents,
      Set<String> disks,
      long generation,
      Set<KeepReason> pins) {
    public static State ofSnapshot(UUID id, Origin origin, Instant taken) {
      return new State(id, origin, taken, taken, null, Set.of(), 0, Set.of());
    }

    private boolean isScheduled() {
      return origin == Origin.SCHEDULE;
    }
  }

  /// The states that stay, by their keys. Each has at least one reason.
  ///
  /// @param history oldest first
  public Map<Object, Set<KeepReason>> kept(List<State> history) {
    Chronology<State> dates = new Chronology<>(history, State::recorded, now);
    Map<List<State>, Reasons> evaluated = new HashMap<>();
    Function<List<State>, Reasons> rule = some -> evaluated.computeIfAbsent(some, this::byRule);
    Set<State> expired =
        Set.copyOf(
            dates.expired(keep, State::isScheduled, zone, some -> rule.apply(some).others(some)));
    List<State> dated = dates.dated();
    Set<State> trusted = Set.copyOf(dated);
    Instant today = now.atZone(zone).truncatedTo(ChronoUnit.DAYS).toInstant();
    Reasons byRule = rule.apply(dated);
    Map<Object, Set<KeepReason>> kept = new HashMap<>();
    for (State each : history) {
      Set<KeepReason> reasons = EnumSet.noneOf(KeepReason.class);
      reasons.addAll(byRule.of(each));
      // A manual state that a wrong clock has dated may be from today.
      boolean doubtful =
          !countsEachManual
              && each.origin == Origin.MANUAL
              && !trusted.contains(each)
              && !dates.latest(each).isBefore(today);
      if (doubtful || (reasons.isEmpty() && !expired.contains(each))) {
        reasons.add(KeepReason.CLOCK);
      }
      reasons.addAll(each.pins);
      if (!reasons.isEmpty()) {
        kept.put(each.key, reasons);
      }
    }
    return kept;
  }

  private static final class Reasons {
    private final Map<State, Set<KeepReason>> kept = new HashMap<>();

    /// The first reasons that are found stay.
    void add(State state, Set<KeepReason> reasons) {
      kept.putIfAbsent(state, reasons);
    }

    Set<KeepReason> of(State state) {
      return kept.getOrDefault(state, Set.of());
    }

    List<State> others(List<State> states) {
      return states.stream().filter(each -> !kept.containsKey(each)).toList();
    }
  }

  /// Trusts the dates.
  private Reasons byRule(List<State> history) {
    Function<State, Instant> date = dates(history);
    Reasons reasons = counted(history, date);
    List<State> distinct = withoutCopies(history);
    if (distinct.size() < history.size()) {
      counted(distinct, date)
          .kept
          .keySet()
          .forEach(each -> reasons.add(each, Set.of(KeepReason.DISTINCT)));
    }
    for (State each : reasons.others(history)) {
      if (isLastOfADisk(each, history, date)) {
        reasons.add(each, Set.of(KeepReason.LAST_OF_DISK));
      }
    }
    // Nobody has checked a restored VM, so its states do not displace the last ones before it.
    Map<Boolean, State> lastOfKind = new HashMap<>();
    for (int i = 1; i < history.size(); i++) {
      State previous = history.get(i - 1);
      lastOfKind.put(previous.isScheduled(), previous);
      if (previous.generation < history.get(i).generation) {
        for (State last : lastOfKind.values()) {
          if (!keep.past(history.reversed(), each -> !each.equals(last), date, now, zone)
              .contains(last)) {
            reasons.add(last, Set.of(KeepReason.BEFORE_RESTORE));
          }
        }
      }
    }
    return reasons;
  }

  /// A scheduled state belongs to the period of its contents, even if it was stored later. So does
  /// a restored or reverted one, which must displace no newer contents.
  private static Function<State, Instant> dates(List<State> history) {
    Map<State, Instant> dates = new HashMap<>();
    Instant newest = Instant.MIN;
    for (State each : history) {
      boolean outdated = newest.isAfter(each.taken);
      dates.put(each, each.isScheduled() || outdated ? each.taken : each.recorded);
      newest = outdated ? newest : each.taken;
    }
    return each -> Objects.requireNonNull(dates.get(each));
  }

  private Reasons counted(List<State> history, Function<State, Instant> date) {
    List<State> newestFirst = history.reversed();
    Set<State> expired = Set.copyOf(keep.past(newestFirst, State::isScheduled, date, now, zone));
    Reasons reasons = new Reasons();
    for (Predicate<State> kind :
        List.<Predicate<State>>of(State::isScheduled, each -> !each.isScheduled(), _ -> true)) {
      keep.reasons(newestFirst.stream().filter(kind).toList(), date, now, zone)
          .forEach(reasons::add);
    }
    reasons.kept.keySet().removeAll(expired);
    if (!countsEachManual) {
      ManualBackups.kept(keep, history, each -> each.origin == Origin.MANUAL, date, now, zone)
          .forEach(each -> reasons.add(each, Set.of(KeepReason.MANUAL)));
    }
    return reasons;
  }

  /// Of the identical states of one kind, only the newest remains.
  private static List<State> withoutCopies(List<State> history) {
    Set<String> seen = new HashSet<>();
    return history.reversed().stream()
        .filter(each -> each.contents == null || seen.add(each.isScheduled() + each.contents))
        .toList()
        .reversed();
  }

  /// A later state of the same day does not displace a scheduled one whose disk it lacks.
  private boolean isLastOfADisk(State state, List<State> history, Function<State, Instant> date) {
    if (!state.isScheduled() || state.disks.isEmpty()) {
      return false;
    }
    LocalDate day = LocalDate.ofInstant(date.apply(state), zone);
    List<State> later =
        history.subList(history.indexOf(state) + 1, history.size()).stream()
            .filter(each ->
                each.isScheduled() && LocalDate.ofInstant(date.apply(each), zone).equals(day))
            .toList();
    Set<String> lost = new HashSet<>(state.disks);
    later.forEach(each -> lost.removeAll(each.disks));
    if (later.isEmpty() || lost.isEmpty()) {
      return false;
    }
    List<State> others = history.reversed().stream().filter(each -> !later.contains(each)).toList();
    return !keep.past(others, State::isScheduled, date, now, zone).contains(state);
  }
}
