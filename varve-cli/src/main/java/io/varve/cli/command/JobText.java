// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Jobs in words and as JSON.
final class JobText {
  private JobText() {}

  static Shapes.Shape shape(JobView job) {
    return Shapes.shape()
        .with("id", job.id().toString())
        .with("pool", job.pool())
        .with("kind", job.kind())
        .with("subject", job.subject())
        .with("state", Shapes.word(job.state()))
        .with("totalBytes", total(job))
        .with("doneBytes", job.doneBytes())
        .with("freedBytes", job.freedBytes())
        .with("bytesPerSecond", job.bytesPerSecond() == 0 ? null : job.bytesPerSecond())
        .with("window", job.window() == null ? null : job.window().toString())
        .with("reason", job.reason())
        .with("created", job.created().toString())
        .with("started", job.started() == null ? null : job.started().toString())
        .with("ended", job.ended() == null ? null : job.ended().toString());
  }

  static Shapes.Shape shapes(List<JobView> jobs) {
    return Shapes.list("jobs", jobs.stream().map(JobText::shape).toList());
  }

  static Table table(Session session, List<JobView> jobs) {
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
    for (JobView job : jobs) {
      table.row(
          session.script() ? job.id() : job.shortId(),
          job.kind(),
          job.subject(),
          Shapes.word(job.state()),
          session.size(job.doneBytes()),
          size(session, total(job)),
          session.time(job.created()),
          job.reason() == null ? "-" : job.reason());
    }
    return table;
  }

  static List<String> lines(Session session, JobView job) {
    Table facts = new Table(Column.left(""), Column.left(""));
    facts.row("id", job.id());
    facts.row("pool", job.pool());
    facts.row("does", job.kind() + " of " + job.subject());
    facts.row("state", state(job));
    facts.row(
        movesNothing(job) ? "reclaimed" : "moved",
        session.size(job.doneBytes()) + " of " + size(session, total(job)));
    if (job.state() == JobState.DONE) {
      facts.row("freed", session.size(job.freedBytes()));
    }
    facts.row(
        "rate",
        job.bytesPerSecond() == 0
            ? "unlimited"
            : session.size(job.bytesPerSecond()) + " per second");
    facts.row("window", job.window() == null ? "always" : job.window().toString());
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

  /// Null until the job has looked at the layers; what it finds then may be nothing.
  private static @Nullable Long total(JobView job) {
    return job.totalBytes() == 0 && job.state() != JobState.DONE ? null : job.totalBytes();
  }

  private static String size(Session session, @Nullable Long bytes) {
    return bytes == null ? "-" : session.size(bytes);
  }

  /// Its bytes are data that nothing reads.
  private static boolean movesNothing(JobView job) {
    return job.kind().equals("reclaim");
  }

  private static String state(JobView job) {
    String state = Shapes.word(job.state());
    return job.reason() == null ? state : state + ": " + job.reason();
  }

  /// One line on what became of a job.
  static String line(Session session, JobView job) {
    String what = "job %s (%s of %s): ".formatted(job.shortId(), job.kind(), job.subject());
    return what
        + switch (job.state()) {
          case DONE ->
              movesNothing(job)
                  ? "done; " + SpaceText.freed(session, job.freedBytes())
                  : "done; %s moved, %s"
                      .formatted(
                          session.size(job.doneBytes()),
                          SpaceText.freed(session, job.freedBytes()));
          case QUEUED, RUNNING ->
              total(job) == null
                  ? state(job)
                  : "%s; %s of %s moved"
                      .formatted(
                          state(job), session.size(job.doneBytes()), size(session, total(job)));
          case WAITING, BLOCKED, PAUSED, FAILED, CANCELLED -> state(job);
        };
  }
}
