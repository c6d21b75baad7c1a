// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.api.Problem;
import io.varve.api.hook.Hook;
import io.varve.api.job.Job;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.CancelledException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.HeldOpen;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.FollowedReplication;
import io.varve.ops.hook.Failure;
import io.varve.ops.hook.HookCoverage;
import io.varve.ops.hook.Notifier;
import io.varve.ops.job.FreedSpace;
import io.varve.ops.job.JobResults;
import io.varve.ops.job.StalledJobs;
import io.varve.ops.recovery.BackupVerification;
import io.varve.ops.repository.RepositoryLocks;
import io.varve.ops.scrub.BackgroundChecksums;
import io.varve.ops.sharing.ClusterSettings;
import io.varve.ops.sharing.SharedUpkeep;
import io.varve.ops.vm.LibvirtWarnings;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/// One upkeep: schedules and retention first, then replication, jobs and checksums. Failures go to
/// the home's hooks.
final class UpkeepTask {
  /// How often schedules are checked while replication and jobs run, which may take hours.
  private static final int RECHECK_SECONDS = 60;

  /// A scrub of one large layer may take hours too, and must not hold up replication.
  private static final int RECHECKS_PER_REPLICATION = 5;

  private static final int EXIT_FAILED = 1;
  private static final int EXIT_TOO_FULL = 3;

  private final OperationContext context;
  private final Varve varve;
  private final @Nullable String pool;
  private final boolean dryRun;
  private final UpkeepAudit audit;
  private final List<UpkeepEvent> events = new ArrayList<>();
  private final List<Failure> unsent = new ArrayList<>();
  private volatile boolean scrubbing;

  /// The result of the jobs and refreshes in each pool.
  private final Queue<FreedSpace> reclaimed = new ConcurrentLinkedQueue<>();

  UpkeepTask(RunUpkeep request, OperationContext context) {
    this.context = context;
    this.varve = context.varve();
    this.pool = request.pool();
    this.dryRun = request.dryRun();
    this.audit = new UpkeepAudit(context);
  }

  UpkeepReport run() throws IOException {
    List<Job> jobs;
    List<String> warnings = new ArrayList<>();
    try {
      if (!dryRun) {
        attempt("settings", this::refreshSettings);
      }
      runSchedules();
      attempt("VMs", this::reportSuspendedVms);
      attempt("hooks", this::reportUnmatchedHooks);
      sendNotifications();
      List<JobView> run = dryRun ? List.of() : runLongWork();
      warnings.addAll(StalledJobs.warnings(run, context.clock().instant()));
      jobs = JobResults.of(varve, run);
      for (Job job : jobs) {
        if (job.needsAction()) {
          notifyLater(job.subject(), "job %s: %s".formatted(job.shortId(), job.reason()), "");
        }
      }
    } catch (VarveException e) {
      if (!(e instanceof CancelledException)) {
        notifyLater("upkeep", e.reason(), e.cure());
      }
      throw e;
    } finally {
      sendNotifications();
    }
    boolean failed = happened(UpkeepEvent.Kind.FAILED) || jobs.stream().anyMatch(Job::needsAction);
    int exitCode = failed ? EXIT_FAILED : happened(UpkeepEvent.Kind.FULL) ? EXIT_TOO_FULL : 0;
    warnings.addAll(LibvirtWarnings.nearLimit(varve, each -> pool == null || pool.equals(each)));
    FreedSpace space = reclaimed.stream().reduce(FreedSpace.NONE, FreedSpace::plus);
    return new UpkeepReport(
        events.stream().map(ScheduleResults::of).toList(),
        jobs,
        warnings,
        exitCode == 0,
        exitCode,
        space.freed() + events.stream().mapToLong(UpkeepEvent::freedBytes).sum(),
        space.held());
  }

  private void runSchedules() {
    varve
        .schedules()
        .run(
            pool,
            dryRun,
            event -> {
              report(event);
              if (!dryRun) {
                audit.scheduled(event);
              }
            },
            SharedUpkeep.snapshotHooks(context, this::hookFailed));
    if (!dryRun && pool == null) {
      UpkeepRecord.write(context, true);
    }
  }

  private void refreshSettings() throws IOException {
    for (Problem each : ClusterSettings.refresh(context)) {
      String cure = Objects.requireNonNullElse(each.cure(), "");
      report(
          new UpkeepEvent(
              UpkeepEvent.Kind.FAILED, "settings", List.of(), each.detail(), cure, 0, List.of()));
    }
  }

  private void reportSuspendedVms() {
    for (VmDirectory.Suspended vm : VmDirectory.of(context.varve()).suspended()) {
      String text = vm.describe() + ". " + vm.cure();
      report(
          new UpkeepEvent(
              UpkeepEvent.Kind.NOTE, "VM " + vm.name(), List.of(), text, "", 0, List.of()));
    }
  }

