// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.api.run.NightState;
import io.varve.api.run.Run;
import io.varve.api.run.RunMessage;
import io.varve.api.run.RunState;
import io.varve.api.run.RunVm;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.ops.Enums;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiFunction;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// What the runs of a period, such as one night, have achieved for a VM.
///
/// @param decisive the attempt that explains the state
/// @param attempts oldest first
public record VmPeriod(String name, NightState state, Attempt decisive, List<Attempt> attempts) {
  /// @param run its ID
  /// @param ofUpkeep the run is an upkeep
  public record Attempt(String run, boolean ofUpkeep, RunVm vm) {}

  /// By name.
  ///
  /// @param runs oldest first
  public static List<VmPeriod> of(List<Run> runs) {
    Map<String, List<Attempt>> byVm = new TreeMap<>();
    for (Run run : runs) {
      run.vms()
          .forEach(vm ->
              byVm.computeIfAbsent(vm.name(), _ -> new ArrayList<>())
                  .add(
                      new Attempt(
                          run.id(), run.operation().equals(ScheduleOperations.UPKEEP.id()), vm)));
    }
    return byVm.values().stream().map(VmPeriod::judge).toList();
  }

  private static VmPeriod judge(List<Attempt> all) {
    BiFunction<NightState, Attempt, VmPeriod> as =
        (state, attempt) -> new VmPeriod(attempt.vm.name(), state, attempt, all);
    Attempt active = last(all, vm -> vm.state().isActive());
    if (active != null) {
      return as.apply(NightState.RUNNING, active);
    }
    Attempt good = last(all, vm -> vm.state().hasSucceeded());
    List<Attempt> later = good == null ? all : all.subList(all.lastIndexOf(good) + 1, all.size());
    // Upkeep also contacts a destination that has the last scheduled snapshot already.
    boolean scheduled = good != null && last(all, RunVm::taken) != null;
    Attempt failed =
        last(
            later.stream()
                .filter(each ->
                    !(scheduled
                        && each.ofUpkeep
                        && !each.vm.taken()
                        && failsOnlyAt(each.vm, delivered(all))))
                .toList(),
            vm -> vm.state() == RunState.FAILED);
    if (failed != null) {
      return as.apply(NightState.FAILED, failed);
    }
    if (good == null) {
      return as.apply(
          all.getLast().vm.state() == RunState.CANCELLED
              ? NightState.CANCELLED
              : NightState.INTERRUPTED,
          all.getLast());
    }
    Attempt troubled = last(all, vm -> vm.state() != RunState.SUCCEEDED);
    if (troubled != null) {
      return as.apply(NightState.WARNINGS, troubled);
    }
    Attempt sent = last(all, vm -> !vm.destinations().isEmpty());
    Attempt taken = last(all, RunVm::taken);
    return sent != null
        ? as.apply(NightState.BACKED_UP, sent)
        : taken != null
            ? as.apply(NightState.SNAPSHOT, taken)
            : as.apply(NightState.UNCHANGED, good);
  }

  private static Set<String> delivered(List<Attempt> all) {
    return all.stream()
        .flatMap(each -> each.vm.destinations().stream())
        .collect(Collectors.toCollection(TreeSet::new));
  }

  private static boolean failsOnlyAt(RunVm vm, Set<String> destinations) {
    List<RunMessage> errors =
        vm.messages().stream().filter(each -> each.level() == RunMessage.Level.ERROR).toList();
    return !errors.isEmpty()
        && errors.stream()
            .allMatch(
                each -> each.destination() != null && destinations.contains(each.destination()));
  }

  private static @Nullable Attempt last(List<Attempt> attempts, Predicate<RunVm> wanted) {
    return attempts.reversed().stream()
        .filter(each -> wanted.test(each.vm))
        .findFirst()
        .orElse(null);
  }

  /// All attempts as one. Unless the VM has succeeded, it has only the snapshot of the decisive
  /// one.
  public RunVm total() {
    RunVm shown = decisive.vm;
    boolean mixed = state == NightState.WARNINGS;
    List<Attempt> counted = mixed || shown.state().hasSucceeded() ? attempts : List.of(decisive);
    RunVm newest =
        Objects.requireNonNullElse(last(counted, vm -> vm.snapshot() != null), decisive).vm;
    Duration time =
        attempts.stream()
            .map(each -> RunText.duration(each.vm.started(), each.vm.ended()))
            .reduce(Duration.ZERO, Duration::plus);
    return new RunVm(
        name,
        shown.pools(),
        mixed ? RunState.WARNINGS : shown.state(),
        shown.started(),
        shown.started().plus(time),
        newest.snapshot(),
        counted.stream().anyMatch(each -> each.vm.taken()),
        newest.consistency(),
        List.copyOf(delivered(counted)),
        attempts.stream().mapToLong(each -> each.vm.readBytes()).sum(),
        attempts.stream().mapToLong(each -> each.vm.storedBytes()).sum(),
        null,
        mixed && !shown.state().hasSucceeded() ? List.of(overcome()) : shown.messages());
  }

  /// The decisive attempt without its fix, which no longer applies.
  private RunMessage overcome() {
    RunVm vm = decisive.vm;
    String why =
        vm.messages().stream()
            .filter(each -> each.level() == RunMessage.Level.ERROR)
            .findFirst()
            .map(each -> ": " + each.text())
            .orElse("");
    return new RunMessage(
        RunMessage.Level.WARNING,
        "another attempt, at %s, %s%s"
            .formatted(
                RunText.clock(vm.started()),
                vm.state() == RunState.FAILED ? "failed" : "was " + Enums.word(vm.state()),
                why),
        null,
        null);
  }
}
