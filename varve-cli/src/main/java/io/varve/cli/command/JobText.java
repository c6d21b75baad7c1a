// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.job.Job;
import io.varve.api.job.JobKind;
import io.varve.api.job.JobOperations;
import io.varve.api.job.JobState;
import io.varve.api.job.RunJobs;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.ops.Enums;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Jobs as text.
final class JobText {
  private JobText() {}

  static Table table(Session session, List<Job> jobs) {
    Table table =
        new Table(
                Column.left("JOB"),
                Column.left("KIND"),
                Column.left("OF"),
                Column.left("STATE"),
                Column.right("DONE"),
                Column.right("TOTAL"),
                Column.left("CREATED"),
                Column.left("REASON"))
            .spare("CREATED", "KIND");
    for (Job job : jobs) {
      table.row(
          session.script() ? job.id() : job.shortId(),
          Enums.word(job.kind()),
          job.subject(),
          Enums.word(job.state()),
          session.size(job.doneBytes()),
          size(session, job.totalBytes()),
          session.time(job.created()),
          job.reason() == null ? "-" : job.reason());
    }
    return table;
  }

  static List<String> lines(Session session, Job job) {
    Table facts = new Table(Column.left(""), Column.left(""));
    facts.row("id", job.id());
    facts.row("pool", job.pool());
    facts.row("does", Enums.word(job.kind()) + " of " + job.subject());
    facts.row("state", state(job));
    facts.row(
        movesNothing(job) ? "reclaimed" : "moved",
        session.size(job.doneBytes()) + " of " + size(session, job.totalBytes()));
    if (job.state() == JobState.DONE) {
      facts.row(
          "freed",
          job.freedBytes() < 0
              ? SpaceText.freed(session, job.freedBytes())
              : session.size(job.freedBytes()));
      Long held = job.heldBytes();
      if (held == null || held > 0) {
        facts.row(
            "held open", held == null ? "unknown; 'freed' may include it" : session.size(held));
      }
    }
    facts.row(
        "rate",
        job.bytesPerSecond() == null
            ? "unlimited"
            : session.size(job.bytesPerSecond()) + " per second");
    facts.row("window", job.window() == null ? "always" : job.window());
    facts.row("created", session.time(job.created()));
    if (job.started() != null) {
      facts.row("started", session.time(job.started()));
    }
    if (job.ended() != null) {
      facts.row("ended", session.time(job.ended()));
    }
    List<String> lines = new ArrayList<>();
    lines.add("job " + job.shortId());
    lines.addAll(session.table(facts, "  "));
    return lines;
  }

  private static String size(Session session, @Nullable Long bytes) {
    return bytes == null ? "-" : session.size(bytes);
  }

  /// Its bytes are data that nothing reads.
  private static boolean movesNothing(Job job) {
    return job.kind() == JobKind.RECLAIM;
  }

  private static String state(Job job) {
    String state = Enums.word(job.state());
    return job.reason() == null ? state : state + ": " + job.reason();
  }

  /// Lines for the jobs that another operation has queued or run.
  static List<String> queued(Session session, List<Job> jobs) {
    List<String> lines = new ArrayList<>();
    jobs.forEach(job -> lines.add("  " + line(session, job)));
    // A job that waits for the server has the fix in its reason.
    if (jobs.stream().anyMatch(job -> job.state() == JobState.WAITING && !job.waitsForServer())) {
      lines.add("  the next 'varve job run' retries waiting jobs");
    }
    return lines;
  }

  /// Runs the jobs that an operation has queued, unless `background` is set, and prints them. The
  /// operation's own result is printed first, because its jobs may take long.
  static void finish(Session session, List<Job> queued, boolean background) {
    List<Job> jobs = queued;
    if (!background && !session.isRemote() && !queued.isEmpty()) {
      session.terminal().flush();
      List<String> ids = queued.stream().map(job -> job.id().toString()).toList();
      jobs = session.call(JobOperations.RUN_MANY, new RunJobs(ids, null, true)).jobs();
    }
    session.also(queued(session, jobs));
  }

  /// One line on what became of a job.
  static String line(Session session, Job job) {
    String what =
        "job %s (%s of %s): ".formatted(job.shortId(), Enums.word(job.kind()), job.subject());
    return what
        + switch (job.state()) {
          case DONE ->
              movesNothing(job)
                  ? "done; " + SpaceText.freed(session, job.freedBytes())
                  : "done; %s moved, %s%s"
                      .formatted(
                          session.size(job.doneBytes()),
                          SpaceText.freed(session, job.freedBytes(), job.heldBytes()),
                          job.reason() == null ? "" : "; " + job.reason());
          case QUEUED, RUNNING ->
              job.totalBytes() == null
                  ? state(job)
                  : "%s; %s of %s moved"
                      .formatted(
                          state(job),
                          session.size(job.doneBytes()),
                          size(session, job.totalBytes()));
          case WAITING, BLOCKED, PAUSED, FAILED, CANCELLED -> state(job);
        };
  }
}
