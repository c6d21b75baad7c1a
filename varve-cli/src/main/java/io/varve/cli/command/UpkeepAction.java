// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.ExitCode;
import io.varve.cli.text.ByteSize;
import io.varve.engine.VarveException;
import io.varve.engine.model.Count;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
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
      "Does what is due: takes the snapshots of all schedules, deletes those that they need not"
          + " keep",
      "and those that have expired, and runs the jobs that wait. Made for a timer, and safe to run"
          + " at",
      "any time: what is not due is left alone. Where several snapshots were missed, one is taken.",
      "",
      "Each thing that was done is a line. Exit code 0: all is well. 1: something failed, and its",
      "line says what. 3: nothing failed, but a store is too full for further snapshots.",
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

  @Parameters(arity = "0..1", paramLabel = "POOL", description = "this one alone")
  @Nullable String pool;

  @Option(
      names = {"-n", "--dry-run"},
      description = "changes nothing; tells what would be done")
  boolean dryRun;

  private final List<UpkeepEvent> events = new ArrayList<>();
  private final Map<Kind, Integer> counts = new EnumMap<>(Kind.class);

  /// Subjects of which the last thing heard is that something failed.
  private final Set<String> failed = new HashSet<>();

  @Override
  void run(Session session) throws Exception {
    session.varve().schedules().run(pool, dryRun, event -> hear(session, event));
    List<JobView> jobs = dryRun ? List.of() : jobs(session);
    List<JobView> broken = jobs.stream().filter(job -> job.state() == JobState.FAILED).toList();
    broken.forEach(job -> line(session, "! " + JobText.line(session, job)));
    session.answer(
        Shapes.list("events", events.stream().map(UpkeepAction::shape).toList())
            .with("jobs", jobs.stream().map(JobText::shape).toList()),
        summary(jobs));
    session.exitWith(
        !failed.isEmpty() || !broken.isEmpty()
            ? ExitCode.ERROR
            : counts.containsKey(Kind.FULL) ? ExitCode.TOO_FULL : ExitCode.OK);
  }

  /// Jobs may take hours. Snapshots are taken on time meanwhile.
  private List<JobView> jobs(Session session) throws Exception {
    Callable<List<JobView>> work =
        () -> {
          CopyUpkeep.run(session, pool, event -> hear(session, event));
          return session.varve().jobs().runAll(pool);
        };
    FutureTask<List<JobView>> running = new FutureTask<>(work);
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

  private synchronized void hear(Session session, UpkeepEvent event) {
    events.add(event);
    counts.merge(event.kind(), Math.max(1, event.snapshots().size()), Integer::sum);
    if (event.kind() == Kind.FAILED) {
      failed.add(event.subject());
    } else if (event.kind() == Kind.TAKEN) {
      failed.remove(event.subject());
    }
    if (event.kind() != Kind.UNCHANGED) {
      boolean bad = event.kind() == Kind.FAILED || event.kind() == Kind.FULL;
      line(session, (bad ? "! " : "") + event.subject() + ": " + event.text());
      if (!event.cure().isEmpty()) {
        line(session, "  cure: " + CureText.of(event.cure()));
      }
    }
  }

  /// At once, so that a log has the time of each.
  private static void line(Session session, String text) {
    session.also(List.of(text));
    session.terminal().flush();
  }

  private String summary(List<JobView> jobs) {
    List<String> parts = new ArrayList<>();
    add(parts, Kind.TAKEN, "taken");
    add(parts, Kind.DELETED, "deleted");
    add(parts, Kind.EXPIRED, "expired");
    add(parts, Kind.COPIED, "copied");
    add(parts, Kind.UNCHANGED, "unchanged");
    add(parts, Kind.FULL, "left out");
    add(parts, Kind.FAILED, "failed");
    long freed =
        events.stream().mapToLong(UpkeepEvent::freedBytes).sum()
            + jobs.stream().mapToLong(JobView::freedBytes).sum();
    if (!jobs.isEmpty()) {
      parts.add(Count.of(jobs.size(), "job") + " run");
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
