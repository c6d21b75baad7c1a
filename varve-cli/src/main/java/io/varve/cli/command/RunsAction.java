// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.operation.OperationProgress;
import io.varve.api.run.ListRuns;
import io.varve.api.run.NameRun;
import io.varve.api.run.Run;
import io.varve.api.run.RunOperations;
import io.varve.api.run.RunSummary;
import io.varve.api.run.RunVm;
import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.ops.Enums;
import io.varve.ops.run.RunText;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve runs`.
@Command(
    name = "runs",
    description = {
      "Lists the runs of backups and schedules, or shows one with the result of each VM.",
      "A run is an upkeep, a command or a request that has taken scheduled snapshots, backed up or"
          + " replicated, or has failed to. An upkeep with nothing to do is not listed.",
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve runs", "  varve runs --vm shop --limit 7", "  varve runs last"})
final class RunsAction extends Action {
  private static final String LAST = "last";

  @Parameters(
      arity = "0..1",
      paramLabel = "RUN",
      description = "the start of a run's ID, or 'last'")
  @Nullable String id;

  @Option(names = "--vm", paramLabel = "NAME", description = "only the runs of this VM or disk")
  @Nullable String vm;

  @Option(
      names = "--limit",
      paramLabel = "N",
      description = "list this many runs, at most 1000 (default: 30)")
  @Nullable Integer limit;

  @Option(names = "--cancel", description = "stop RUN; the next upkeep repeats what is still due")
  boolean cancel;

  @Override
  void run(Session session) {
    if (id == null && cancel) {
      throw new UsageException("--cancel needs a run", "take its ID from: varve runs");
    }
    if (id == null) {
      list(session);
      return;
    }
    NameRun name = new NameRun(id.equals(LAST) ? last(session) : id);
    Run run = session.call(cancel ? RunOperations.CANCEL : RunOperations.SHOW, name);
    String head = "run %.8s: %s".formatted(run.id(), RunText.state(run.state()));
    if (cancel) {
      session.answer(run, head);
      return;
    }
    List<String> lines =
        new ArrayList<>(
            List.of(
                head,
                "  %s by %s, started %s%s"
                    .formatted(
                        kind(run.operation()),
                        run.actor(),
                        session.time(run.started()),
                        run.ended() == null
                            ? ""
                            : ", took " + elapsed(session, run.started(), run.ended()))));
    run.messages().forEach(each -> lines.addAll(RunText.lines("", each)));
    answer(
        session,
        run,
        lines,
        run.vms().stream().filter(each -> vm == null || each.name().equals(vm)).toList());
  }

  private String last(Session session) {
    return session.call(RunOperations.LIST, new ListRuns(vm, 1)).stream()
        .findFirst()
        .orElseThrow(() ->
            new ApiException(
                io.varve.api.Problem.of(404, "run-not-found", "there is no run yet", null)))
        .id();
  }

  private void list(Session session) {
    List<RunSummary> runs = session.call(RunOperations.LIST, new ListRuns(vm, limit));
    Table table =
        new Table(
                Column.left("RUN"),
                Column.left("STARTED"),
                Column.right("TOOK"),
                Column.left("KIND"),
                Column.left("STATE"),
                Column.right("READ"),
                Column.right("STORED"),
                Column.left("VMS"))
            .spare("READ", "KIND");
    for (RunSummary run : runs) {
      table.row(
          run.id().substring(0, 8),
          session.time(run.started()),
          elapsed(session, run.started(), run.ended()),
          kind(run.operation()),
          Enums.word(run.state()),
          session.size(run.readBytes()),
          session.size(run.storedBytes()),
          run.result());
    }
    session.answer(runs, table, vm == null ? "no runs yet" : "no run has included " + vm);
  }

  /// Prints lines, then a table of the VMs and their messages.
  static void answer(Session session, Record result, List<String> head, List<RunVm> vms) {
    Table table =
        new Table(
                Column.left("VM"),
                Column.left("RESULT"),
                Column.left("SNAPSHOT"),
                Column.left("CONSISTENCY"),
                Column.right("TOOK"),
                Column.right("READ"),
                Column.right("STORED"),
                Column.left("TO"))
            .spare("SNAPSHOT", "TO");
    for (RunVm each : vms) {
      OperationProgress progress = each.progress();
      table.row(
          each.name(),
          RunText.result(each)
              + (progress == null || progress.totalBytes() == 0
                  ? ""
                  : ", %d %%".formatted(100 * progress.doneBytes() / progress.totalBytes())),
          Objects.toString(each.snapshot(), "-"),
          each.consistency() == null ? "-" : RunText.consistency(each.consistency()),
          elapsed(session, each.started(), each.ended()),
          session.size(each.readBytes()),
          session.size(each.storedBytes()),
          each.destinations().isEmpty() ? "-" : String.join(", ", each.destinations()));
    }
    if (session.script()) {
      session.answer(result, table, "");
      return;
    }
    List<String> lines = new ArrayList<>(head);
    lines.addAll(vms.isEmpty() ? List.of() : session.table(table, "  "));
    vms.forEach(each ->
        each.messages().forEach(message -> lines.addAll(RunText.lines(each.name(), message))));
    session.answer(result, lines);
  }

  private static String elapsed(Session session, Instant started, @Nullable Instant ended) {
    Duration time = RunText.duration(started, ended);
    return ended == null
        ? "-"
        : session.options().exact ? String.valueOf(time.toSeconds()) : RunText.time(time);
  }

  private static String kind(String operation) {
    return switch (operation) {
      case "keepUp" -> "upkeep";
      case "backUpHost", "createBackups", "snapshotVm" -> "backup";
      case "protectVm", "protectVmGroup", "protectHost" -> "set-up";
      default -> "transfer";
    };
  }
}
