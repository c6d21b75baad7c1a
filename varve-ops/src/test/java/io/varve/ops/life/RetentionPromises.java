// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import java.time.DayOfWeek;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.UnaryOperator;

/// What the user's commands promise that one destination keeps of one VM. It uses none of Varve's
/// code or records, and it knows the true date.
final class RetentionPromises {
  /// A retention as the user reads it: one state for each of the last days and weeks.
  record Rule(int days, int weeks) {
    Rule intersection(Rule other) {
      return new Rule(Math.min(days, other.days), Math.min(weeks, other.weeks));
    }

    @Override
    public String toString() {
      return weeks == 0 ? days + "d" : "%dd,%dw".formatted(days, weeks);
    }
  }

  /// The content of a VM at one time.
  ///
  /// @param serial unique among all VMs, and higher for a later state
  /// @param manual a person asked for its backup
  record State(int serial, LocalDate day, boolean manual) {}

  /// A state that must stay.
  ///
  /// @param period maps a day to the first one of its period, within which a later scheduled state
  ///   may replace this one
  private record Promise(State state, boolean weekly, UnaryOperator<LocalDate> period) {}

  private final List<Promise> promises = new ArrayList<>();

  /// The last retention that the user has typed for the VM.
  private Rule typed;

  /// The last one that a backup has taken to the destination.
  private Rule delivered;

  RetentionPromises(Rule rule) {
    typed = rule;
    delivered = rule;
  }

  private static LocalDate monday(LocalDate day) {
    return day.with(DayOfWeek.MONDAY);
  }

  void type(Rule rule, LocalDate today) {
    typed = rule;
    age(today);
  }

  /// A restore cannot know of a longer retention that has never left the lost host.
  void restore() {
    typed = typed.intersection(delivered);
  }

  void backUp(State state) {
    delivered = typed;
    promises.add(new Promise(state, false, day -> day));
    if (!state.manual()) {
      promises.add(new Promise(state, true, RetentionPromises::monday));
    }
    age(state.day());
  }

  /// Ends the promises that the retention no longer reaches. A longer one does not renew them.
  void age(LocalDate today) {
    promises.removeIf(each ->
        !each.period
            .apply(each.state.day())
            .isAfter(
                each.weekly
                    ? monday(today).minusWeeks(typed.weeks())
                    : today.minusDays(typed.days())));
  }

  /// The promised states that are missing from those that the destination restores.
  List<State> broken(Set<State> restorable) {
    return promises.stream()
        .filter(each -> restorable.stream().noneMatch(state -> keeps(state, each)))
        .map(Promise::state)
        .distinct()
        .toList();
  }

  private static boolean keeps(State state, Promise promise) {
    State promised = promise.state;
    return state.equals(promised)
        || (!promised.manual()
            && !state.manual()
            && state.serial() > promised.serial()
            && promise.period.apply(state.day()).equals(promise.period.apply(promised.day())));
  }

  @Override
  public String toString() {
    return typed.toString();
  }
}
