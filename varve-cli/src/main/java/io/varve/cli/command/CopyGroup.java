// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.ExitCode;
import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.Count;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmDiskView;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve copy`: copies of disks elsewhere.
@Command(
    name = "copy",
    aliases = "copies",
    description = {
      "Copies of disks in other pools. They lie on this host or another, and follow from snapshot"
          + " to",
      "snapshot. The other side keeps what it wants: a sender can add there and never delete.",
    },
    subcommands = {
      CopyGroup.Send.class,
      CopyGroup.Receive.class,
      CopyGroup.ListAll.class,
      CopyGroup.Forget.class,
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve copy send shop usb",
      "  varve copy list",
    })
final class CopyGroup {
  /// Sends disks.
  @Command(
      name = "send",
      description = {
        "Copies disks to another pool or host, and at later runs only what has changed. It finds",
        "the newest snapshot that both sides have, and sends all that came after it. Of a disk that"
            + " has changed since its last snapshot one is taken first. A",
        "connection that breaks goes on where it stopped, at the next run. WHAT is a disk, a pool"
            + " or",
        "a VM. TO is POOL for another pool here, or HOST:POOL through ssh. With --follow 'varve",
        "upkeep' does the same from now on.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk send shop usb",
        "  varve disk send main backup@nas:main --follow",
        "  varve disk send shop ssh://nas:2222/main/shop-copy",
      })
  static final class Send extends Action {
    @Parameters(index = "0", paramLabel = "WHAT")
    String what = "";

    @Parameters(index = "1", paramLabel = "TO")
    String to = "";

    @Option(names = "--follow", description = "upkeep brings the copies up from now on")
    boolean follow;

    @Option(names = "--no-snapshot", description = "sends only snapshots that are there")
    boolean none;

    private final List<String> lines = new ArrayList<>();
    private final List<Shapes.Shape> shapes = new ArrayList<>();
    private final List<UUID> jobs = new ArrayList<>();
    private final List<VarveException> failures = new ArrayList<>();

    @Override
    void run(Session session) throws Exception {
      CopyPlace place = CopyPlace.parse(to);
      List<String> disks = disks(session, what);
      if (disks.size() > 1 && place.disk() != null) {
        throw new UsageException(
            "%s disks cannot all be called '%s'".formatted(disks.size(), place.disk()),
            "name the pool alone");
      }
      boolean batch = !session.terminal().tty().err();
      new CopyRun(session.varve(), session.terminal(), batch)
          .run(
              disks,
              place,
              _ -> !none,
              new CopyRun.Listener() {
                @Override
                public void sent(String disk, CopyOutcome outcome) {
                  lines.add(disk + ": " + words(session, outcome, place));
                  shapes.add(shape(outcome, place));
                  jobs.addAll(outcome.jobs());
                }

                @Override
                public void failed(String disk, VarveException why) {
                  failures.add(why);
                  lines.add("! %s: %s".formatted(disk, why.reason()));
                }
              });
      if (follow) {
        session.varve().copies().follow(what, place.toString(), true);
        lines.add("'varve upkeep' brings this up from now on");
      }
      if (shapes.isEmpty() && !failures.isEmpty()) {
        throw failures.getFirst();
      }
      session.answer(Shapes.list("copies", shapes), lines);
      LeftJobs.run(session, jobs, false);
      if (!failures.isEmpty()) {
        session.exitWith(ExitCode.ERROR);
      }
    }
  }

  static List<String> disks(Session session, String what) {
    ScheduleSubject subject = session.varve().schedules().subject(what);
    List<String> disks =
        switch (subject.kind()) {
          case DISK -> List.of(subject.name());
          case POOL ->
              session.varve().disks().list(subject.name()).stream()
                  .map(disk -> disk.address())
                  .toList();
          case VM ->
              session.varve().vms().show(subject.name()).disks().stream()
                  .map(VmDiskView::disk)
                  .filter(Objects::nonNull)
                  .toList();
        };
    if (disks.isEmpty()) {
      throw new UsageException(subject + " has no disk", "name another, or make one first");
    }
    return disks;
  }

  static String words(Session session, CopyOutcome outcome, CopyPlace place) {
    if (outcome.sent().isEmpty()) {
      return "nothing has changed since @%s, which %s has"
          .formatted(outcome.base() == null ? "-" : outcome.base(), place);
    }
    return "sent %s to %s, up to @%s: %s%s"
        .formatted(
            Count.of(outcome.sent().size(), "snapshot"),
            place,
            outcome.sent().getLast(),
            session.size(outcome.sentBytes()),
            outcome.resumedBytes() == 0
                ? ""
                : ", beside %s that were there".formatted(session.size(outcome.resumedBytes())));
  }

  private static Shapes.Shape shape(CopyOutcome outcome, CopyPlace place) {
    return Shapes.shape()
        .with("disk", outcome.disk())
        .with("to", place.toString())
        .with("base", outcome.base())
        .with("sent", outcome.sent())
        .with("sentBytes", outcome.sentBytes())
        .with("resumedBytes", outcome.resumedBytes())
        .with("jobs", Shapes.ids(outcome.jobs()));
  }

  /// Receives disks.
  @Command(
      name = "receive",
      description = {
        "The other end of 'disk send', which starts it through ssh. It adds snapshots and disks to",
        "one pool, and knows no word to delete or change one. To let a key do this and nothing"
            + " else,",
        "write before it in authorized_keys:",
        "",
        "  restrict,command=\"varve disk receive main\"",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk receive main            # any disk, into the pool main",
        "  varve disk receive main/shop       # this disk alone",
      })
  static final class Receive extends Action {
    @Parameters(index = "0", paramLabel = "POOL[/DISK]")
    String pool = "";

    @Override
    void run(Session session) {
      if (session.terminal().tty().in()) {
        throw new UsageException(
            "there is no sender on standard input, but your keyboard",
            "run this on the other side: varve disk send DISK HOST:" + pool);
      }
      CopyPlace place = CopyPlace.parse(pool);
      session
          .varve()
          .copies()
          .receive(place.pool(), place.disk(), session.terminal().in(), session.terminal().out());
    }
  }

  /// Lists copies.
  @Command(
      name = "list",
      aliases = "ls",
      description = {
        "Lists the copies that disks have elsewhere: the newest snapshot that both sides have,"
            + " which",
        "is held here until the other side has a newer one, and how many snapshots have been taken",
        "since.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve copy list")
  static final class ListAll extends Action {
    @Override
    void run(Session session) {
      List<CopyView> copies = session.varve().copies().list();
      Table table =
          new Table(
              Column.left("DISK"),
              Column.left("COPY"),
              Column.left("BOTH HAVE"),
              Column.left("SINCE"),
              Column.right("BEHIND"),
              Column.left("FOLLOWS"));
      List<String> problems = new ArrayList<>();
      for (CopyView copy : copies) {
        table.row(
            copy.disk(),
            copy.to(),
            copy.base() == null ? "-" : "@" + copy.base(),
            copy.last() == null ? "-" : session.time(copy.last()),
            copy.behind(),
            copy.following() ? "yes" : "no");
        if (copy.problem() != null) {
          problems.add("! %s to %s: %s".formatted(copy.disk(), copy.to(), copy.problem()));
        }
      }
      session.answer(
          Shapes.list("copies", copies.stream().map(CopyGroup::shape).toList()),
          table,
          "no copies yet: varve disk send DISK HOST:POOL");
      if (!session.script()) {
        session.also(problems);
      }
    }
  }

  private static Shapes.Shape shape(CopyView copy) {
    return Shapes.shape()
        .with("disk", copy.disk())
        .with("to", copy.to())
        .with("base", copy.base())
        .with("last", copy.last() == null ? null : copy.last().toString())
        .with("behind", copy.behind())
        .with("problem", copy.problem())
        .with("follows", copy.following());
  }

  /// Forgets a copy.
  @Command(
      name = "forget",
      aliases = {"remove", "rm"},
      description = {
        "Lets copies follow no more. The snapshots that they would go on from are released here,"
            + " and",
        "the copies stay where they are.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve copy forget main nas:main")
  static final class Forget extends Action {
    @Parameters(index = "0", paramLabel = "WHAT")
    String what = "";

    @Parameters(index = "1", paramLabel = "TO")
    String to = "";

    @Override
    void run(Session session) {
      String place = CopyPlace.parse(to).toString();
      session.varve().copies().follow(what, place, false);
      for (String disk : disks(session, what)) {
        session.varve().copies().forget(DiskAddress.parseDisk(disk), place);
      }
      session.answer(
          Shapes.shape().with("forgotten", what).with("to", place),
          "%s: no copies in %s are known any more; what is there stays".formatted(what, place));
    }
  }
}
