// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.job;

import io.varve.api.ApiException;
import io.varve.api.job.AwaitJob;
import io.varve.api.job.AwaitJobs;
import io.varve.api.job.Job;
import io.varve.api.job.JobList;
import io.varve.api.job.JobOperations;
import io.varve.api.job.JobRequest;
import io.varve.api.job.JobState;
import io.varve.api.job.ListJobs;
import io.varve.api.job.RunJobs;
import io.varve.api.job.SetJob;
import io.varve.engine.Jobs;
import io.varve.engine.Varve;
import io.varve.engine.model.JobView;
import io.varve.engine.model.JobWindow;
import io.varve.engine.view.Internals;
import io.varve.ops.Enums;
import io.varve.ops.Fields;
import io.varve.ops.Handler;
import io.varve.ops.Handlers;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.Page;
import java.time.Duration;
import java.util.List;
import java.util.function.BiFunction;

/// The handlers of [JobOperations].
public final class JobHandlers {
  private JobHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(JobOperations.LIST, JobHandlers::list);
    handlers.add(JobOperations.SHOW, JobHandlers::show);
    handlers.add(JobOperations.RUN, onJob(Jobs::run));
    handlers.add(JobOperations.RUN_MANY, JobHandlers::runMany);
    handlers.add(JobOperations.AWAIT, JobHandlers::await);
    handlers.add(JobOperations.AWAIT_MANY, JobHandlers::awaitMany);
    handlers.add(JobOperations.PAUSE, onJob(Jobs::pause));
    handlers.add(JobOperations.RESUME, onJob(Jobs::resume));
    handlers.add(JobOperations.CANCEL, onJob(Jobs::cancel));
    handlers.add(JobOperations.SET, JobHandlers::set);
  }

  private static JobList list(ListJobs request, OperationContext context) {
    Varve varve = context.varve();
    String match = request.match();
    JobState state = request.state();
    // The name of a pool does not also select a disk of that name.
    boolean pool =
        match != null
            && Internals.of(varve).poolsWithoutSpace().stream()
                .anyMatch(each -> each.name().equals(match));
    NameFilter filter = new NameFilter(pool ? null : match);
    List<JobView> jobs =
        varve.jobs().list(pool ? match : null, request.all() || state != null).stream()
            .filter(job -> filter.matches(job.pool()) || filter.matchesDisk(disk(job)))
            .filter(job -> state == null || state == Enums.convert(job.state(), JobState.class))
            .toList();
    Page<JobView> page = Page.of(jobs, request.limit(), request.offset());
    return new JobList(
        page.items().stream().map(job -> JobResults.listed(varve, job)).toList(), page.total());
  }

  /// A job's subject begins with a disk, with or without its pool.
  private static String disk(JobView job) {
    return job.subject().replaceFirst("[@ ].*", "");
  }

  private static Job show(JobRequest request, OperationContext context) {
    return JobResults.of(context.varve(), context.varve().jobs().show(request.job()));
  }

  private static Handler<JobRequest, JobList> onJob(BiFunction<Jobs, String, JobView> action) {
    return (request, context) ->
        result(context, List.of(action.apply(context.varve().jobs(), request.job())));
  }

  private static JobList runMany(RunJobs request, OperationContext context) {
    if (request.pool() != null && !request.jobs().isEmpty()) {
      throw ApiException.usage("`pool` and JOB exclude each other", "give one of them");
    }
    Jobs jobs = context.varve().jobs();
    if (request.jobs().isEmpty()) {
      return result(context, jobs.runAll(request.pool()));
    }
    return result(
        context,
        request.related()
            ? jobs.runWith(request.jobs().stream().map(job -> jobs.show(job).id()).toList())
            : request.jobs().stream().map(jobs::run).toList());
  }

  private static JobList await(AwaitJob request, OperationContext context) {
    return awaitMany(new AwaitJobs(List.of(request.job()), request.timeout()), context);
  }

  private static JobList awaitMany(AwaitJobs request, OperationContext context) {
    Duration timeout = Fields.duration("timeout", request.timeout());
    Jobs jobs = context.varve().jobs();
    List<String> ids =
        !request.jobs().isEmpty()
            ? request.jobs()
            : jobs.list(null, false).stream()
                .filter(job -> job.state().ready())
                .map(job -> job.id().toString())
                .toList();
    return result(context, timeout == null ? jobs.await(ids) : jobs.await(ids, timeout));
  }

  private static Job set(SetJob request, OperationContext context) {
    Long rate = Fields.size("rate", request.rate());
    String window = request.window();
    if (rate == null && window == null) {
      throw ApiException.usage("nothing to set", "give `rate` or `window`");
    }
    Jobs jobs = context.varve().jobs();
    if (window != null) {
      jobs.setWindow(request.job(), window.equals("always") ? null : JobWindow.parse(window));
    }
    JobView job = rate == null ? jobs.show(request.job()) : jobs.limit(request.job(), rate);
    context.concerns(job.pool());
    return JobResults.of(context.varve(), job);
  }

  private static JobList result(OperationContext context, List<JobView> jobs) {
    jobs.forEach(job -> context.concerns(job.pool()));
    return new JobList(JobResults.of(context.varve(), jobs), null);
  }
}
