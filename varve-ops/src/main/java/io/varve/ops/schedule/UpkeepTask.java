// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.api.Problem;
import io.varve.api.hook.Hook;
import io.varve.api.job.Job;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.run.Run;
import io.varve.api.run.RunState;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.system.AttentionItem;
import io.varve.engine.CancelledException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.Varve;
import io.varve.engine.file.HangGuard;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmSchedules;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.health.TakeoverReadiness;
import io.varve.ops.health.UpkeepRecord;
import io.varve.ops.hook.Failure;
import io.varve.ops.hook.HookCoverage;
import io.varve.ops.hook.Notifier;
import io.varve.ops.job.FreedSpace;
import io.varve.ops.job.JobResults;
import io.varve.ops.job.StalledJobs;
import io.varve.ops.machine.LibvirtWarnings;
import io.varve.ops.policy.OptionalQuiescing;
import io.varve.ops.pool.SpaceHistory;
import io.varve.ops.run.RunHistory;
import io.varve.ops.run.RunText;
import io.varve.ops.sharing.ClusterSettings;
import io.varve.ops.sharing.SharedUpkeep;
import io.varve.ops.vm.CloneExpiry;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import org.jspecify.annotations.Nullable;

/// One upkeep: schedules and retention first, then the [UpkeepWork]. It ends with the checks, whose
/// findings go to the home's hooks.
final class UpkeepTask {
  private static final Duration TICK = Duration.ofSeconds(5);

  /// Schedules are checked every minute.
  private static final int TICKS_PER_RECHECK = 12;

  /// Everything else runs every 15 minutes, as under the timer. Replication must not run more
  /// often, because it takes a snapshot of each running VM that has no schedule.
  private static final int TICKS_PER_ROUND = 15 * TICKS_PER_RECHECK;

  private static final int EXIT_FAILED = 1;
  private static final int EXIT_TOO_FULL = 3;

  private final OperationContext context;
  private final Varve varve;
  private final @Nullable String pool;
  private final boolean dryRun;
  private final Duration tick;
  private final UpkeepLog log;

  /// Those that were due at the last run of the schedules.
  private volatile List<VmSchedules.Pull> pulls = List.of();

  UpkeepTask(RunUpkeep request, OperationContext context) {
    this(request, context, TICK);
  }

  UpkeepTask(RunUpkeep request, OperationContext context, Duration tick) {
    this.context = context;
    this.varve = context.varve();
    this.pool = request.pool();
    this.dryRun = request.dryRun();
    this.tick = tick;
    this.log = new UpkeepLog(context, dryRun);
  }

  UpkeepReport run() throws IOException {
    return run(UpkeepPreparation.NONE);
  }

  UpkeepReport run(UpkeepPreparation preparation) throws IOException {
    if (pool != null && !Internals.of(varve).poolNames().contains(pool)) {
      // Throws. A mistyped name is no failure to record.
      varve.pools().show(pool);
    }
    List<Job> jobs;
    List<AttentionItem> findings;
    List<String> warnings = new ArrayList<>();
    UpkeepWork work = new UpkeepWork(context, pool, log);
    try (work) {
      if (!dryRun) {
        settleRuns();
        // The schedules report the hooks that are unreadable.
        attempt(
            "hooks",
            () -> SharedUpkeep.snapshotHooks(context, _ -> {}).finishAbandoned(log::hookFailed));
        attempt("settings", this::refreshSettings);
      }
      attempt("clones", () -> new CloneExpiry(context, log::report).run(pool, dryRun));
      if (pool == null) {
        attempt("domains", () -> preparation.run(context, dryRun, log::scheduled));
      }
      surviveHang(this::runSchedules);
      attempt("VMs", this::reportSuspendedVms);
      log.attempt(EventSubject.of("hooks"), this::reportUnmatchedHooks);
      if (!dryRun) {
        runLongWork(work);
        attempt(
            "settings",
            () ->
                MirrorSettings.update(
                    context,
                    vm ->
                        pool == null
                            || vm.disks().stream().map(Addresses::pool).anyMatch(pool::equals)));
      }
      if (work.hasChangedRetention()) {
        // The checks would report the new schedule as one that has never run.
        log.nextRound();
        surviveHang(this::runSchedules);
      }
      if (!dryRun && pool == null) {
        attempt("space", () -> SpaceHistory.sample(context));
        log.attempt(EventSubject.of("cluster"), () -> TakeoverReadiness.refreshIfDue(context));
      }
      List<JobView> run =
          work.jobs().stream()
              .filter(job -> job.state() == JobState.DONE || !log.skipsAbsent(job.pool()))
              .toList();
      warnings.addAll(StalledJobs.warnings(run, context.clock().instant()));
      jobs = JobResults.of(varve, run);
      findings = check(true);
    } catch (CancelledException | CancellationException e) {
      throw e;
    } catch (IOException | RuntimeException e) {
      log.aborted(pool, e);
      throw e;
    }
    boolean failed =
        log.happened(UpkeepEvent.Kind.FAILED) || jobs.stream().anyMatch(Job::needsAction);
    int exitCode = failed ? EXIT_FAILED : log.happened(UpkeepEvent.Kind.FULL) ? EXIT_TOO_FULL : 0;
    warnings.addAll(LibvirtWarnings.nearLimit(varve, each -> pool == null || pool.equals(each)));
    FreedSpace space = work.freed();
    List<UpkeepEvent> events = log.events();
    return new UpkeepReport(
        events.stream().map(ScheduleResults::of).toList(),
        jobs,
        warnings,
        exitCode == 0,
        exitCode,
        space.freed() + events.stream().mapToLong(UpkeepEvent::freedBytes).sum(),
        space.held(),
        findings);
  }

