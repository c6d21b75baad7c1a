// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.engine.history.Timestamps;
import io.varve.engine.recovery.Restores.State;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/// Finds the last snapshot that the VMs of a group took at one instant.
final class GroupInstant {
  /// A member whose backups have ended must not cost the others more data than this.
  static final Duration LONGEST_STEP_BACK = Duration.ofDays(7);

  private static final Comparator<State> BY_TIME = Comparator.comparing(State::taken);

  private GroupInstant() {}

  /// One state of each member, in their order; empty if there is no such snapshot.
  ///
  /// @param selected the state that each would get on its own
  static Optional<List<State>> find(List<StateHistory> members, List<State> selected) {
    Instant earliest = Collections.max(selected, BY_TIME).taken().minus(LONGEST_STEP_BACK);
    List<State> states = new ArrayList<>(selected);
    while (!isOneInstant(members, states)) {
      int newest = states.indexOf(Collections.max(states, BY_TIME));
      State earlier = members.get(newest).predecessor(states.get(newest));
      if (earlier == null || earlier.taken().isBefore(earliest)) {
        return Optional.empty();
      }
      states.set(newest, earlier);
    }
    return Optional.of(states);
  }

  /// The paused guests get their snapshots one after another, so the dates differ slightly.
  private static boolean isOneInstant(List<StateHistory> members, List<State> states) {
    State first = states.getFirst();
    return IntStream.range(0, states.size())
        .allMatch(i ->
            states.get(i).name().equals(first.name())
                && !members.get(i).ungrouped().contains(first.name())
                && Duration.between(first.taken(), states.get(i).taken())
                        .abs()
                        .compareTo(Timestamps.SKEW)
                    < 0);
  }
}
