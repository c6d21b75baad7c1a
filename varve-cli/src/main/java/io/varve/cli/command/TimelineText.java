// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.vm.TimelineSource;
import io.varve.api.vm.TimelineState;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.api.vm.VmTimeline;
import io.varve.cli.ExitCode;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/// Prints the states of a VM in its pools and at its destinations.
final class TimelineText {
  static final VmTimeline NONE = new VmTimeline("", List.of(), List.of());

  private TimelineText() {}

  /// The exit code is 1 if a destination is missing from the list.
  static void answer(Session session, String vm) {
    VmTimeline timeline = session.call(VmOperations.TIMELINE, new VmRequest(vm));
    session.answer(timeline, table(session, timeline), "no snapshots yet");
    List<String> problems = problems(timeline);
    problems.forEach(session::note);
    if (!problems.isEmpty()) {
      session.exitWith(ExitCode.ERROR);
    }
  }

  /// Flushes the output first, because a destination may be slow.
  static VmTimeline read(Session session, String vm) {
    session.terminal().flush();
    try {
      return session.call(VmOperations.TIMELINE, new VmRequest(vm));
    } catch (ApiException e) {
      session.note("replicas and backups are not listed: " + e.problem().detail());
      return NONE;
    }
  }

  /// @param local what to call the VM's own pools
  static String places(TimelineState state, String local) {
    List<String> places = new ArrayList<>(state.destinations());
    if (state.local()) {
      places.addFirst(local);
    }
    return String.join(", ", places);
  }

  private static Table table(Session session, VmTimeline timeline) {
    Table table =
        new Table(
            Column.left("TIMELINE"),
            Column.left("TAKEN"),
            Column.left("STORED IN"),
            Column.left(""));
    Function<Instant, String> time =
        Times.ofStates(session, timeline.states().stream().map(TimelineState::taken).toList());
    for (TimelineState state : timeline.states()) {
      table.row(
          "@" + state.selector(),
          time.apply(state.taken()),
          places(state, "the VM"),
          state.selector().equals(state.name()) ? "" : "was @" + state.name());
    }
    return table;
  }

  static List<String> problems(VmTimeline timeline) {
    List<String> lines = new ArrayList<>();
    for (TimelineSource source : timeline.destinations()) {
      if (source.problem() != null) {
        lines.add("the states in %s are not listed: %s".formatted(source.to(), source.problem()));
      }
      if (source.cure() != null) {
        lines.add("  cure: " + source.cure());
      }
    }
    return lines;
  }
}
