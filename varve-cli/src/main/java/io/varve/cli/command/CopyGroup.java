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
import io.varve.ops.dispatch.Problems;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve copy`: replication.
@Command(
    name = "copy",
    aliases = "copies",
    description = {
      "Replicates disks to other pools and hosts.",
      "A sender can add snapshots to its replicas, but cannot delete or overwrite one.",
      "The receiver has its own retention.",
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
  private static final String SOURCE =
      "a disk, pool or VM; prefix an ambiguous name with disk:, pool: or vm:";
  private static final String DESTINATION = "POOL on this host, or HOST:POOL through ssh";

  /// Sends disks.
  @Command(
      name = "send",
      description = {
        "Replicates a disk, a pool or a VM to another pool or host.",
        "Later runs send only the",
        "changes, and an interrupted transfer resumes. A disk that may have changed is",
        "snapshotted first; the disks of a VM are sent from one atomic snapshot.",
        "",
        "A replica follows its source through reverts and renames. Snapshots that were",
        "sent before a revert stay on the receiver. Only the current branch is sent; the",
        "output names the snapshots that this leaves out.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk send shop usb",
        "  varve disk send main backup@nas:main --follow",
        "  varve disk send shop ssh://nas:2222/main/shop-copy",
      })
  static final class Send extends Action {
    @Parameters(index = "0", paramLabel = "SOURCE", description = SOURCE)
    String what = "";

    @Parameters(index = "1", paramLabel = "DEST", description = DESTINATION)
    String to = "";

    @Option(names = "--follow", description = "also replicate on every 'varve upkeep'")
    boolean follow;

    @Option(names = "--no-snapshot", description = "send only existing snapshots")
    boolean none;

    private final List<String> lines = new ArrayList<>();
    private final List<Shapes.Shape> shapes = new ArrayList<>();
    private final List<UUID> jobs = new ArrayList<>();
    private final Map<String, VarveException> failures = new LinkedHashMap<>();

    @Override
    void run(Session session) throws Exception {
      CopyPlace place = CopyPlace.parse(to);
      session.varve().vms().recover();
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
                  if (!outcome.omitted().isEmpty()) {
                    lines.add("  note: " + omitted(outcome.omitted()));
                  }
                  shapes.add(shape(outcome, place));
                  jobs.addAll(outcome.jobs());
                }

                @Override
                public void failed(String disk, VarveException why) {
                  failures.put(disk, why);
                  lines.add("! %s: %s".formatted(disk, why.reason()));
                  if (!why.cure().isEmpty()) {
                    lines.add("  cure: " + Problems.cure(why.cure()));
                  }
                }
              });
      List<String> limits = List.of();
      if (follow) {
        session.varve().copies().follow(what, place.toString(), true);
        lines.add("'varve upkeep' updates the replicas from now on");
        limits = LayerLimitWarnings.ofFollowed(session, disks);
      }
      if (shapes.isEmpty()
          && failures.values().stream().map(VarveException::reason).distinct().count() == 1) {
        LayerLimitWarnings.print(session, limits);
        throw failures.values().iterator().next();
      }
      List<Shapes.Shape> failed = new ArrayList<>();
      failures.forEach((disk, why) -> failed.add(failure("disk", disk, why)));
      session.answer(
          Shapes.list("copies", shapes).with("failed", failed).with("warnings", limits), lines);
      LayerLimitWarnings.print(session, limits);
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

  private static String omitted(List<String> snapshots) {
    return "not replicated (not on the current branch): @" + String.join(", @", snapshots);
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
        .with("warnings", outcome.warnings())
        .with("problem", outcome.problem())
        .with("omitted", outcome.omitted());
  }

  /// Receives disks.
  @Command(
      name = "receive",
      description = {
        "Receives replicas from 'disk send', which starts it through ssh.",
        "It adds disks and snapshots to one pool. It never deletes or overwrites a",
        "snapshot, and changes no disk that is not a replica. To restrict a key to this,",
        "put before it in authorized_keys:",
        "",
        "  restrict,command=\"varve disk receive main\"",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk receive main            # any disk, into the pool main",
        "  varve disk receive main/shop       # only this disk",
      })
  static final class Receive extends Action {
    @Parameters(index = "0", paramLabel = "POOL[/DISK]")
    String pool = "";

    @Override
    void run(Session session) {
      if (session.terminal().tty().in()) {
        throw new UsageException(
            "standard input is a terminal, not a sender",
            "run this on the sending host: varve disk send DISK HOST:" + pool);
      }
      CopyPlace place = CopyPlace.parse(pool);
      session
          .varve()
          .copies()
          .receive(place.pool(), place.disk(), session.terminal().in(), session.terminal().out());
    }
  }

  /// Lists replicas.
  @Command(
      name = "list",
      aliases = "ls",
      description = {
        "Lists replicas and how far behind they are.",
        "LAST SENT is the newest snapshot that both sides have; it is held until the next one",
        "is sent. BEHIND counts the snapshots that the replica lacks, and is 0 only if the",
        "replica is on the disk's current snapshot. AUTOMATIC is yes if 'varve upkeep' updates",
        "the replica (disk send --follow).",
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
              Column.left("LAST SENT"),
              Column.left("SINCE"),
              Column.right("BEHIND"),
              Column.left("AUTOMATIC"));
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
        if (!copy.omitted().isEmpty()) {
          problems.add(
              "note: %s to %s: %s".formatted(copy.disk(), copy.to(), omitted(copy.omitted())));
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
          "no replicas yet: varve disk send DISK HOST:POOL");
      if (!session.script()) {
        session.also(problems);
      } else {
        problems.forEach(session::note);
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
        .with("follows", copy.following())
        .with("omitted", copy.omitted());
  }

  /// Forgets a replica.
  @Command(
      name = "forget",
      aliases = {"remove", "rm"},
      description = {
        "Stops replicating to a destination.",
        "Releases the snapshots that are held for it. The replicas stay.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve copy forget main nas:main")
  static final class Forget extends Action {
    @Parameters(index = "0", paramLabel = "SOURCE", description = SOURCE)
    String what = "";

    @Parameters(index = "1", paramLabel = "DEST", description = DESTINATION)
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
          "%s: no longer replicated to %s; the replicas stay".formatted(what, place));
    }
  }
}
