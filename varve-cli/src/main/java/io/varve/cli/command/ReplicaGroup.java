// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.copy.AcceptLoss;
import io.varve.api.copy.AcceptedLoss;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.FailedTransfer;
import io.varve.api.copy.ForgetReplicas;
import io.varve.api.copy.ForgottenReplicas;
import io.varve.api.copy.ListReplicas;
import io.varve.api.copy.Replica;
import io.varve.api.copy.ReplicaList;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.Transfer;
import io.varve.api.copy.Transfers;
import io.varve.api.copy.UnreadablePool;
import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.Internals;
import io.varve.ops.CopyKind;
import io.varve.ops.Problems;
import io.varve.ops.copy.TransferResults;
import io.varve.ops.peer.Destinations;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.sharing.Router;
import io.varve.server.cluster.CommandMembership;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve replica`: replication.
@Command(
    name = "replica",
    description = {
      "Replicates disks to other pools and hosts.",
      "A sender can add snapshots to its replicas, but cannot delete or overwrite one.",
      "The receiver has its own retention.",
    },
    subcommands = {
      ReplicaGroup.Send.class,
      ReplicaGroup.Receive.class,
      ReplicaGroup.Serve.class,
      ReplicaGroup.ListAll.class,
      ReplicaVms.class,
      ReplicaVerify.class,
      ReplicaGroup.Accept.class,
      ReplicaGroup.Forget.class,
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve replica send shop usb", "  varve replica list"})
final class ReplicaGroup {
  private static final String SOURCE =
      "a disk, pool or VM; prefix an ambiguous name with disk:, pool: or vm:";
  private static final String DESTINATION =
      "POOL on this host, HOST:POOL through ssh, or repo::NAME; with --server, as seen from the"
          + " server";

  /// `varve vm replicate`.
  @Command(
      name = "replicate",
      description = {
        "Replicates all disks of a VM to another pool or host.",
        "They are sent from one atomic snapshot, with the VM's definition, UEFI variables and TPM"
            + " state. Later runs send only the changes. 'varve vm protect' does this on a"
            + " schedule.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve vm replicate shop varve@nas:vault")
  static final class ReplicateVm extends Sending {
    @Parameters(index = "0", paramLabel = "VM")
    String vm = "";

    @Override
    String what() {
      return "vm:" + vm;
    }
  }

  /// Sends disks.
  @Command(
      name = "send",
      description = {
        "Replicates a disk, a pool or a VM to another pool or host.",
        "Later runs send only the",
        "changes, and an interrupted transfer resumes. A disk that may have changed is",
        "snapshotted first; the disks of a VM are sent from one atomic snapshot.",
        "",
        "A replica has every branch of the tree, with times and descriptions, and follows",
        "reverts and renames. For a VM it has the definition, UEFI variables and TPM",
        "state of each snapshot.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve replica send shop usb",
        "  varve replica send main varve@nas:main --follow",
        "  varve replica send shop ssh://nas:2222/main/shop-copy",
      })
  static final class Send extends Sending {
    @Parameters(index = "0", paramLabel = "SOURCE", description = SOURCE)
    String what = "";

    @Override
    String what() {
      return what;
    }
  }

  /// The options and output of the commands that send.
  abstract static class Sending extends Action {
    @Parameters(index = "1", paramLabel = "DEST", description = DESTINATION)
    String to = "";

    @Option(names = "--follow", description = "also replicate on every 'varve upkeep'")
    boolean follow;

    @Option(names = "--no-snapshot", description = "send only existing snapshots")
    boolean none;

    @Option(
        names = "--memory",
        negatable = true,
        description = "also send the memory of snapshots that have it; remembered for later runs")
    @Nullable Boolean memory;

    @Option(
        names = "--take-over",
        description = "make this host's state current in replicas that follow a restored VM")
    boolean takeOver;

    abstract String what();

    @Override
    void run(Session session) {
      Transfers result =
          session.call(
              CopyOperations.SEND,
              new SendDisks(
                  what(), to, follow, none, memory, session.terminal().tty().err(), takeOver));
      List<String> lines = new ArrayList<>();
      for (Transfer transfer : result.copies()) {
        lines.add(
            RecordsPool.display(transfer.disk())
                + ": "
                + TransferResults.describe(transfer, session::size));
        transfer.warnings().forEach(warning -> lines.add("  note: " + warning));
        if (!transfer.omitted().isEmpty()) {
          lines.add("  note: " + omitted(transfer.omitted()));
        }
      }
      for (FailedTransfer failure : result.failed()) {
        lines.add("! %s: %s".formatted(RecordsPool.display(failure.disk()), failure.reason()));
        if (!failure.cure().isEmpty()) {
          lines.add("  cure: " + Problems.cure(failure.cure()));
        }
      }
      if (follow) {
        lines.add("'varve upkeep' updates the %ss from now on".formatted(CopyKind.at(to).noun()));
      }
      session.answer(result, lines);
      VmText.warnings(session, result.warnings());
    }
  }

  private static String omitted(List<String> snapshots) {
    return "the replica lacks these snapshots of other branches: @" + String.join(", @", snapshots);
  }

  /// Receives disks.
  @Command(
      name = "receive",
      description = {
        "Receives replicas from 'replica send', which starts it through ssh.",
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

    @Option(
        names = "--sender",
        paramLabel = "NAME",
        description = "record new replicas under this name; no other sender can use or read them")
    @Nullable String sender;

    @Override
    void run(Session session) {
      if (session.terminal().tty().in()) {
        throw new UsageException(
            "standard input is a terminal, not a sender",
            "run this on the sending host: varve replica send DISK HOST:" + pool);
      }
      Destination place = Destinations.parse(pool);
      new CommandMembership(session.home())
          .cluster()
          .ifPresent(cluster -> Router.connect(session.varve(), cluster));
      Internals.of(session.varve())
          .replicas()
          .receive(
              place.name(),
              place.disk(),
              sender,
              session.terminal().in(),
              session.terminal().out());
    }
  }

  /// Serves replicas for reading.
  @Command(
      name = "serve",
      description = {
        "Lets another host read its replicas through ssh, to restore or verify them.",
        "It changes no data, and by default shows only replicas. Give it its own key,",
        "with this before it in authorized_keys:",
        "",
        "  restrict,command=\"varve copy serve main --sender vmhost\"",
        "",
        "The reading host selects that key with VARVE_SSH_READ='ssh -T -i KEY'.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve copy serve main                    # all replicas in the pool main",
        "  varve copy serve main --sender vmhost    # only those of this sender",
      })
  static final class Serve extends Action {
    @Parameters(index = "0", paramLabel = "POOL")
    String pool = "";

    @Option(
        names = "--sender",
        paramLabel = "NAME",
        description = "only the replicas created by 'disk receive --sender NAME'")
    @Nullable String sender;

    @Option(
        names = "--originals",
        description = "the snapshots of all disks, so that a backup host can repair its replicas")
    boolean originals;

    @Override
    void run(Session session) {
      if (session.terminal().tty().in()) {
        throw new UsageException(
            "standard input is a terminal, not another Varve",
            "put this command into authorized_keys: see varve help copy serve");
      }
      if (!originals) {
        Internals.of(session.varve())
            .replicas()
            .serve(pool, sender, session.terminal().in(), session.terminal().out());
      } else if (sender == null) {
        Internals.of(session.varve())
            .replicas()
            .serveOriginals(pool, session.terminal().in(), session.terminal().out());
      } else {
        throw new UsageException(
            "--originals cannot be limited to a sender", "omit one of the two options");
      }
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
        "the replica (replica send --follow). TAKEN is the time of the last sent snapshot.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve replica list")
  static final class ListAll extends Action {
    @Override
    void run(Session session) {
      ReplicaList list = session.call(CopyOperations.LIST, new ListReplicas(null, null, null));
      Table table =
          new Table(
              Column.left("DISK"),
              Column.left("DESTINATION"),
              Column.left("LAST SENT"),
              Column.left("TAKEN"),
              Column.right("BEHIND"),
              Column.left("AUTOMATIC"));
      List<String> problems = new ArrayList<>();
      for (Replica copy : list.copies()) {
        // Scripts were promised the time of the last update in this column.
        Instant time = session.script() ? copy.last() : copy.baseCreated();
        String disk = session.script() ? copy.disk() : RecordsPool.display(copy.disk());
        table.row(
            disk,
            copy.to(),
            copy.base() == null ? "-" : "@" + copy.base(),
            time == null ? "-" : session.time(time),
            copy.behind(),
            copy.follows() ? "yes" : "no");
        if (copy.problem() != null) {
          problems.add("! %s to %s: %s".formatted(disk, copy.to(), copy.problem()));
        }
        if (copy.away()) {
          problems.add("note: %s to %s: the destination is away".formatted(disk, copy.to()));
        }
        if (copy.followedElsewhere()) {
          problems.add(
              "note: %s: %s"
                  .formatted(disk, TransferResults.followedElsewhere(copy.disk(), copy.to())));
        }
        if (!copy.omitted().isEmpty()) {
          problems.add("note: %s to %s: %s".formatted(disk, copy.to(), omitted(copy.omitted())));
        }
      }
      for (UnreadablePool pool : list.unreadablePools()) {
        session.note(
            "! replicas of pool %s are not listed: %s".formatted(pool.pool(), pool.reason()));
      }
      session.answer(list, table, "no replicas yet: varve replica send DISK HOST:POOL");
      if (!session.script()) {
        session.also(problems);
      } else {
        problems.forEach(session::note);
      }
    }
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
      footer = "  varve replica forget main nas:main")
  static final class Forget extends Action {
    @Parameters(index = "0", paramLabel = "SOURCE", description = SOURCE)
    String what = "";

    @Parameters(index = "1", paramLabel = "DEST", description = DESTINATION)
    String to = "";

    @Override
    void run(Session session) {
      ForgottenReplicas result = session.call(CopyOperations.FORGET, new ForgetReplicas(what, to));
      session.answer(
          result,
          "%s: no longer %s to %s; the %ss stay"
              .formatted(what, CopyKind.at(to).participle(), result.to(), CopyKind.at(to).noun()));
    }
  }

  /// Accepts the losses of a destination.
  @Command(
      name = "accept-loss",
      description = {
        "Accepts that a destination has lost replicas, backups or keys.",
        "'varve status' reports such a loss until it is accepted, even if the data was sent again.",
        "This deletes no data, and does not contact the destination.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve replica accept-loss usb")
  static final class Accept extends Action {
    @Parameters(index = "0", paramLabel = "DEST", description = DESTINATION)
    String to = "";

    @Override
    void run(Session session) {
      AcceptedLoss result = session.call(CopyOperations.ACCEPT_LOSS, new AcceptLoss(to));
      session.answer(
          result,
          result.accepted().isEmpty()
              ? List.of(result.to() + ": no loss is recorded")
              : result.accepted().stream()
                  .map(each -> result.to() + ": accepted that " + each)
                  .toList());
    }
  }
}
