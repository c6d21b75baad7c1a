// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.backup.BackupListing;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CheckBackups;
import io.varve.api.backup.CheckedBackups;
import io.varve.api.backup.CreateBackups;
import io.varve.api.backup.CreatedBackup;
import io.varve.api.backup.CreatedBackups;
import io.varve.api.backup.DeleteBackup;
import io.varve.api.backup.HoldBackup;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.ReleaseBackup;
import io.varve.api.backup.StoredBackup;
import io.varve.api.protection.BackUpHost;
import io.varve.api.protection.HostBackup;
import io.varve.api.protection.ProtectionOperations;
import io.varve.cli.ExitCode;
import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.text.Count;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.run.RunText;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve backup`.
@Command(
    name = "backup",
    description = {
      "Backs up VMs to a repository (varve repo).",
      "Restore one with 'varve vm restore repo::NAME/VM --pool POOL', or with restic.",
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve backup create shop offsite", "  varve backup list offsite"},
    subcommands = {
      BackupGroup.Create.class,
      BackupGroup.Now.class,
      BackupGroup.Listing.class,
      BackupGroup.Check.class,
      BackupGroup.Hold.class,
      BackupGroup.Release.class,
      BackupGroup.Delete.class
    })
final class BackupGroup {
  private static String label(StoredBackup backup) {
    return backup.name() + "@" + backup.snapshot();
  }

  private static String keptAs(Session session, StoredBackup backup) {
    Instant expires = backup.expires();
    return backup.keptAs().isEmpty()
        ? "expired"
        : String.join(",", backup.keptAs())
            + (expires != null && backup.keptAs().contains("named")
                ? " until " + session.time(expires)
                : "");
  }

  private static void report(Session session, List<String> problems) {
    problems.forEach(problem -> session.note("! " + problem));
  }

  @Command(
      name = "create",
      description = {
        "Backs up a VM, a disk or a pool.",
        "A backup is one atomic snapshot of a VM, with its definition, UEFI variables and TPM"
            + " state. Varve takes a snapshot unless the VM is off and unchanged, and reads only"
            + " the blocks that have changed since the previous backup. No backup depends on"
            + " another one. If the command is interrupted, repeat it.",
        "",
        "The retention is stored in the backup, and applies until --keep changes it. The first"
            + " backup of a VM uses the retention of its schedule; without a schedule, all backups"
            + " are kept. Only scheduled backups expire a scheduled backup. The manual backups of"
            + " one day count as one, except in a run with --keep. The backup of a snapshot that"
            + " you have named stays until you delete it, or until it expires.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve backup create shop offsite",
        "  varve backup create shop offsite --follow --keep 30d,12mo",
      })
  static final class Create extends Action {
    @Parameters(
        index = "0",
        paramLabel = "SOURCE",
        description = "a VM, disk or pool; vm:NAME if the name is ambiguous")
    String what = "";

    @Parameters(index = "1", paramLabel = "REPO")
    String repository = "";

    @Option(
        names = "--follow",
        description = "repeat this backup automatically, each time 'varve upkeep' runs")
    boolean follow;

    @Option(
        names = "--keep",
        paramLabel = "RULE",
        description = "the backups to keep, such as 30d,12mo; or all")
    @Nullable String keep;

    @Option(names = "--no-snapshot", description = "use the newest existing snapshot")
    boolean noSnapshot;

    @Option(
        names = "--take-over",
        description = "back up even if the VM was restored on another host")
    boolean takeOver;

    @Option(
        names = "--rate",
        paramLabel = "SIZE",
        description = "bytes per second for this run; default: the repository's")
    @Nullable String rate;

    @Override
    void run(Session session) throws IOException {
      RetentionConsent.call(
              session,
              confirmed ->
                  session.call(
                      BackupOperations.CREATE,
                      new CreateBackups(
                          RepoGroup.name(repository),
                          what,
                          follow,
                          noSnapshot,
                          keep,
                          rate,
                          takeOver,
                          confirmed)))
          .ifPresent(result -> print(session, result));
    }

    private void print(Session session, CreatedBackups result) {
      List<String> lines = new ArrayList<>();
      for (CreatedBackup each : result.backups()) {
        StoredBackup backup = each.backup();
        lines.add(
            "%s: %s %.8s; %s uploaded; keeping %s"
                .formatted(
                    label(backup),
                    each.created() ? "backed up as" : "already backed up as",
                    backup.id(),
                    session.size(each.uploadedBytes()),
                    Objects.requireNonNullElse(backup.keep(), "all")));
      }
      result.warnings().forEach(warning -> lines.add("  " + warning));
      if (follow) {
        lines.add("upkeep repeats this backup");
      }
      session.answer(result, lines);
      report(
          session,
          result.failed().stream()
              .map(each ->
                  "%s: %s. %s"
                      .formatted(RecordsPool.display(each.disk()), each.reason(), each.cure())
                      .strip())
              .toList());
    }
  }

  @Command(
      name = "now",
      description = {
        "Backs up all VMs of the rule for all domains now, whether or not they are due.",
        "Each goes to all its destinations that are connected. A VM without any gets a snapshot for"
            + " 7 days if it can, and fails unless mirrors are its only backup. The schedules are"
            + " not changed."
      },
      footerHeading = "%nExample:%n",
      footer = "  varve backup now")
  static final class Now extends Action {
    @Override
    void run(Session session) {
      HostBackup result = session.call(ProtectionOperations.BACK_UP_HOST, new BackUpHost(null));
      RunsAction.answer(
          session,
          result,
          List.of("run %.8s: %s".formatted(result.run(), RunText.result(result.vms()))),
          result.vms());
    }
  }

  @Command(
      name = "list",
      aliases = "ls",
      description = {
        "Lists the backups in a repository.",
        "KEPT AS says why each stays: a term of the retention, such as daily; named or held;"
            + " manual, for the extra backups of a day; distinct, because identical backups count"
            + " as one; or a safeguard, such as newest or last-good. The next backup deletes those"
            + " that have expired."
      },
      footerHeading = "%nExample:%n",
      footer = "  varve backup list offsite")
  static final class Listing extends Action {
    @Parameters(index = "0", paramLabel = "REPO")
    String repository = "";

    @Parameters(index = "1", arity = "0..1", paramLabel = "VM", description = "a name or pattern")
    @Nullable String match;

    @Mixin AsOf asOf = new AsOf();

    @Override
    void run(Session session) {
      BackupListing listing =
          session.call(
              BackupOperations.LIST,
              new ListBackups(RepoGroup.name(repository), match, asOf.time(session)));
      Table table =
          new Table(
              Column.left("BACKUP"),
              Column.left("ID"),
              Column.left("TAKEN"),
              Column.right("DISKS"),
              Column.right("SIZE"),
              Column.left("KEPT AS"));
      Function<StoredBackup, String> taken =
          Times.ofRows(session, listing.backups(), StoredBackup::name, StoredBackup::taken);
      for (StoredBackup each : listing.backups()) {
        table.row(
            label(each),
            each.id().substring(0, 8),
            taken.apply(each),
            each.files().size()
                + (each.missingDisks().isEmpty()
                    ? ""
                    : ", lacks " + String.join(", ", each.missingDisks())),
            session.size(each.sizeBytes()),
            keptAs(session, each));
      }
      session.answer(listing, table, "no backups");
      report(session, listing.problems());
      if (!listing.problems().isEmpty()) {
        session.exitWith(ExitCode.ERROR);
      }
    }
  }

  @Command(
      name = "check",
      description = {
        "Checks that backups can be restored.",
        "It checks that the repository has all their data and, for a repository with --lock, that"
            + " every object is locked. 'restic check' also covers unused data.",
      },
      footerHeading = "%nExamples:%n",
      footer = {"  varve backup check offsite", "  varve backup check offsite shop --read-data"})
  static final class Check extends Action {
    @Parameters(index = "0", paramLabel = "REPO")
    String repository = "";

    @Parameters(index = "1", arity = "0..1", paramLabel = "VM", description = "a name or pattern")
    @Nullable String match;

    @Option(names = "--read-data", description = "also download and verify the data")
    boolean readData;

    @Mixin AsOf asOf = new AsOf();

    @Override
    void run(Session session) {
      CheckedBackups result =
          session.call(
              BackupOperations.CHECK,
              new CheckBackups(RepoGroup.name(repository), match, readData, asOf.time(session)));
      session.answer(
          result,
          "%s checked%s: %s"
              .formatted(
                  Count.of(result.backups(), "backup"),
                  readData ? ", " + session.size(result.readBytes()) + " read" : "",
                  result.ok()
                      ? "no problems found"
                      : Count.of(result.problems().size(), "problem")));
      report(session, result.problems());
    }
  }

  @Command(
      name = "delete",
      aliases = "rm",
      description = {
        "Deletes a backup.",
        "Its space is freed by 'restic prune'. Under Object Lock, --as-of still finds it until its"
            + " lock ends.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve backup delete offsite shop@nightly")
  static final class Delete extends Action {
    @Mixin Selection backup = new Selection();

    @Override
    void run(Session session) throws IOException {
      DeleteBackup request =
          new DeleteBackup(backup.repository(), backup.name(), backup.snapshot());
      if (session.confirmed(
          "Deletes the backup %s from '%s'.".formatted(backup.label, request.repository()))) {
        StoredBackup deleted = session.call(BackupOperations.DELETE, request);
        session.answer(deleted, "%s: backup %.8s deleted".formatted(label(deleted), deleted.id()));
      }
    }
  }

  @Command(
      name = "hold",
      description = {
        "Protects a backup from retention and from deletion.",
        "The hold is stored in the repository, so it applies on every host. The backup gets another"
            + " ID.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve backup hold offsite shop@nightly --reason audit")
  static final class Hold extends Action {
    @Mixin Selection backup = new Selection();

    @Option(names = "--reason", paramLabel = "TEXT", description = "a one-line reason")
    @Nullable String reason;

    @Override
    void run(Session session) {
      StoredBackup held =
          session.call(
              BackupOperations.HOLD,
              new HoldBackup(backup.repository(), backup.name(), backup.snapshot(), reason));
      session.answer(
          held,
          "%s: held as %.8s".formatted(label(held), held.id()),
          "  release it with: varve backup release %s %s@%.8s"
              .formatted(backup.repository(), held.name(), held.id()));
    }
  }

  @Command(
      name = "release",
      description = "Releases the hold on a backup, so that its retention applies again.",
      footerHeading = "%nExample:%n",
      footer = "  varve backup release offsite shop@nightly")
  static final class Release extends Action {
    @Mixin Selection backup = new Selection();

    @Override
    void run(Session session) {
      StoredBackup released =
          session.call(
              BackupOperations.RELEASE,
              new ReleaseBackup(backup.repository(), backup.name(), backup.snapshot()));
      session.answer(released, label(released) + ": no longer held");
    }
  }

  /// The operands that name one backup.
  static final class Selection {
    @Parameters(index = "0", paramLabel = "REPO")
    String repository = "";

    @Parameters(
        index = "1",
        paramLabel = "VM@SNAP",
        description = "the backup; or VM@ID, from 'varve backup list'")
    String label = "";

    String repository() {
      return RepoGroup.name(repository);
    }

    String name() {
      return parts()[0];
    }

    String snapshot() {
      return parts()[1];
    }

    private String[] parts() {
      String[] parts = label.split("@", -1);
      if (parts.length != 2 || parts[0].isEmpty() || parts[1].isEmpty()) {
        throw new UsageException(
            "'" + label + "' does not name a backup", "write VM@SNAPSHOT or VM@ID");
      }
      return parts;
    }
  }
}
