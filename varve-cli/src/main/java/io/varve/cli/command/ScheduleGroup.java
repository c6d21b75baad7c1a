// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.schedule.ListSchedules;
import io.varve.api.schedule.RemoveSchedule;
import io.varve.api.schedule.RemovedSchedule;
import io.varve.api.schedule.SavedSchedule;
import io.varve.api.schedule.Schedule;
import io.varve.api.schedule.ScheduleList;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.ScheduleScope;
import io.varve.api.schedule.ScheduleStatus;
import io.varve.api.schedule.SetSchedule;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.ops.Enums;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve schedule`: scheduled snapshots.
@Command(
    name = "schedule",
    aliases = "schedules",
    description = {
      "Scheduled snapshots and their retention. 'varve upkeep' runs the schedules; enable its timer"
          + " with: systemctl enable --now varve-upkeep.timer",
    },
    subcommands = {
      ScheduleGroup.Set.class,
      ScheduleGroup.ListAll.class,
      ScheduleGroup.Remove.class,
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve schedule set main --keep 24h,7d,4w", "  varve schedule list"})
final class ScheduleGroup {
  private static final String NAMES = "prefix an ambiguous name with pool:, disk: or vm:";

  /// Sets a schedule.
  @Command(
      name = "set",
      aliases = {"add", "create"},
      description = {
        "Sets the snapshot schedule and retention of a pool, a disk or a VM. --keep 24h,7d,4w keeps"
            + " the newest snapshot of each of the last 24 hours, 7 days and 4 weeks that have"
            + " one.",
        "",
        "A disk uses its own schedule, else its VM's, else its pool's. Retention deletes only"
            + " scheduled snapshots and, in a replica, those taken for transfers. It keeps any that"
            + " is held, has a clone or was renamed. Run the command again to change single"
            + " options.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve schedule set main --keep 24h,7d,4w",
        "  varve schedule set main/db --keep 48h,14d --every 30min --stop-at 85%%",
        "  varve schedule set main/scratch --keep none",
      })
  static final class Set extends Action {
    @Parameters(index = "0", paramLabel = "POOL|DISK|VM", description = NAMES)
    String what = "";

    @Option(
        names = {"--keep", "-k"},
        paramLabel = "24h,7d,4w",
        description =
            "retention in hours, days, weeks, months (12mo) and years; a plain number keeps the"
                + " last N")
    @Nullable String keep;

    @Option(
        names = "--every",
        paramLabel = "TIME",
        description =
            "15min, 1h, 6h, 1d (default: the shortest unit in --keep, or 1d for a plain number)")
    @Nullable String every;

    @Option(
        names = "--stop-at",
        paramLabel = "PERCENT",
        description = "take no snapshots while the pool's file system is this full (default: 90%%)")
    @Nullable String stopAt;

    @Option(
        names = "--quiesce",
        negatable = true,
        description = "freeze the file systems of a running VM through its guest agent")
    @Nullable Boolean quiesce;

    @Option(
        names = "--at",
        paramLabel = "HH:MM",
        description = "the local time of daily or rarer snapshots (default: 00:00)")
    @Nullable String at;

    @Mixin FreezeTimeout freezeTimeout = new FreezeTimeout();

    @Override
    void run(Session session) throws IOException {
      RetentionConsent.call(
              session,
              confirmed ->
                  session.call(
                      ScheduleOperations.SET,
                      new SetSchedule(
                          what, keep, every, stopAt, freezeTimeout.text(), quiesce, at, confirmed)))
          .ifPresent(saved -> print(session, saved));
    }

    private static void print(Session session, SavedSchedule saved) {
      Schedule schedule = saved.schedule();
      String subject = subject(schedule.kind(), schedule.name());
      Keep retention = Keep.parse(schedule.keep());
      List<String> lines = new ArrayList<>();
      lines.add(
          retention.isNone()
              ? "%s: no scheduled snapshots".formatted(subject)
              : "%s: a snapshot every %s; keeps %s; pauses when %d%% full"
                  .formatted(
                      subject,
                      Cadence.parse(schedule.every()).words() + timeOf(schedule),
                      retention.words(),
                      schedule.stopAtPercent()));
      if (saved.created() && !retention.isNone()) {
        lines.add(
            "  next: systemctl enable --now varve-upkeep.timer, or let cron call varve upkeep");
      }
      session.answer(saved, lines);
      VmText.warnings(session, saved.warnings());
    }
  }

  /// Lists schedules.
  @Command(
      name = "list",
      aliases = "ls",
      description = {
        "Lists the schedules with their retention, snapshot count, last run and next run.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve schedule list")
  static final class ListAll extends Action {
    @Override
    void run(Session session) {
      ScheduleList list =
          session.call(ScheduleOperations.LIST, new ListSchedules(null, null, null));
      Table table =
          new Table(
              Column.left("SCHEDULE"),
              Column.left("KEEPS"),
              Column.left("EVERY"),
              Column.right("DISKS"),
              Column.right("SNAPSHOTS"),
              Column.left("LAST"),
              Column.left("NEXT"));
      List<String> problems =
          new ArrayList<>(list.unreadable().stream().map(each -> "! " + each).toList());
      for (ScheduleStatus view : list.schedules()) {
        Schedule schedule = view.schedule();
        String subject = subject(schedule.kind(), schedule.name());
        table.row(
            subject,
            schedule.keep(),
            schedule.every() + timeOf(schedule),
            view.disks(),
            view.snapshots(),
            time(session, view.last()),
            time(session, view.next()));
        if (view.problem() != null) {
          problems.add("! %s: %s".formatted(subject, view.problem()));
        }
      }
      session.answer(list, table, "no schedules yet: varve schedule set POOL --keep 24h,7d,4w");
      if (!session.script()) {
        session.also(problems);
      }
    }

    private static String time(Session session, @Nullable Instant time) {
      return time == null ? "-" : session.time(time);
    }
  }

  /// Ends a schedule.
  @Command(
      name = "remove",
      aliases = {"rm", "delete"},
      description = {
        "Removes a schedule. Its snapshots stay, and retention no longer applies to them.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve schedule remove main/db")
  static final class Remove extends Action {
    @Parameters(index = "0", paramLabel = "POOL|DISK|VM", description = NAMES)
    String what = "";

    @Override
    void run(Session session) {
      RemovedSchedule removed = session.call(ScheduleOperations.REMOVE, new RemoveSchedule(what));
      session.answer(
          removed,
          subject(removed.kind(), removed.name()) + ": schedule removed; its snapshots stay");
    }
  }

  private static String subject(ScheduleScope kind, String name) {
    return (kind == ScheduleScope.VM ? "VM" : Enums.word(kind)) + " " + name;
  }

  private static String timeOf(Schedule schedule) {
    return schedule.at() == null ? "" : " at " + schedule.at();
  }
}
