// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.ExitCode;
import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.Count;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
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
    private final Map<String, VarveException> failures = new LinkedHashMap<>();

    @Override
    void run(Session session) throws Exception {
      CopyPlace place = CopyPlace.parse(to);
      List<String> disks = session.varve().copies().disks(what);
      if (disks.isEmpty()) {
        throw new UsageException(
            "pool " + what + " has no disks", "name another pool, or create a disk first");
      }
      if (disks.size() > 1 && place.disk() != null) {
        throw new UsageException(
            "%s disks cannot all be named '%s'".formatted(disks.size(), place.disk()),
            "give only the pool as the destination");
      }
      Copies.Snapshotting policy =
          none ? Copies.Snapshotting.NEVER : Copies.Snapshotting.IF_CHANGED;
      new CopyRun(session, disks, policy, !session.terminal().tty().err())
          .send(
              disks,
              place,
              new Copies.Listener() {
                @Override
                public void sent(CopyOutcome outcome) {
                  lines.add(outcome.disk() + ": " + describe(session, outcome, place));
                  outcome.warnings().forEach(warning -> lines.add("  note: " + warning));
                  shapes.add(shape(outcome, place));
                  jobs.addAll(outcome.jobs());
                }

                @Override
                public void failed(String disk, VarveException why) {
                  failures.put(disk, why);
                  lines.add("! %s: %s".formatted(disk, why.reason()));
                  if (!why.cure().isEmpty()) {
                    lines.add("  cure: " + CureText.of(why.cure()));
                  }
                }
              });
      if (follow) {
        session.varve().copies().follow(what, place.toString(), true);
        lines.add("'varve upkeep' updates the replicas from now on");
      }
      if (shapes.isEmpty()
          && failures.values().stream().map(VarveException::reason).distinct().count() == 1) {
        throw failures.values().iterator().next();
      }
      List<Shapes.Shape> failed = new ArrayList<>();
      failures.forEach((disk, why) -> failed.add(failure("disk", disk, why)));
      session.answer(Shapes.list("copies", shapes).with("failed", failed), lines);
      LeftJobs.run(session, jobs, false);
      if (!failures.isEmpty()) {
        session.exitWith(ExitCode.ERROR);
      }
    }
  }

  private static Shapes.Shape failure(String key, String subject, VarveException why) {
    return Shapes.shape()
        .with(key, subject)
        .with("code", why.code().name())
        .with("reason", why.reason())
        .with("cure", why.cure());
  }

  static String describe(Session session, CopyOutcome outcome, CopyPlace place) {
    if (outcome.snapshot() == null) {
      return "nothing was sent to " + place;
    }
    if (outcome.sent().isEmpty()) {
      return outcome.upToDate()
          ? "nothing has changed since @%s, which %s has".formatted(outcome.snapshot(), place)
          : "%s already has @%s; later changes were not sent".formatted(place, outcome.snapshot());
    }
    return "sent %s to %s, up to @%s: %s%s"
        .formatted(
            Count.of(outcome.sent().size(), "snapshot"),
            place,
            outcome.sent().getLast(),
            session.size(outcome.sentBytes()),
            outcome.resumedBytes() == 0
                ? ""
                : ", resumed after %s".formatted(session.size(outcome.resumedBytes())));
  }

  private static Shapes.Shape shape(CopyOutcome outcome, CopyPlace place) {
    return Shapes.shape()
        .with("disk", outcome.disk())
        .with("to", place.toString())
        .with("base", outcome.base())
        .with("sent", outcome.sent())
        .with("sentBytes", outcome.sentBytes())
        .with("resumedBytes", outcome.resumedBytes())
        .with("jobs", Shapes.ids(outcome.jobs()))
        .with("snapshot", outcome.snapshot())
        .with("upToDate", outcome.upToDate())
        .with("warnings", outcome.warnings());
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
      Map<String, VarveException> unreadable = new LinkedHashMap<>();
      List<CopyView> copies = session.varve().copies().list(unreadable::put);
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
      List<Shapes.Shape> skipped = new ArrayList<>();
      unreadable.forEach((pool, why) -> {
        skipped.add(failure("pool", pool, why));
        session.note("! replicas of pool %s are not listed: %s".formatted(pool, why.reason()));
      });
      session.answer(
          Shapes.list("copies", copies.stream().map(CopyGroup::shape).toList())
              .with("unreadablePools", skipped),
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
      Copies copies = session.varve().copies();
      boolean followed = copies.follow(what, place, false);
      List<String> disks = List.of();
      try {
        disks = copies.disks(what);
      } catch (NotFoundException e) {
        // What was followed and then deleted has no snapshots to release.
        if (!followed) {
          throw e;
        }
      }
      for (String disk : disks) {
        copies.forget(DiskAddress.parseDisk(disk), place);
      }
      session.answer(
          Shapes.shape().with("forgotten", what).with("to", place),
          "%s: no copies in %s are known any more; what is there stays".formatted(what, place));
    }
  }
}
