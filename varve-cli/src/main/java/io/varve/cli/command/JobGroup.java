// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.Operation;
import io.varve.api.job.AwaitJobs;
import io.varve.api.job.Job;
import io.varve.api.job.JobList;
import io.varve.api.job.JobOperations;
import io.varve.api.job.JobRequest;
import io.varve.api.job.JobState;
import io.varve.api.job.ListJobs;
import io.varve.api.job.RunJobs;
import io.varve.api.job.SetJob;
import io.varve.engine.text.Count;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve job`: work that verbs left behind.
@Command(
    name = "job",
    description = {
      "Manages background work, such as merges after a delete. A command that moves data",
      "creates a job and runs it at once. With --background the job is queued for 'varve job",
      "run' or 'varve upkeep'. An interrupted job resumes on its next run.",
      "",
      "A command that leaves a job enables the upkeep timer. If that would also run other"
          + " schedules or expiries, it starts only its job. If it can do neither, it warns.",
      "",
      "JOB is an id from 'varve job list', or a unique prefix of one.",
    },
    subcommands = {
      JobGroup.ListAll.class,
      JobGroup.Show.class,
      JobGroup.Run.class,
      JobGroup.Wait.class,
      JobGroup.Pause.class,
      JobGroup.Resume.class,
      JobGroup.Cancel.class,
      JobGroup.Set.class,
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve job list", "  varve job run"})
final class JobGroup {
  /// Lists jobs.
  @Command(
      name = "list",
      aliases = "ls",
      description = {
        "Lists unfinished jobs. DONE and TOTAL are the exact bytes of data to move. Data that",
        "the file system can reflink takes no extra space.",
      },
      footerHeading = "%nExamples:%n",
      footer = {"  varve job list", "  varve job list main --all --json"})
  static final class ListAll extends Action {
    @Parameters(
        arity = "0..1",
        paramLabel = "POOL|DISK",
        description = "list only the jobs of these; * and ? are wildcards")
    @Nullable String pool;

    @Option(
        names = {"-a", "--all"},
        description = "include finished, failed and cancelled jobs")
    boolean all;

    @Override
    void run(Session session) {
      JobList list = session.call(JobOperations.LIST, new ListJobs(pool, null, all, null, null));
      session.answer(
          list, JobText.table(session, list.jobs()), all ? "no jobs yet" : "no unfinished jobs");
    }
  }

  /// Shows one job.
  @Command(
      name = "show",
      description = "Shows a job, its progress, and why it is waiting or has failed.",
      footerHeading = "%nExample:%n",
      footer = "  varve job show 3f2a91bc")
  static final class Show extends Action {
    @Parameters(paramLabel = "JOB")
    String job = "";

    @Override
    void run(Session session) {
      Job result = session.call(JobOperations.SHOW, new JobRequest(job));
      session.answer(result, JobText.lines(session, result));
    }
  }

  /// A verb on one or more jobs.
  abstract static class OnJobs extends Action {
    private final Operation<JobRequest, JobList> operation;

    @Parameters(arity = "1..*", paramLabel = "JOB")
    List<String> jobs = List.of();

    OnJobs(Operation<JobRequest, JobList> operation) {
      this.operation = operation;
    }

    @Override
    void run(Session session) {
      List<Job> results = new ArrayList<>();
      jobs.forEach(job -> results.addAll(session.call(operation, new JobRequest(job)).jobs()));
      answer(session, new JobList(results, null));
    }
  }

  private static void answer(Session session, JobList list) {
    session.answer(list, list.jobs().stream().map(job -> JobText.line(session, job)).toList());
  }

  private static List<Job> unfinished(Session session, @Nullable String pool) {
    return session.call(JobOperations.LIST, new ListJobs(pool, null, false, null, null)).jobs();
  }

  /// Runs jobs.
  @Command(
      name = "run",
      description = {
        "Runs the given jobs, or all runnable jobs. Without arguments, it skips paused jobs and",
        "jobs outside their window, and retries waiting jobs. It returns when no job can make",
        "progress, with exit code 1 if a job failed.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve job run                   # all runnable jobs in all pools",
        "  varve job run --pool main",
        "  varve job run 3f2a91bc          # this one, also outside of its window",
      })
  static final class Run extends Action {
    @Parameters(arity = "0..*", paramLabel = "JOB")
    List<String> jobs = List.of();

    @Option(names = "--pool", paramLabel = "POOL", description = "run only the jobs of this pool")
    @Nullable String pool;

    @Override
    void run(Session session) {
      JobList run = session.call(JobOperations.RUN_MANY, new RunJobs(jobs, pool, false));
      if (!run.jobs().isEmpty()) {
        answer(session, run);
        return;
      }
      int later = unfinished(session, pool).size();
      session.answer(
          run,
          later == 0
              ? "nothing to do"
              : "nothing to do now; %s waiting: varve job list".formatted(Count.of(later, "job")));
    }
  }

  /// Waits for jobs.
  @Command(
      name = "wait",
      description = {
        "Waits until the given jobs, or all jobs, have finished or are paused or blocked. It",
        "runs the jobs itself unless another process does, and waits for time windows and for",
        "layers in use. After --timeout it returns with exit code 1 if a job is unfinished;",
        "the job resumes on its next run.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve snapshot delete shop@clean --background && varve job wait",
        "  varve job wait --timeout 10min",
      })
  static final class Wait extends Action {
    @Parameters(arity = "0..*", paramLabel = "JOB")
    List<String> jobs = List.of();

    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        converter = SpanConverter.class,
        description = "maximum time to wait: 30s, 10min, 2h (default: no limit)")
    @Nullable String timeout;

    @Override
    void run(Session session) {
      long count =
          jobs.isEmpty()
              ? unfinished(session, null).stream().filter(job -> job.state().runnable()).count()
              : jobs.size();
      if (count > 0) {
        session.note(
            "waiting for %s; Ctrl-C stops waiting and cancels no job; 'varve job list' shows the reasons"
                .formatted(Count.of(count, "job")));
      }
      JobList list = session.call(JobOperations.AWAIT_MANY, new AwaitJobs(jobs, timeout));
      if (list.jobs().isEmpty()) {
        session.answer(list, "nothing to wait for");
        return;
      }
      answer(session, list);
      if (timeout != null && list.jobs().stream().anyMatch(job -> isLeft(job.state()))) {
        session.note("varve: some jobs did not finish in time: varve job list");
      }
    }

    private static boolean isLeft(JobState state) {
      return state.runnable() && state != JobState.BLOCKED;
    }
  }

  /// Pauses jobs.
  @Command(
      name = "pause",
      description = {
        "Pauses jobs until they are resumed. A running job stops promptly, also in another",
        "process, and keeps its progress. A VM whose disk was locked by the job can then",
        "start.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve job pause 3f2a91bc")
  static final class Pause extends OnJobs {
    Pause() {
      super(JobOperations.PAUSE);
    }
  }

  /// Resumes jobs.
  @Command(
      name = "resume",
      description = {
        "Makes paused or failed jobs runnable again. Run them with 'varve job run'.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve job resume 3f2a91bc")
  static final class Resume extends OnJobs {
    Resume() {
      super(JobOperations.RESUME);
    }
  }

  /// Cancels jobs.
  @Command(
      name = "cancel",
      description = {
        "Cancels jobs and frees the data that they have copied. No disk or snapshot changes. A",
        "layer that was to be merged stays retired until 'varve pool collect' queues the merge",
        "again.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve job cancel 3f2a91bc")
  static final class Cancel extends OnJobs {
    Cancel() {
      super(JobOperations.CANCEL);
    }
  }

  /// Sets the terms of a job.
  @Command(
      name = "set",
      description = "Sets the rate limit and the time window of a job, also while it runs.",
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve job set 3f2a91bc --rate 50M --window 22:00-06:00",
        "  varve job set 3f2a91bc --rate 0 --window always",
      })
  static final class Set extends Action {
    @Parameters(paramLabel = "JOB")
    String job = "";

    @Option(
        names = "--rate",
        paramLabel = "SIZE",
        converter = SizeConverter.class,
        description = "move at most SIZE per second; 0 for no limit")
    @Nullable Long rate;

    @Option(
        names = "--window",
        paramLabel = "HH:MM-HH:MM",
        description = "run only during these hours, in local time; 'always' for no restriction")
    @Nullable String window;

    @Override
    void run(Session session) {
      Job result =
          session.call(JobOperations.SET, new SetJob(job, Objects.toString(rate, null), window));
      session.answer(result, JobText.lines(session, result));
    }
  }
}
