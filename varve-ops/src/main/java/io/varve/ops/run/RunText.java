// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.api.run.RunMessage;
import io.varve.api.run.RunState;
import io.varve.api.run.RunVm;
import io.varve.api.vm.Consistency;
import io.varve.ops.CopyKind;
import io.varve.ops.Enums;
import io.varve.ops.Problems;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The words for runs that the command line, the console and the reports share.
public final class RunText {
  private static final int NAMED = 3;

  private RunText() {}

  /// Such as `9 backed up, 1 failed (db)`, worst first.
  public static String result(List<RunVm> vms) {
    Map<String, List<RunVm>> groups =
        vms.stream()
            .sorted(Comparator.comparing(RunVm::state).reversed())
            .collect(
                Collectors.groupingBy(RunText::result, LinkedHashMap::new, Collectors.toList()));
    List<String> parts = new ArrayList<>();
    groups.forEach((word, group) ->
        parts.add(
            group.size()
                + " "
                + word
                + (group.getFirst().state() == RunState.FAILED
                    ? group.stream()
                        .limit(NAMED)
                        .map(RunVm::name)
                        .collect(
                            Collectors.joining(", ", " (", group.size() > NAMED ? ", ...)" : ")"))
                    : "")));
    return parts.isEmpty() ? "no VM" : String.join(", ", parts);
  }

  /// Such as `backed up with warnings`.
  public static String result(RunVm vm) {
    if (!vm.state().hasSucceeded()) {
      return Enums.word(vm.state());
    }
    String done =
        vm.destinations().stream()
            .map(CopyKind::at)
            .max(Comparator.naturalOrder())
            .map(CopyKind::participle)
            .orElse(vm.taken() ? "snapshotted" : "unchanged");
    return vm.state() == RunState.WARNINGS ? done + " with warnings" : done;
  }

  public static String state(RunState state) {
    return state == RunState.WARNINGS ? "succeeded with warnings" : Enums.word(state);
  }

  /// Zero if there is no end, or if the clock was set back.
  public static Duration duration(Instant started, @Nullable Instant ended) {
    return ended == null || ended.isBefore(started)
        ? Duration.ZERO
        : Duration.between(started, ended);
  }

  /// In the host's zone.
  public static String clock(Instant time) {
    return DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm")
        .format(time.atZone(ZoneId.systemDefault()));
  }

  public static String consistency(Consistency level) {
    return level == Consistency.OFF ? "powered off" : Enums.word(level);
  }

  /// Such as `1:05:09`.
  public static String time(Duration time) {
    return "%d:%02d:%02d".formatted(time.toHours(), time.toMinutesPart(), time.toSecondsPart());
  }

  /// The text of a message, and its fix.
  public static List<String> lines(String subject, RunMessage message) {
    String mark =
        switch (message.level()) {
          case ERROR -> "! ";
          case WARNING -> "warning: ";
          case NOTE -> "note: ";
        };
    String first = mark + (subject.isEmpty() ? "" : subject + ": ") + message.text();
    return message.cure() == null
        ? List.of(first)
        : List.of(first, "  cure: " + Problems.cure(message.cure()));
  }
}
