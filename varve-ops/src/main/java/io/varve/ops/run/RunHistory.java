// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.api.audit.AuditRecord;
import io.varve.api.run.Run;
import io.varve.api.run.RunMessage;
import io.varve.api.run.RunState;
import io.varve.api.run.RunVm;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.audit.AuditLog;
import io.varve.ops.auth.Authorization;
import io.varve.ops.auth.Caller;
import java.io.Closeable;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;

/// Reads the runs that a caller may see: the active ones, and those in the audit log.
public final class RunHistory {
  private static final String HIDDEN = "this token may not read the message";

  private final OperationContext context;
  private final RunFiles files;

  public RunHistory(OperationContext context) {
    this.context = context;
    this.files = RunFiles.of(context.home());
  }

  /// Those whose process is alive.
  public List<Run> active() throws IOException {
    return unrecorded().stream()
        .filter(run -> run.state().isActive())
        .flatMap(run -> visible(run).stream())
        .toList();
  }

  /// Those that are active or have ended since a time, oldest first.
  public List<Run> since(Instant time) throws IOException {
    return read("", time, 0, Integer.MAX_VALUE, _ -> true);
  }

  /// Like [#since], without those that precede a position in the audit log.
  public List<Run> after(long position, Instant time) throws IOException {
    return read("", time, position, Integer.MAX_VALUE, _ -> true);
  }

  /// The newest ones that match, oldest first.
  List<Run> newest(String prefix, int limit, Predicate<Run> wanted) throws IOException {
    return read(prefix, Instant.MIN, 0, limit, wanted);
  }

  private List<Run> read(
      String prefix, Instant since, long position, int limit, Predicate<Run> wanted)
      throws IOException {
    // First, because a run that ends meanwhile moves to the log.
    List<Run> unrecorded = unrecorded();
    Map<String, Run> found = new LinkedHashMap<>();
    int damaged =
        new AuditLog(context.home())
            .runs(
                prefix,
                since,
                (id, run) -> {
                  if (id >= position) {
                    visible(run)
                        .filter(wanted)
                        .ifPresent(each -> found.putIfAbsent(each.id(), each));
                  }
                  return id >= position && found.size() < limit;
                });
    if (damaged > 0) {
      context.warn(
          "the audit log has %s, which is left out".formatted(Count.of(damaged, "damaged run")));
    }
    List<Run> all = new ArrayList<>(List.copyOf(found.values()).reversed());
    unrecorded.stream()
        .filter(run -> run.id().startsWith(prefix) && !found.containsKey(run.id()))
        .flatMap(run -> visible(run).stream())
        .filter(wanted)
        .sorted(Comparator.comparing(Run::started))
        .forEach(all::add);
    return List.copyOf(all.subList(Math.max(0, all.size() - limit), all.size()));
  }

  private List<Run> unrecorded() throws IOException {
    List<Run> runs = new ArrayList<>();
    for (String id : files.ids()) {
      try {
        RunFiles.Stored stored = files.read(id).orElse(null);
        if (stored != null) {
          Run run = stored.run();
          runs.add(
              !files.isAlive(id)
                  ? dead(stored)
                  : files.isCancelled(id) && run.state().isActive()
                      ? run.with(RunState.STOPPING, null, run.messages(), run.vms())
                      : run);
        }
      } catch (IOException e) {
        context.warn("a run is left out: " + Problems.of(e).detail());
      }
    }
    return runs;
  }

  private static Run dead(RunFiles.Stored stored) {
    Run run = stored.run();
    return !run.state().isActive()
        ? run
        : run.with(
            RunState.INTERRUPTED,
            stored.updated(),
            run.messages(),
            run.vms().stream()
                .map(vm ->
                    vm.state().isActive() ? vm.endedAs(RunState.INTERRUPTED, stored.updated()) : vm)
                .toList());
  }

