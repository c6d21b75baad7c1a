// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.job.Job;
import io.varve.api.job.JobState;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepEvent;
import io.varve.api.schedule.UpkeepEventKind;
import io.varve.api.schedule.UpkeepReport;
import io.varve.cli.text.ClosedOutputException;
import io.varve.engine.text.Count;
import io.varve.ops.Problems;
import io.varve.ops.pool.RecordsPool;
import java.util.ArrayList;
import java.util.List;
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
      "",
      "It ends with the problems that 'varve status' reports, and sends them to the failure hooks."
          + " They do not change the exit code.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve upkeep --dry-run",
      "  varve upkeep main",
      "  systemctl enable --now varve-upkeep.timer",
      "  journalctl -u varve-upkeep",
    })
final class UpkeepAction extends Action {

  @Parameters(
      arity = "0..1",
      paramLabel = "POOL",
      description = "only this pool, and the VMs that have a disk in it")
  @Nullable String pool;

  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be done, and change nothing")
  boolean dryRun;

  /// The number of events that were printed while the upkeep was running.
  private int printed;

  private boolean outputClosed;

  @Override
  void run(Session session) {
    session.onEvent(event -> printEarly(session, event));
    UpkeepReport report = session.call(ScheduleOperations.UPKEEP, new RunUpkeep(pool, dryRun));
    report.events().stream().skip(printed).forEach(event -> print(session, event));
    report.jobs().stream()
        .filter(Job::needsAction)
        .forEach(job -> line(session, "! " + JobText.line(session, job)));
    VmText.warnings(session, report.warnings());
    session.answer(report, summary(session, report));
    FindingText.print(session, report.findings());
    session.exitWith(report.exitCode());
  }

  private void printEarly(Session session, Record each) {
    try {
      if (!outputClosed && each instanceof UpkeepEvent event) {
        print(session, event);
        printed++;
      }
    } catch (ClosedOutputException _) {
      // The upkeep continues. Printing the rest afterwards reports the error.
      outputClosed = true;
    }
  }

  private static void print(Session session, UpkeepEvent event) {
    if (event.kind() != UpkeepEventKind.UNCHANGED) {
      boolean bad = event.kind() == UpkeepEventKind.FAILED || event.kind() == UpkeepEventKind.FULL;
      line(session, (bad ? "! " : "") + RecordsPool.display(event.subject()) + ": " + event.text());
      if (event.cure() != null) {
        line(session, "  cure: " + Problems.cure(event.cure()));
      }
    }
  }

  /// Flushes each line, so that a log records its time.
  private static void line(Session session, String text) {
    session.also(List.of(text));
    session.terminal().flush();
  }

  private String summary(Session session, UpkeepReport report) {
    List<String> parts = new ArrayList<>();
    add(parts, report, UpkeepEventKind.TAKEN, dryRun ? "to take" : "taken");
    add(parts, report, UpkeepEventKind.DELETED, dryRun ? "to delete" : "deleted");
    add(parts, report, UpkeepEventKind.EXPIRED, dryRun ? "to expire" : "expired");
    add(parts, report, UpkeepEventKind.COPIED, dryRun ? "to copy" : "copied");
    add(parts, report, UpkeepEventKind.UNCHANGED, "unchanged");
    add(parts, report, UpkeepEventKind.FULL, dryRun ? "to skip" : "skipped");
    add(parts, report, UpkeepEventKind.FAILED, "failed");
    List<Job> jobs = report.jobs();
    long done = jobs.stream().filter(job -> job.state() == JobState.DONE).count();
    long broken = jobs.stream().filter(Job::needsAction).count();
    long waiting = jobs.size() - done - broken;
    if (done > 0) {
      parts.add(Count.of(done, "job") + " run");
    }
    if (waiting > 0) {
      parts.add(Count.of(waiting, "job") + " waiting (varve job list)");
    }
    if (broken > 0) {
      parts.add(Count.of(broken, "job") + " failed or blocked");
    }
    Long held = report.heldBytes();
    if (report.freedBytes() > 0 || (done > 0 && held != null && held > 0)) {
      parts.add(SpaceText.freed(session, report.freedBytes(), held));
    }
    return parts.isEmpty() ? "nothing was due" : String.join(", ", parts);
  }

  private static void add(
      List<String> parts, UpkeepReport report, UpkeepEventKind kind, String word) {
    int count =
        report.events().stream()
            .filter(event -> event.kind() == kind)
            .mapToInt(event -> Math.max(1, event.snapshots().size()))
            .sum();
    if (count > 0) {
      parts.add(count + " " + word);
    }
  }
}
