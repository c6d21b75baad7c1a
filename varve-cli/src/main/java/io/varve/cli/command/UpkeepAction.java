// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.job.Job;
import io.varve.api.job.JobState;
import io.varve.cli.ExitCode;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.Count;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import io.varve.ops.ByteSize;
import io.varve.ops.dispatch.Problems;
import io.varve.ops.job.JobResults;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve upkeep`: what a timer calls.
@Command(
    name = "upkeep",
    description = {
      "Takes the scheduled snapshots that are due, applies retention and expiry, updates replicas,"
          + " and runs pending jobs. Meant for a timer, and safe to run at any time. If several"
          + " snapshots were missed, one is taken.",
      "",
      "Prints one line for each action. Exit code 0: everything that was due happened. 1: something"
          + " did not, and a line that begins with '!' names it. 3: nothing failed, but a file"
          + " system is too full for further snapshots.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve upkeep --dry-run",
      "  varve upkeep main",
      "  systemctl enable --now varve-upkeep.timer",
      "  journalctl -u varve-upkeep",
    })
final class UpkeepAction extends Action {
  private static final int BETWEEN_SECONDS = 60;

  @Parameters(
      arity = "0..1",
      paramLabel = "POOL",
      description = "only this pool, and the VMs that have a disk in it")
  @Nullable String pool;

  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be done, and change nothing")
  boolean dryRun;

  private final List<UpkeepEvent> events = new ArrayList<>();
  private final Map<Kind, Integer> counts = new EnumMap<>(Kind.class);

  @Override
  void run(Session session) throws Exception {
    session.varve().schedules().run(pool, dryRun, event -> hear(session, event));
    List<Job> jobs = dryRun ? List.of() : jobs(session);
    List<Job> broken =
        jobs.stream()
            .filter(job -> job.state() == JobState.FAILED || job.state() == JobState.BLOCKED)
            .toList();
    broken.forEach(job -> line(session, "! " + JobText.line(session, job)));
    int code =
        counts.containsKey(Kind.FAILED) || !broken.isEmpty()
            ? ExitCode.ERROR
            : counts.containsKey(Kind.FULL) ? ExitCode.TOO_FULL : ExitCode.OK;
    List<String> limits =
        LayerLimitWarnings.due(session, each -> pool == null || pool.equals(each));
    LayerLimitWarnings.print(session, limits);
    // An HTTP client gets no exit code.
    session.answer(
        Shapes.list("events", events.stream().map(UpkeepAction::shape).toList())
            .with("jobs", jobs)
            .with("warnings", limits)
            .with("ok", code == ExitCode.OK)
            .with("exitCode", code),
        summary(jobs, broken.size()));
    session.exitWith(code);
  }

  /// Jobs may take hours. Snapshots are taken on time meanwhile.
  private List<Job> jobs(Session session) throws Exception {
    Callable<List<Job>> work =
        () -> {
          attempt(
              session,
              "replication",
              () -> CopyUpkeep.run(session, pool, event -> hear(session, event)));
          List<Job> jobs = new ArrayList<>();
          // Pool by pool, so that a damaged one stops no other.
          for (String each : pool == null ? pools(session) : List.of(pool)) {
            attempt(session, each, () -> jobs.addAll(runJobs(session, each)));
          }
          return jobs;
        };
    FutureTask<List<Job>> running = new FutureTask<>(work);
    Thread.ofPlatform().name("jobs").start(running);
    while (true) {
      try {
        return running.get(BETWEEN_SECONDS, TimeUnit.SECONDS);
      } catch (TimeoutException _) {
        session.varve().schedules().run(pool, false, event -> hear(session, event));
      } catch (ExecutionException e) {
        throw e.getCause() instanceof VarveException known ? known : e;
      }
    }
  }

  private List<Job> runJobs(Session session, String name) {
    return JobResults.of(
        session.varve(),
        session.varve().jobs().runAll(name, (what, e) -> failed(session, name, what + ": ", e)));
  }

  private static List<String> pools(Session session) {
    return session.varve().pools().list().stream().map(PoolView::name).toList();
  }

  private interface Step {
    void run() throws IOException;
  }

  private void attempt(Session session, String subject, Step step) throws IOException {
    try {
      step.run();
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      failed(session, subject, "", e);
    }
  }

  private void failed(Session session, String subject, String prefix, VarveException e) {
    hear(
        session,
        new UpkeepEvent(
            Kind.FAILED, subject, List.of(), prefix + e.reason(), e.cure(), 0, List.of()));
  }

  private synchronized void hear(Session session, UpkeepEvent event) {
    events.add(event);
    counts.merge(event.kind(), Math.max(1, event.snapshots().size()), Integer::sum);
    if (event.kind() != Kind.UNCHANGED) {
      boolean bad = event.kind() == Kind.FAILED || event.kind() == Kind.FULL;
      line(session, (bad ? "! " : "") + event.subject() + ": " + event.text());
      if (!event.cure().isEmpty()) {
        line(session, "  cure: " + Problems.cure(event.cure()));
      }
    }
  }

  /// Flushes each line, so that a log records its time.
  private static void line(Session session, String text) {
    session.also(List.of(text));
    session.terminal().flush();
  }

  private String summary(List<Job> jobs, int broken) {
    List<String> parts = new ArrayList<>();
    add(parts, Kind.TAKEN, "taken");
    add(parts, Kind.DELETED, "deleted");
    add(parts, Kind.EXPIRED, "expired");
    add(parts, Kind.COPIED, "copied");
    add(parts, Kind.UNCHANGED, "unchanged");
    add(parts, Kind.FULL, "skipped");
    add(parts, Kind.FAILED, "failed");
    long freed =
        events.stream().mapToLong(UpkeepEvent::freedBytes).sum()
            + jobs.stream().mapToLong(Job::freedBytes).sum();
    int done = (int) jobs.stream().filter(job -> job.state() == JobState.DONE).count();
    if (done > 0) {
      parts.add(Count.of(done, "job") + " run");
    }
    int waiting = jobs.size() - done - broken;
    if (waiting > 0) {
      parts.add(Count.of(waiting, "job") + " waiting (varve job list)");
    }
    if (broken > 0) {
      parts.add(Count.of(broken, "job") + " failed or blocked");
    }
    if (freed > 0) {
      parts.add(ByteSize.human(freed) + " freed");
    }
    return parts.isEmpty() ? "nothing was due" : String.join(", ", parts);
  }

  private void add(List<String> parts, Kind kind, String word) {
    Integer count = counts.get(kind);
    if (count != null) {
      parts.add(count + " " + word);
    }
  }

  private static Shapes.Shape shape(UpkeepEvent event) {
    return Shapes.shape()
        .with("kind", Shapes.word(event.kind()))
        .with("subject", event.subject())
        .with("snapshots", event.snapshots())
        .with("text", event.text())
        .with("cure", event.cure().isEmpty() ? null : event.cure())
        .with("freedBytes", event.freedBytes())
        .with("jobs", Shapes.ids(event.jobs()));
  }
}
