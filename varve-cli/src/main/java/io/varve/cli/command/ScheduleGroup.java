// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.Schedules;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import java.time.Duration;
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
            + " scheduled snapshots, and none that is held, has a clone or was renamed. Run the"
            + " command again to change single options.",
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
            "retention in hours, days, weeks, months (12m) and years; a plain number keeps the last"
                + " N")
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

    @Mixin FreezeTimeout freezeTimeout = new FreezeTimeout();

    @Override
    void run(Session session) {
      Schedules schedules = session.varve().schedules();
      ScheduleSubject subject = schedules.subject(what);
      Schedule before =
          schedules.list().stream()
              .map(ScheduleView::schedule)
              .filter(each -> each.subject().equals(subject))
              .findFirst()
              .orElse(null);
      if (before == null && keep == null) {
        throw new UsageException(
            "%s has no schedule yet, and --keep is missing".formatted(subject),
            "run: varve schedule set %s --keep 24h,7d,4w".formatted(what));
      }
      Schedule now = schedules.set(merged(subject, before));
      List<String> lines = new ArrayList<>();
      lines.add(
          now.keep().isNone()
              ? "%s: no scheduled snapshots".formatted(subject)
              : "%s: a snapshot every %s; keeps %s; pauses when %d%% full"
                  .formatted(subject, now.every().words(), now.keep().words(), now.stopAt()));
      if (before == null && !now.keep().isNone()) {
        lines.add(
            "  next: systemctl enable --now varve-upkeep.timer, or let cron call varve upkeep");
      }
      List<String> limits = now.keep().isNone() ? List.of() : ScheduleWarnings.of(session, subject);
      session.answer(shape(now).with("warnings", limits), lines);
      LayerLimitWarnings.print(session, limits);
    }

    private Schedule merged(ScheduleSubject subject, @Nullable Schedule before) {
      try {
        Keep kept = keep == null && before != null ? before.keep() : Keep.parse("" + keep);
        Cadence often =
            every != null
                ? Cadence.parse(every)
                : before != null && keep == null ? before.every() : Cadence.of(kept);
        int stop =
            stopAt != null
                ? percent(stopAt)
                : before != null ? before.stopAt() : Schedule.USUAL_STOP;
        boolean frozen = quiesce != null ? quiesce : before != null && before.quiesce();
        Duration timeout = freezeTimeout.checked(frozen);
        if (timeout == null && frozen && before != null) {
          timeout = before.freezeTimeout();
        }
        return new Schedule(subject, kept, often, stop, frozen, timeout);
      } catch (IllegalArgumentException e) {
        throw new UsageException(String.valueOf(e.getMessage()), "see: varve schedule set --help");
      }
    }

    private static int percent(String text) {
      try {
        return Integer.parseInt(text.strip().replaceFirst("\\s*%$", ""));
      } catch (NumberFormatException _) {
        throw new IllegalArgumentException("'" + text + "' is not a percentage, such as 90%");
      }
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
      List<ScheduleView> views = session.varve().schedules().list();
      Table table =
          new Table(
              Column.left("SCHEDULE"),
              Column.left("KEEPS"),
              Column.left("EVERY"),
              Column.right("DISKS"),
              Column.right("SNAPSHOTS"),
              Column.left("LAST"),
              Column.left("NEXT"));
      List<String> unreadable = session.varve().schedules().unreadable();
      List<String> problems =
          new ArrayList<>(unreadable.stream().map(each -> "! " + each).toList());
      for (ScheduleView view : views) {
        Schedule schedule = view.schedule();
        table.row(
            schedule.subject(),
            schedule.keep(),
            schedule.every(),
            view.disks(),
            view.snapshots(),
            time(session, view.last()),
            time(session, view.next()));
        if (view.problem() != null) {
          problems.add("! %s: %s".formatted(schedule.subject(), view.problem()));
        }
      }
      session.answer(
          Shapes.list("schedules", views.stream().map(ScheduleGroup::shape).toList())
              .with("unreadable", unreadable),
          table,
          "no schedules yet: varve schedule set POOL --keep 24h,7d,4w");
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
      ScheduleSubject subject = session.varve().schedules().subject(what);
      session.varve().schedules().remove(subject);
      session.answer(
          Shapes.shape().with("removed", what),
          "%s: schedule removed; its snapshots stay".formatted(subject));
    }
  }

  private static Shapes.Shape shape(Schedule schedule) {
    return Shapes.shape()
        .with("kind", Shapes.word(schedule.subject().kind()))
        .with("name", schedule.subject().name())
        .with("keep", schedule.keep().toString())
        .with("every", schedule.every().toString())
        .with("stopAtPercent", schedule.stopAt())
        .with("quiesce", schedule.quiesce())
        .with(
            "freezeTimeoutSeconds",
            schedule.freezeTimeout() == null ? null : schedule.freezeTimeout().toSeconds());
  }

  private static Shapes.Shape shape(ScheduleView view) {
    return shape(view.schedule())
        .with("disks", view.disks())
        .with("snapshots", view.snapshots())
        .with("last", view.last() == null ? null : view.last().toString())
        .with("next", view.next() == null ? null : view.next().toString())
        .with("usedPercent", view.used() < 0 ? null : view.used())
        .with("problem", view.problem());
  }
}
