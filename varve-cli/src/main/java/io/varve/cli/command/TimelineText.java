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
import java.util.ArrayList;
import java.util.List;

/// Prints the states of a VM in its pools and at its destinations.
final class TimelineText {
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

  /// Follows the rest of `vm show`, which need not wait for a destination.
  static void append(Session session, String vm) {
    session.terminal().flush();
    VmTimeline timeline;
    try {
      timeline = session.call(VmOperations.TIMELINE, new VmRequest(vm));
    } catch (ApiException e) {
      // For example, an older server lacks the operation.
      session.note("replicas and backups are not listed: " + e.problem().detail());
      return;
    }
    if (timeline.states().stream().anyMatch(each -> !each.destinations().isEmpty())) {
      session.also(session.table(table(session, timeline), "  "));
    }
    session.also(problems(timeline).stream().map(line -> "  " + line).toList());
  }

  private static Table table(Session session, VmTimeline timeline) {
    Table table =
        new Table(
            Column.left("TIMELINE"),
            Column.left("TAKEN"),
            Column.left("STORED IN"),
            Column.left(""));
    for (TimelineState state : timeline.states()) {
      List<String> places = new ArrayList<>(state.destinations());
      if (state.local()) {
        places.addFirst("the VM");
      }
      table.row(
          "@" + state.selector(),
          session.time(state.taken()),
          String.join(", ", places),
          state.selector().equals(state.name()) ? "" : "was @" + state.name());
    }
    return table;
  }

  private static List<String> problems(VmTimeline timeline) {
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
