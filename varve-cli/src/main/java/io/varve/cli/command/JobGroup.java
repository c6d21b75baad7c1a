// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.ExitCode;
import io.varve.cli.UsageException;
import io.varve.engine.Jobs;
import io.varve.engine.model.Count;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.JobWindow;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;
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
      Filter filter = new Filter(pool);
      List<JobView> jobs =
          pool == null || filter.isPool(session.varve())
              ? session.varve().jobs().list(pool, all)
              : session.varve().jobs().list(null, all).stream()
                  .filter(job -> isOf(filter, job))
                  .toList();
      session.answer(
          JobText.shapes(jobs),
          JobText.table(session, jobs),
          all ? "no jobs yet" : "no unfinished jobs");
    }

    /// The subject of a job begins with a disk, with its pool or without.
    private static boolean isOf(Filter filter, JobView job) {
      String disk = job.subject().replaceFirst("[@ ].*", "");
      return filter.matches(job.pool(), disk, disk.substring(disk.indexOf('/') + 1));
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
      JobView view = session.varve().jobs().show(job);
      session.answer(JobText.shape(view), JobText.lines(session, view));
    }
  }

  /// A verb on one or more jobs.
  abstract static class OnJobs extends Action {
    @Parameters(arity = "1..*", paramLabel = "JOB")
    List<String> jobs = List.of();

    abstract JobView apply(Jobs engine, String job);

    @Override
    void run(Session session) {
      answer(session, each(session, jobs, this::apply));
    }
  }

  private static List<JobView> each(
      Session session, List<String> jobs, BiFunction<Jobs, String, JobView> verb) {
    List<JobView> views = new ArrayList<>();
    for (String job : jobs) {
      views.add(verb.apply(session.varve().jobs(), job));
    }
    return views;
  }

  private static void answer(Session session, List<JobView> views) {
    session.answer(
        JobText.shapes(views), views.stream().map(job -> JobText.line(session, job)).toList());
    if (views.stream().anyMatch(job -> job.state() == JobState.FAILED)) {
      session.exitWith(ExitCode.ERROR);
    }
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
      if (pool != null && !jobs.isEmpty()) {
        throw new UsageException("--pool and JOB exclude each other", "give one of them");
      }
      List<JobView> views =
          jobs.isEmpty() ? session.varve().jobs().runAll(pool) : each(session, jobs, Jobs::run);
      if (views.isEmpty()) {
        int later = session.varve().jobs().list(pool, false).size();
        session.answer(
            JobText.shapes(views),
            later == 0
                ? "nothing to do"
                : "nothing to do now; %s waiting: varve job list"
                    .formatted(Count.of(later, "job")));
      } else {
        answer(session, views);
      }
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
        "  varve job wait --timeout 10m",
      })
  static final class Wait extends Action {
    @Parameters(arity = "0..*", paramLabel = "JOB")
    List<String> jobs = List.of();

    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        converter = SpanConverter.class,
        description = "maximum time to wait: 30s, 10m, 2h (default: no limit)")
    @Nullable Duration timeout;

    @Override
    void run(Session session) {
      List<String> awaited =
          !jobs.isEmpty()
              ? jobs
              : session.varve().jobs().list(null, false).stream()
                  .filter(job -> job.state().ready())
                  .map(job -> job.id().toString())
                  .toList();
      if (!awaited.isEmpty() && !session.json()) {
        session
            .terminal()
            .err()
            .println(
                ("waiting for %s; Ctrl-C stops waiting and cancels no job; 'varve job list'"
                        + " shows the reasons")
                    .formatted(Count.of(awaited.size(), "job")));
      }
      List<JobView> views =
          timeout == null
              ? session.varve().jobs().await(awaited)
              : session.varve().jobs().await(awaited, timeout);
      if (views.isEmpty()) {
        session.answer(JobText.shapes(views), "nothing to wait for");
        return;
      }
      answer(session, views);
      if (timeout != null && views.stream().anyMatch(job -> isLeft(job.state()))) {
        session.note("varve: some jobs did not finish in time: varve job list");
        session.exitWith(ExitCode.ERROR);
      }
    }

    private static boolean isLeft(JobState state) {
      return state.ready() && state != JobState.BLOCKED;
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
    @Override
    JobView apply(Jobs engine, String job) {
      return engine.pause(job);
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
    @Override
    JobView apply(Jobs engine, String job) {
      return engine.resume(job);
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
    @Override
    JobView apply(Jobs engine, String job) {
      return engine.cancel(job);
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
      if (rate == null && window == null) {
        throw new UsageException("nothing to set", "give --rate or --window");
      }
      Jobs engine = session.varve().jobs();
      if (window != null) {
        engine.setWindow(job, window.equals("always") ? null : JobWindow.parse(window));
      }
      JobView view = rate == null ? engine.show(job) : engine.limit(job, rate);
      session.answer(JobText.shape(view), JobText.lines(session, view));
    }
  }
}
