// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.backup.Backup;
import io.varve.engine.history.Revert;
import io.varve.engine.recovery.Restores.State;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.protection.VmEvents;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// The states that a source has of one VM, and the reverts between them.
///
/// @param states in the order in which the source got them
/// @param ungrouped see [VmEvents#ungrouped]
record StateHistory(List<State> states, List<Revert> reverts, Set<String> ungrouped) {
  static StateHistory of(List<State> states, @Nullable HostSettings settings) {
    VmEvents events = settings == null ? VmEvents.NONE : settings.eventsOrNone();
    return new StateHistory(states, events.reverts(), Set.copyOf(events.ungrouped()));
  }

  /// @param backups oldest first
  static StateHistory of(List<Backup> backups) {
    Set<Revert> reverts = new HashSet<>(repeatedStates(backups));
    Set<String> ungrouped = new HashSet<>();
    for (Backup each : backups) {
      HostSettings settings = HostSettings.parseOrNull(each.manifest().settings());
      if (settings != null) {
        reverts.addAll(settings.eventsOrNone().reverts());
        ungrouped.addAll(settings.eventsOrNone().ungrouped());
      }
    }
    return new StateHistory(
        backups.stream().map(StateHistory::state).toList(), List.copyOf(reverts), ungrouped);
  }

  private static State state(Backup backup) {
    return new State(backup.id(), backup.manifest().snapshot(), backup.taken(), false);
  }

  /// After a revert, upkeep backs up the earlier snapshot again. A backup that was only missed is
  /// followed by one of a snapshot that already existed.
  private static List<Revert> repeatedStates(List<Backup> backups) {
    List<Revert> reverts = new ArrayList<>();
    Instant newest = Instant.MIN;
    for (int i = 0; i < backups.size(); i++) {
      Backup backup = backups.get(i);
      Instant last = newest;
      if (!backup.taken().isAfter(last)
          && backup.time().isAfter(last)
          && backups.stream()
              .skip(i + 1L)
              .limit(1)
              .allMatch(next ->
                  next.taken().isAfter(backup.time()) || !next.taken().isAfter(backup.taken()))) {
        reverts.add(new Revert(backup.time(), backup.taken(), last));
      }
      newest = backup.taken().isAfter(last) ? backup.taken() : last;
    }
    return reverts;
  }

  /// The state that the VM was on at a time; null if the source no longer has it or an earlier one.
  ///
  /// @param newest the last one that was taken until then
  @Nullable State current(State newest, Instant time) {
    State state = newest;
    Instant until = time;
    while (state != null) {
      Revert revert = lastRevert(state, until);
      if (revert == null || revert.to().equals(state.taken())) {
        return state;
      }
      until = revert.to();
      state = lastUntil(until);
    }
    return null;
  }

  /// Null unless a revert has left this state until that time.
  @Nullable Revert lastRevert(State state, Instant time) {
    return reverts.stream()
        .filter(each -> !each.at().isAfter(time) && each.replaces(state.taken()))
        .max(Comparator.comparing(Revert::at))
        .orElse(null);
  }

  /// The state that the VM was on before this one was taken; null if the source has none.
  @Nullable State predecessor(State state) {
    State earlier = lastUntil(state.taken().minusNanos(1));
    return earlier == null ? null : current(earlier, state.taken());
  }

  private @Nullable State lastUntil(Instant time) {
    return states.reversed().stream()
        .filter(each -> !each.taken().isAfter(time))
        .max(Comparator.comparing(State::taken))
        .orElse(null);
  }

  /// Null if there is none with this selector or, without one, of this time.
  @Nullable State find(@Nullable String selector, Instant taken) {
    return states.reversed().stream()
        .filter(each ->
            selector == null ? each.taken().equals(taken) : each.selector().equals(selector))
        .findFirst()
        .orElse(null);
  }
}
