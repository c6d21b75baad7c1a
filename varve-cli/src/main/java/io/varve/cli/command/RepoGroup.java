// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.backup.AddRepository;
import io.varve.api.backup.AddedRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.BackupRepository;
import io.varve.api.backup.ListRepositories;
import io.varve.api.backup.NameRepository;
import io.varve.api.backup.RepositoryVerification;
import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.replica.Destination;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve repo`: the repositories that backups are written to.
@Command(
    name = "repo",
    description = {
      "Manages backup repositories: encrypted, in restic's format, in an S3 bucket or a directory.",
      "Commands that take a replica's pool also take repo::NAME.",
    },
    footerHeading = "%nExample:%n",
    footer = "  varve repo add offsite /srv/backups --password-file backup.password",
    subcommands = {
      RepoGroup.Add.class,
      RepoGroup.Listing.class,
      RepoGroup.Lock.class,
      RepoGroup.Remove.class
    })
final class RepoGroup {
  /// Accepts `NAME` and `repo::NAME`.
  static String name(String text) {
    return Destination.read(text)
        .filter(to -> to.isRepository() && to.disk() == null)
        .map(Destination::name)
        .orElse(text);
  }

  private static String locked(Session session, BackupRepository repository) {
    Instant until = repository.lockedUntil();
    return until == null ? "-" : session.time(until);
  }

  @Command(
      name = "add",
      description = {
        "Adds a repository, and creates it if the location is empty.",
        "LOCATION is a directory, or s3:https://HOST/BUCKET[/PREFIX]. Repeat the command"
            + " to change a setting or the credentials.",
      },
      footer = {
        "  varve repo add offsite /srv/backups --password-file backup.password",
      })
  @OptionGroup(
      title = "Common options",
      options = {"--password-file", "--auto-prune", "--verify", "--rate"})
  @OptionGroup(
      title = "Password and maintenance",
      options = {"--recreate"},
      text =
          "The password may also be in RESTIC_PASSWORD_FILE or RESTIC_PASSWORD. Varve's"
              + " home directory stores the repository's master key and the credentials. Deleted"
              + " backups use space until restic prunes the repository. Upkeep reads a share of a"
              + " directory's data back each night, and repairs what it can. A provider may bill"
              + " that traffic, so a bucket needs --verify.")
  @OptionGroup(
      title = "S3 buckets",
      options = {"--credentials", "--region", "--addressing", "--cacert"},
      text =
          "The credentials may also be in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
              + " Every command obeys HTTPS_PROXY, HTTP_PROXY and NO_PROXY. The value none removes"
              + " --region or --cacert.")
  @OptionGroup(
      title = "Immutable backups",
      options = {"--lock", "--as-of"},
      text =
          "Every object stays under Object Lock in compliance mode for at least that time."
              + " Nobody can delete it earlier, and it is billed until then. The value none"
              + " removes either setting.")
  static final class Add extends Action {

    @Parameters(index = "0", paramLabel = "NAME")
    String name = "";

    @Parameters(index = "1", paramLabel = "LOCATION")
    String location = "";

    @Option(
        names = "--password-file",
        paramLabel = "FILE",
        description = "file with the repository's password")
    @Nullable Path passwordFile;

    @Option(
        names = "--credentials",
        paramLabel = "FILE",
        description = "file with the lines AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=...")
    @Nullable Path credentialsFile;

    @Option(
        names = "--region",
        paramLabel = "NAME",
        description = "default: from the host name, AWS_REGION or AWS_DEFAULT_REGION")
    @Nullable String region;

    @Option(
        names = "--addressing",
        paramLabel = "STYLE",
        description = "path (default) sends to HOST/BUCKET, and virtual to BUCKET.HOST")
    @Nullable String addressing;

    @Option(
        names = "--recreate",
        description = "create the repository again if its location is now empty")
    boolean recreate;

    @Option(
        names = "--cacert",
        paramLabel = "FILE",
        description = "trust only these PEM certificates for the bucket")
    @Nullable Path certificates;

    @Option(
        names = "--lock",
        paramLabel = "TIME",
        description = "the period of Object Lock, such as 30d; or none")
    @Nullable String lock;

    @Option(
        names = "--rate",
        paramLabel = "SIZE",
        description = "limit uploads to this many bytes per second; 0 for no limit")
    @Nullable String rate;

    @Option(
        names = "--auto-prune",
        negatable = true,
        description = "let upkeep run restic prune; stores the password on this host")
    @Nullable Boolean autoPrune;

    @Option(
        names = "--verify",
        paramLabel = "TIME",
        description = "read all data back within this time, or none (default: 30d for a directory)")
    @Nullable String verify;

    @Mixin AsOf asOf = new AsOf();

    @Override
    void run(Session session) throws IOException {
      boolean remote = location.matches("(?s)[^/]*:.*");
      boolean present = "none".equals(asOf.text);
      AddRepository request =
          AddRepository.of(name(name), remote ? location : session.serverPath(Path.of(location)))
              .password(password(session.terminal()))
              .credentials(credentials(session.terminal(), remote))
              .certificates(certificates())
              .region(region)
              .lock(lock)
              .rate(rate)
              .asOf(present ? null : asOf.time(session))
              .present(present ? true : null)
              .recreate(recreate)
              .addressing(addressing)
              .autoPrune(autoPrune)
              .verify(verify)
              .build();
      if (lock != null
          && remote
          && !lock.matches("none|0")
          && !session.confirmed(
              "Nobody can delete a locked object for %s or up to a third longer, and it is billed until then."
                  .formatted(lock))) {
        return;
      }
      AddedRepository added = session.call(BackupOperations.ADD_REPOSITORY, request);
      session.answer(added, report(session, added, verify != null));
    }

    private static List<String> report(Session session, AddedRepository added, boolean verify) {
      BackupRepository repository = added.repository();
      Instant asOf = repository.asOf();
      List<String> lines = new ArrayList<>();
      lines.add(
          "repository %s: %s %s"
              .formatted(
                  repository.name(),
                  added.created() ? "created in" : "uses",
                  repository.location()));
      if (asOf != null) {
        lines.add("  read-only, as of " + Times.precise(session, asOf));
        return lines;
      }
      RepositoryVerification verification = repository.verification();
      if (verification.period() != null && !repository.location().startsWith("/")) {
        lines.add(
            "  upkeep downloads all of its data every %s to verify it, which is now %s"
                .formatted(verification.period(), session.size(verification.storedBytes())));
      } else if (verify) {
        lines.add(
            verification.period() == null
                ? "  upkeep does not verify its data"
                : "  upkeep verifies all of its data every " + verification.period());
      }
      if (repository.autoPrune()) {
        lines.add("  upkeep frees the space of deleted backups with restic prune");
      }
      if (repository.lock() != null) {
        lines.add("  the server enforces Object Lock; the period is " + repository.lock());
        lines.add("  locked data cannot be deleted, and is billed until its lock ends");
      }
      lines.add(
          repository.location().startsWith("/")
              ? "  store a copy of the password outside this host; a restore needs it"
              : "  store the location, the credentials and the password outside this host;");
      if (!repository.location().startsWith("/")) {
        lines.add("  a restore needs all three");
      }
      return lines;
    }

    private @Nullable String certificates() throws IOException {
      if (certificates == null) {
        return null;
      }
      return certificates.toString().equals("none") ? "none" : TextFile.read(certificates);
    }

    /// Like restic, it ignores the white space around a password in a file.
    private @Nullable String password(Terminal terminal) throws IOException {
      String named = terminal.variable("RESTIC_PASSWORD_FILE");
      Path file = passwordFile != null ? passwordFile : named.isEmpty() ? null : Path.of(named);
      if (file != null) {
        return TextFile.password(file);
      }
      String password = terminal.variable("RESTIC_PASSWORD");
      // Java replaces the bytes that the locale cannot decode, and restic does not.
      if (password.indexOf(0xfffd) >= 0
          || (!UTF_8.name().equals(System.getProperty("native.encoding"))
              && password.chars().anyMatch(each -> each > 127))) {
        throw new UsageException(
            "RESTIC_PASSWORD cannot be read as UTF-8 in this locale",
            "save it as UTF-8, and give --password-file");
      }
      return password.isEmpty() ? null : password;
    }

    private @Nullable String credentials(Terminal terminal, boolean remote) throws IOException {
      if (credentialsFile != null) {
        return TextFile.read(credentialsFile);
      }
      return !remote || terminal.variable("AWS_ACCESS_KEY_ID").isEmpty()
          ? null
          : Stream.of("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")
              .map(variable -> variable + "=" + terminal.variable(variable))
              .collect(Collectors.joining("\n"));
    }
  }

  @Command(
      name = "list",
      aliases = "ls",
      description = "Lists the repositories.",
      footerHeading = "%nExample:%n",
      footer = "  varve repo list")
  static final class Listing extends Action {
    @Override
    void run(Session session) {
      List<BackupRepository> all =
          session.call(BackupOperations.LIST_REPOSITORIES, new ListRepositories());
      Table table =
          new Table(
              Column.left("NAME"),
              Column.left("LOCATION"),
              Column.left("LOCK"),
              Column.left("LOCKED UNTIL"),
              Column.left("PRUNE"),
              Column.right("FREE"),
              Column.left("FULL BY"));
      for (BackupRepository each : all) {
        Instant asOf = each.asOf();
        table.row(
            each.name(),
            each.location() + (asOf == null ? "" : " as of " + Times.precise(session, asOf)),
            Objects.requireNonNullElse(each.lock(), "-"),
            locked(session, each),
            each.autoPrune() ? "auto" : "manual",
            each.freeBytes() == null ? "-" : session.size(each.freeBytes()),
            each.fullAt() == null ? "-" : session.time(each.fullAt()));
      }
      session.answer(all, table, "no repositories yet: varve repo add --help");
      all.stream()
          .filter(each -> each.problem() != null)
          .forEach(each -> session.note("! %s: %s".formatted(each.name(), each.problem())));
    }
  }

  @Command(
      name = "lock",
      description = {
        "Puts all objects under Object Lock, and extends the locks that are due.",
        "Run it after restic prune, which writes objects without a lock. Backups and upkeep do the"
            + " same. Without a name, it covers every repository that was added with --lock.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve repo lock")
  static final class Lock extends Action {
    @Parameters(arity = "0..1", paramLabel = "NAME")
    @Nullable String name;

    @Override
    void run(Session session) {
      List<String> names =
          name != null
              ? List.of(name(name))
              : session.call(BackupOperations.LIST_REPOSITORIES, new ListRepositories()).stream()
                  .filter(each -> each.lock() != null && each.asOf() == null)
                  .map(BackupRepository::name)
                  .toList();
      List<BackupRepository> locked =
          names.stream()
              .map(each -> session.call(BackupOperations.LOCK_REPOSITORY, new NameRepository(each)))
              .toList();
      session.answer(
          locked,
          locked.isEmpty()
              ? List.of("no repository was added with --lock")
              : locked.stream()
                  .map(each ->
                      "repository %s: locked until %s"
                          .formatted(each.name(), locked(session, each)))
                  .toList());
    }
  }

  @Command(
      name = "remove",
      aliases = "rm",
      description = {
        "Removes a repository from this host.",
        "Its backups stay, but their locks are no longer extended. Adding it again needs the"
            + " password.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve repo remove offsite")
  static final class Remove extends Action {
    @Parameters(index = "0", paramLabel = "NAME")
    String name = "";

    @Override
    void run(Session session) throws IOException {
      if (session.confirmed(
          "Deletes this host's key for '%s'. Only the password can then open its backups."
              .formatted(name(name)))) {
        BackupRepository removed =
            session.call(BackupOperations.REMOVE_REPOSITORY, new NameRepository(name(name)));
        session.answer(
            removed,
            "repository %s removed; its backups stay in %s"
                .formatted(removed.name(), removed.location()));
      }
    }
  }
}