  private void reportUnmatchedHooks() {
    for (Hook hook : new HookCoverage(context).unmatched(this::hookFailed)) {
      report(
          new UpkeepEvent(
              hook.required() ? UpkeepEvent.Kind.FAILED : UpkeepEvent.Kind.NOTE,
              "hooks",
              List.of(),
              HookCoverage.describe(hook),
              "Correct its pattern, or run: varve hook remove " + hook.name(),
              0,
              List.of()));
    }
  }

  private synchronized void notifyLater(String subject, String text, String cure) {
    if (!dryRun) {
      unsent.add(new Failure(subject, text, cure));
    }
  }

  private void sendNotifications() {
    List<Failure> failures;
    synchronized (this) {
      failures = List.copyOf(unsent);
      unsent.clear();
    }
    Notifier.send(context, failures).forEach(this::hookFailed);
  }

  /// Is not passed on to the hooks, and is reported once.
  private synchronized void hookFailed(String text) {
    UpkeepEvent event =
        new UpkeepEvent(UpkeepEvent.Kind.FAILED, "hooks", List.of(), text, "", 0, List.of());
    if (!events.contains(event)) {
      events.add(event);
      context.event(ScheduleResults.of(event));
    }
  }

  private List<JobView> runLongWork() throws IOException {
    FutureTask<List<JobView>> work = new FutureTask<>(this::replicateAndRunJobs);
    Thread.ofPlatform().name("jobs").start(work);
    int rechecks = 0;
    while (true) {
      try {
        return work.get(RECHECK_SECONDS, TimeUnit.SECONDS);
      } catch (TimeoutException _) {
        attempt("schedules", this::runSchedules);
        if (scrubbing && ++rechecks % RECHECKS_PER_REPLICATION == 0) {
          replicate();
        }
        sendNotifications();
      } catch (InterruptedException _) {
        work.cancel(true);
        Thread.currentThread().interrupt();
        throw new CancellationException("upkeep was interrupted");
      } catch (ExecutionException e) {
        switch (e.getCause()) {
          case IOException cause -> throw cause;
          case RuntimeException cause -> throw cause;
          case Error cause -> throw cause;
          case null, default -> throw new IllegalStateException(e);
        }
      }
    }
  }

  private void replicate() throws IOException {
    attempt(
        "replication",
        () ->
            FollowedReplication.run(
                context,
                pool,
                (to, event) -> {
                  report(event);
                  audit.replicated(to, event);
                }));
  }

  private List<JobView> replicateAndRunJobs() throws IOException {
    replicate();
    if (pool == null) {
      RepositoryLocks.extendAll(
          context, (repository, e) -> failed(repository, "Object Lock was not extended: ", e));
    }
    List<JobView> jobs = new ArrayList<>();
    List<String> pools =
        pool != null ? List.of(pool) : varve.pools().list().stream().map(PoolView::name).toList();
    // One pool at a time, so that a damaged pool does not stop the others.
    for (String each : pools) {
      attempt(each, () -> jobs.addAll(runJobs(each)));
    }
    scrub();
    attempt(
        "boot tests",
        () ->
            Verifications.of(varve)
                .runDue(
                    pool,
                    test -> SharedUpkeep.testsBoot(context, test),
                    new BackupVerification(context),
                    event -> {
                      report(event);
                      audit.scheduled(event);
                    }));
    return jobs;
  }

  private List<JobView> runJobs(String name) {
    HeldOpen before = varve.space().heldOpen(name);
    List<JobView> jobs = varve.jobs().runAll(name, (what, e) -> failed(name, what + ": ", e));
    long deleted = jobs.stream().mapToLong(JobView::deletedBytes).sum();
    reclaimed.add(FreedSpace.of(deleted, before, varve.space().heldOpen(name)));
    return jobs;
  }

  private void scrub() throws IOException {
    scrubbing = true;
    for (String each : BackgroundChecksums.pools(varve)) {
      if (pool == null || pool.equals(each)) {
        attempt(
            each,
            () ->
                BackgroundChecksums.upkeep(
                    context,
                    each,
                    event -> {
                      report(event);
                      audit.scheduled(event);
                    }));
      }
    }
  }

  private interface Step {
    void run() throws IOException;
  }

  private void attempt(String subject, Step step) throws IOException {
    try {
      step.run();
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      failed(subject, "", e);
    }
  }

  private void failed(String subject, String prefix, VarveException cause) {
    UpkeepEvent event =
        new UpkeepEvent(
            UpkeepEvent.Kind.FAILED,
            subject,
            List.of(),
            prefix + cause.reason(),
            cause.cure(),
            0,
            List.of());
    report(event);
    audit.scheduled(event);
  }

  private synchronized void report(UpkeepEvent event) {
    events.add(event);
    context.event(ScheduleResults.of(event));
    if (event.kind() == UpkeepEvent.Kind.FAILED || event.kind() == UpkeepEvent.Kind.FULL) {
      notifyLater(event.subject(), event.text(), event.cure());
    }
  }

  private synchronized boolean happened(UpkeepEvent.Kind kind) {
    return events.stream().anyMatch(event -> event.kind() == kind);
  }
}