  /// Moves the runs whose process has died to the audit log.
  ///
  /// @param moved receives each of them
  public static void settle(OperationContext context, Consumer<Run> moved) throws IOException {
    RunFiles files = RunFiles.of(context.home());
    AuditLog log = new AuditLog(context.home());
    for (String id : files.ids()) {
      try (Closeable lock = files.tryLock(id)) {
        Run run = lock == null ? null : files.read(id).map(RunHistory::dead).orElse(null);
        if (run != null) {
          List<Run> recorded = new ArrayList<>();
          log.runs(id, run.started(), (_, each) -> !recorded.add(each));
          if (recorded.isEmpty()) {
            log.append(record(run, context.clock().instant()), run);
            moved.accept(run);
          }
          files.delete(id);
        }
      }
    }
  }

  private static AuditRecord record(Run run, Instant now) {
    Problem problem =
        run.state().hasSucceeded()
            ? null
            : Problem.of(
                409,
                Enums.word(run.state()),
                run.state() == RunState.INTERRUPTED
                    ? "its process has died"
                    : RunText.result(run.vms()),
                null);
    return new AuditRecord(
        0,
        now,
        run.id(),
        run.actor(),
        run.channel(),
        run.operation(),
        "",
        run.vms().stream().flatMap(vm -> vm.pools().stream()).distinct().toList(),
        AuditRecord.Outcome.of(problem),
        null,
        problem,
        List.of());
  }

  private Optional<Run> visible(Run run) {
    Caller caller = context.caller();
    Run shown = run;
    if (caller.isLimitedToPools() && !caller.is(run.actor(), run.channel())) {
      shown = only(run, vm -> !vm.pools().isEmpty() && caller.pools().containsAll(vm.pools()));
      if (shown.vms().isEmpty()) {
        return Optional.empty();
      }
    }
    return Optional.of(
        caller.readsTextsOf(run.actor(), run.channel())
            ? shown
            : shown.with(
                shown.state(),
                shown.ended(),
                hidden(shown.messages()),
                shown.vms().stream().map(vm -> vm.withMessages(hidden(vm.messages()))).toList()));
  }

  /// The run as if it had only these VMs.
  static Run only(Run run, Predicate<RunVm> wanted) {
    List<RunVm> vms = run.vms().stream().filter(wanted).toList();
    RunState worst =
        vms.stream().map(RunVm::state).max(Comparator.naturalOrder()).orElse(run.state());
    return run.with(run.state().isActive() ? run.state() : worst, run.ended(), List.of(), vms);
  }

  private static List<RunMessage> hidden(List<RunMessage> messages) {
    return messages.stream()
        .filter(each -> each.level() != RunMessage.Level.NOTE)
        .map(each -> new RunMessage(each.level(), HIDDEN, null, each.destination()))
        .distinct()
        .toList();
  }

  /// @throws ApiException if no run or several have an ID that starts with this
  public Run require(String prefix) throws IOException {
    List<Run> found =
        prefix.matches("[\\w-]+")
            ? newest(prefix, prefix.length() < 36 ? 2 : 1, _ -> true)
            : List.of();
    if (found.size() > 1) {
      throw ApiException.usage(
          "several runs have an ID that starts with " + prefix, "give more of the ID");
    }
    return found.stream()
        .findFirst()
        .orElseThrow(() ->
            new ApiException(
                Problem.of(
                    404, "run-not-found", "there is no run " + prefix, "List them: varve runs")));
  }

  /// Asks a run to stop, and returns it. A run that has ended stays as it is.
  public Run cancel(String prefix) throws IOException {
    Run run = require(prefix);
    if (!context.caller().is(run.actor(), run.channel())) {
      Authorization.require(context.caller(), Permission.ADMINISTER, "the run of another user");
    }
    if (!run.state().isActive()) {
      context.warn("the run has already ended");
      return run;
    }
    files.cancel(run.id());
    return run.with(RunState.STOPPING, null, run.messages(), run.vms());
  }
}
