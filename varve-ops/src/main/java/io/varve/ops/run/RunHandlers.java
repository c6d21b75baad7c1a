// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.api.ApiException;
import io.varve.api.run.ListNights;
import io.varve.api.run.ListRuns;
import io.varve.api.run.Nights;
import io.varve.api.run.Run;
import io.varve.api.run.RunOperations;
import io.varve.api.run.RunState;
import io.varve.api.run.RunSummary;
import io.varve.api.run.RunVm;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.time.DateTimeException;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The handlers of [RunOperations].
public final class RunHandlers {
  private static final int DEFAULT_LIMIT = 30;
  private static final int MAX_LIMIT = 1000;
  private static final int DAYS = 30;

  private RunHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(RunOperations.LIST, RunHandlers::list);
    handlers.add(
        RunOperations.SHOW, (request, context) -> new RunHistory(context).require(request.run()));
    handlers.add(
        RunOperations.CANCEL, (request, context) -> new RunHistory(context).cancel(request.run()));
    handlers.add(RunOperations.NIGHTS, RunHandlers::nights);
  }

  private static List<RunSummary> list(ListRuns request, OperationContext context)
      throws IOException {
    int limit = Objects.requireNonNullElse(request.limit(), DEFAULT_LIMIT);
    if (limit < 1 || limit > MAX_LIMIT) {
      throw ApiException.usage("`limit` must be from 1 to " + MAX_LIMIT, null);
    }
    AtomicReference<List<String>> newer = new AtomicReference<>(List.of());
    Predicate<RunVm> named = vm -> vm.name().equals(request.vm());
    return new RunHistory(context)
            .newest(
                "",
                limit,
                run ->
                    (request.vm() == null || run.vms().stream().anyMatch(named))
                        && !repeats(run, newer))
            .stream()
            .map(run -> request.vm() == null ? run : RunHistory.only(run, named))
            .map(run ->
                new RunSummary(
                    run.id(),
                    run.operation(),
                    run.actor(),
                    run.channel(),
                    run.state(),
                    run.started(),
                    run.ended(),
                    RunText.result(run.vms()),
                    run.vms().stream().mapToLong(RunVm::readBytes).sum(),
                    run.vms().stream().mapToLong(RunVm::storedBytes).sum()))
            .toList();
  }

  /// True for an upkeep that has only failed, and for the same VMs as the next run.
  ///
  /// @param newer has the names of those, and gets the ones of this run
  private static boolean repeats(Run run, AtomicReference<List<String>> newer) {
    boolean retry =
        run.operation().equals(ScheduleOperations.UPKEEP.id())
            && run.state() == RunState.FAILED
            && run.vms().stream()
                .allMatch(vm -> vm.state() == RunState.FAILED && vm.snapshot() == null);
    List<String> names =
        retry
            ? Stream.concat(Stream.of(run.operation()), run.vms().stream().map(RunVm::name))
                .toList()
            : List.of();
    return newer.getAndSet(names).equals(names) && retry;
  }

  private static Nights nights(ListNights request, OperationContext context) throws IOException {
    ZoneId zone;
    try {
      zone = request.zone() == null ? ZoneId.systemDefault() : ZoneId.of(request.zone());
    } catch (DateTimeException e) {
      throw ApiException.usage("`zone`: " + e.getMessage(), "write: `zone` Europe/Paris");
    }
    LocalDate first = LocalDate.ofInstant(context.clock().instant(), zone).minusDays(DAYS - 1);
    List<String> days = first.datesUntil(first.plusDays(DAYS)).map(LocalDate::toString).toList();
    Map<String, List<Run>> byDay =
        new RunHistory(context)
            .since(first.atStartOfDay(zone).toInstant()).stream()
                .collect(
                    Collectors.groupingBy(
                        run -> LocalDate.ofInstant(run.started(), zone).toString()));
    Map<String, List<Nights.Night>> rows = new TreeMap<>();
    for (String day : days) {
      for (VmPeriod vm : VmPeriod.of(byDay.getOrDefault(day, List.of()))) {
        rows.computeIfAbsent(vm.name(), _ -> new ArrayList<>())
            .add(new Nights.Night(day, vm.state(), vm.decisive().run()));
      }
    }
    return new Nights(
        days,
        rows.entrySet().stream().map(row -> new Nights.Row(row.getKey(), row.getValue())).toList());
  }
}
