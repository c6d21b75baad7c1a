// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.api.job.Job;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.CancelledException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.FollowedReplication;
import io.varve.ops.job.JobResults;
import io.varve.ops.vm.LibvirtWarnings;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/// One upkeep: schedules and retention first, then replication, then jobs.
final class UpkeepTask {
  /// How often schedules are checked while replication and jobs run, which may take hours.
  private static final int RECHECK_SECONDS = 60;

  private static final int EXIT_FAILED = 1;
  private static final int EXIT_TOO_FULL = 3;

  private final OperationContext context;
  private final Varve varve;
  private final @Nullable String pool;
  private final boolean dryRun;
  private final UpkeepAudit audit;
  private final List<UpkeepEvent> events = new ArrayList<>();

  UpkeepTask(RunUpkeep request, OperationContext context) {
    this.context = context;
    this.varve = context.varve();
    this.pool = request.pool();
    this.dryRun = request.dryRun();
    this.audit = new UpkeepAudit(context);
  }

  UpkeepReport run() throws IOException {
    runSchedules();
    List<Job> jobs = dryRun ? List.of() : JobResults.of(varve, runLongWork());
    boolean failed = happened(UpkeepEvent.Kind.FAILED) || jobs.stream().anyMatch(Job::needsAction);
    int exitCode = failed ? EXIT_FAILED : happened(UpkeepEvent.Kind.FULL) ? EXIT_TOO_FULL : 0;
    List<String> warnings =
        LibvirtWarnings.nearLimit(varve, each -> pool == null || pool.equals(each));
    return new UpkeepReport(
        events.stream().map(ScheduleResults::of).toList(), jobs, warnings, exitCode == 0, exitCode);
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
            });
  }

  private List<JobView> runLongWork() throws IOException {
    FutureTask<List<JobView>> work = new FutureTask<>(this::replicateAndRunJobs);
    Thread.ofPlatform().name("jobs").start(work);
    while (true) {
      try {
        return work.get(RECHECK_SECONDS, TimeUnit.SECONDS);
      } catch (TimeoutException _) {
        attempt("schedules", this::runSchedules);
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

  private List<JobView> replicateAndRunJobs() throws IOException {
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
    List<JobView> jobs = new ArrayList<>();
    List<String> pools =
        pool != null ? List.of(pool) : varve.pools().list().stream().map(PoolView::name).toList();
    // One pool at a time, so that a damaged pool does not stop the others.
    for (String each : pools) {
      attempt(
          each,
          () -> jobs.addAll(varve.jobs().runAll(each, (what, e) -> failed(each, what + ": ", e))));
    }
    return jobs;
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
  }

  private synchronized boolean happened(UpkeepEvent.Kind kind) {
    return events.stream().anyMatch(event -> event.kind() == kind);
  }
}