  private void settleRuns() {
    try {
      RunHistory.settle(context, this::reportInterrupted);
    } catch (IOException e) {
      context.warn("an interrupted run is not in the audit log yet: " + Problems.of(e).detail());
    }
  }

  /// Nothing repeats an extra backup, and nobody may be watching it.
  private void reportInterrupted(Run run) {
    if (run.operation().equals(ProtectionOperations.BACK_UP_HOST.id())
        && run.state() == RunState.INTERRUPTED) {
      Notifier.send(
              context,
              List.of(
                  new Failure(
                      EventSubject.of("run %.8s".formatted(run.id())),
                      "the extra backup was interrupted: " + RunText.result(run.vms()),
                      "Repeat it: varve backup now",
                      null,
                      run.vms().stream()
                          .filter(vm -> !vm.state().hasSucceeded())
                          .map(vm -> ScheduleSubject.vm(vm.name()).argument())
                          .toList(),
                      FailureCause.UNKNOWN)))
          .forEach(log::hookFailed);
    }
  }

  private List<AttentionItem> check(boolean complete) throws IOException {
    return surviveHang(() -> log.check(pool, complete));
  }

  /// If a pool begins to hang during a step, the step runs again without it.
  private <T> T surviveHang(HangGuard.Body<T> step) throws IOException {
    if (dryRun) {
      return step.run();
    }
    try {
      return Internals.of(varve).supervised(_ -> true, step);
    } catch (StoreException e) {
      if (e.code() != ProblemCode.NOT_RESPONDING) {
        throw e;
      }
      context.warn(e.reason());
      return Internals.of(varve).supervised(_ -> true, step);
    }
  }

  private void attempt(String subject, WorkQueue.Step step) throws IOException {
    log.attempt(
        EventSubject.of(subject),
        () ->
            surviveHang(() -> {
              step.run();
              return true;
            }));
  }

  private List<UpkeepEvent> runSchedules() throws IOException {
    // A long upkeep runs the schedules repeatedly.
    Internals.of(varve).renewHostView();
    log.runningSchedules();
    if (!dryRun) {
      log.attempt(EventSubject.of("VMs"), new DriftUpkeep(context, pool, log)::run);
    }
    List<UpkeepEvent> events = new ArrayList<>();
    pulls =
        Internals.of(varve)
            .vmSchedules()
            .runWithoutPulls(
                pool,
                dryRun,
                OptionalQuiescing.excusing(
                    context,
                    event -> {
                      events.add(event);
                      log.scheduled(event);
                    }),
                SharedUpkeep.snapshotHooks(context, log::hookFailed));
    if (!dryRun && pool == null) {
      UpkeepRecord.write(context, true);
    }
    if (!dryRun) {
      (pool == null ? Internals.of(varve).poolNames() : List.of(pool))
          .forEach(each -> UpkeepRecord.write(context, each));
    }
    return events;
  }

  private void refreshSettings() throws IOException {
    for (Problem each : ClusterSettings.refresh(context)) {
      String cure = Objects.requireNonNullElse(each.cure(), "");
      log.report(
          UpkeepEvent.failed(
              EventSubject.of("settings"),
              FailureCause.of(FailureCause.Step.CLUSTER, each.code()),
              each.detail(),
              cure));
    }
  }

  private void reportSuspendedVms() {
    for (VmDirectory.Suspended vm : context.internals().vmDirectory().suspended()) {
      String text = vm.describe() + ". " + vm.cure();
      log.report(
          new UpkeepEvent(
              UpkeepEvent.Kind.NOTE,
              EventSubject.vm(vm.name()),
              List.of(),
              text,
              "",
              0,
              List.of()));
    }
  }

  private void reportUnmatchedHooks() {
    for (Hook hook : new HookCoverage(context).unmatched(log::hookFailed)) {
      String text = HookCoverage.describe(hook);
      String cure = "Correct its pattern, or run: varve hook remove " + hook.name();
      log.report(
          hook.required()
              ? UpkeepEvent.failed(
                  EventSubject.of("hooks"), FailureCause.of(FailureCause.Step.HOOK), text, cure)
              : new UpkeepEvent(
                  UpkeepEvent.Kind.NOTE,
                  EventSubject.of("hooks"),
                  List.of(),
                  text,
                  cure,
                  0,
                  List.of()));
    }
  }

  /// The timer starts no upkeep while this one runs, so this one starts what becomes due.
  private void runLongWork(UpkeepWork work) throws IOException {
    attempt("upkeep", () -> work.submitAll(pulls));
    for (long ticks = 1; !work.await(tick); ticks++) {
      if (ticks % TICKS_PER_RECHECK == 0) {
        boolean all = ticks % TICKS_PER_ROUND == 0;
        work.guard(() -> log.attempt(EventSubject.of("schedules"), () -> recheck(work, all)));
      }
      if ((ticks % TICKS_PER_RECHECK == 1 && log.hasNewFailures())
          || ticks % TICKS_PER_ROUND == 0) {
        work.guard(() -> check(false));
      }
    }
  }

  private void recheck(UpkeepWork work, boolean all) throws IOException {
    log.nextRound();
    List<UpkeepEvent> events = surviveHang(this::runSchedules);
    if (all) {
      attempt("upkeep", () -> work.submitAll(pulls));
    } else {
      attempt("upkeep", () -> work.submitAfter(events, pulls));
    }
  }
}
