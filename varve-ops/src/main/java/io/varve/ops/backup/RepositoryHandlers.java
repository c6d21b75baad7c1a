// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import io.varve.api.ApiException;
import io.varve.api.backup.AddRepository;
import io.varve.api.backup.AddedRepository;
import io.varve.api.backup.BackupRepository;
import io.varve.api.backup.NameRepository;
import io.varve.backup.AutoPrune;
import io.varve.backup.OldVersions;
import io.varve.backup.Repositories;
import io.varve.backup.Repository;
import io.varve.backup.RepositoryDrive;
import io.varve.backup.RepositorySettings;
import io.varve.backup.RepositorySetup;
import io.varve.backup.store.HttpProxy;
import io.varve.backup.store.S3Credentials;
import io.varve.backup.store.S3Location;
import io.varve.backup.store.S3Settings;
import io.varve.engine.AlreadyExistsException;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.file.Presence;
import io.varve.engine.model.CopyView;
import io.varve.engine.text.Names;
import io.varve.engine.text.TimeSpan;
import io.varve.image.words.ShellWord;
import io.varve.ops.Fields;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import io.varve.ops.pool.SpaceHistory;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryLocks;
import io.varve.ops.repository.RepositoryVerifications;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// The handlers that add, list, lock and remove repositories.
final class RepositoryHandlers {
  /// A mistyped period could not be undone.
  private static final Duration LONGEST_LOCK = Duration.ofDays(3660);

  private static final Duration SHORTEST_LOCK = Duration.ofHours(1);

  private static final int FORECAST_DAYS = 3650;

  /// Removes a setting.
  private static final String NONE = "none";

  private RepositoryHandlers() {}

  static AddedRepository add(AddRepository request, OperationContext context) throws IOException {
    String name = Names.check("repository", request.repository());
    Repositories home = RepositoryAccess.of(context);
    Repositories.Entry known = home.has(name) ? home.get(name) : null;
    RepositorySettings settings =
        settings(request, known == null ? null : known.settings(), context.environment());
    if (known != null && !known.settings().location().equals(settings.location())) {
      throw new AlreadyExistsException(
          ProblemCode.REPOSITORY_EXISTS,
          "repository '%s' is at %s".formatted(name, known.settings().location()),
          "Choose another name, or remove it first: varve repo remove " + name);
    }
    String password = request.password();
    Repositories.Entry expected = request.recreate() ? null : known;
    if (password == null ? expected == null : password.isEmpty()) {
      throw ApiException.usage(
          "a repository needs a password that is not empty",
          "put it into a file for --password-file, or into RESTIC_PASSWORD");
    }
    settings =
        settings
            .withPrunePassword(prunePassword(request, known))
            .withVerify(verify(request, known == null ? settings : known.settings()));
    String resticProblem = AutoPrune.resticProblem(context.environment());
    if (resticProblem != null && settings.autoPrune()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "upkeep could not prune it: " + resticProblem,
          AutoPrune.NO_RESTIC.cure() + " Or use --no-auto-prune.");
    } else if (resticProblem != null) {
      context.warn(
          "%s; to prune it, or to restore without Varve, install restic 0.14 or later"
              .formatted(resticProblem));
    }
    RepositorySetup.Added added =
        RepositorySetup.add(
            name, settings, password, expected, RepositoryAccess.environment(context));
    if (expected != null && !expected.id().equals(added.entry().id())) {
      throw new AlreadyExistsException(
          ProblemCode.REPOSITORY_EXISTS,
          "%s now has another repository than '%s'".formatted(settings.location(), name),
          "If the drives take turns, give each its own name: %s. To replace the old one, remove it first: varve repo remove %s"
              .formatted(home.commandToAdd(expected), name));
    }
    Instant lockedUntil = added.lockedUntil();
    if (request.lock() == null
        && lockedUntil != null
        && lockedUntil.isAfter(context.clock().instant())) {
      throw ApiException.usage(
          "%s is under Object Lock until %s, and this host has no period for it"
              .formatted(settings.location(), lockedUntil),
          "add `lock` with the period, such as 30d; or `lock` none, to leave new backups unlocked");
    }
    if (known == null || !known.id().equals(added.entry().id())) {
      refuseSecondName(home, added.entry());
    }
    if (known != null && !known.id().equals(added.entry().id())) {
      home.inventory(added.entry()).keepRulesOf(home.inventory(known));
      home.remove(known);
    }
    home.put(added.entry());
    try (Repository repository = RepositoryAccess.open(context, added.entry())) {
      repository.recordKeys(known == null || !known.id().equals(added.entry().id()));
    }
    if (RepositoryLocks.isLocked(added.entry())) {
      RepositoryLocks.extend(context, added.entry());
    }
    if (settings.autoPrune() && !AutoPrune.isResticInstalled(context.environment())) {
      context.warn("upkeep cannot prune it until you install restic");
    }
    new OldVersions(home, added.entry()).check(RepositoryAccess.environment(context), false);
    S3Settings s3 = settings.s3();
    HttpProxy proxy = s3 == null ? null : HttpProxy.of(s3, context.environment());
    if (proxy != null) {
      context.warn(
          "%s is not stored; set that variable for the service varve-upkeep too".formatted(proxy));
    }
    return new AddedRepository(describe(added.entry(), context), added.created());
  }

  /// A drive that was not swapped would otherwise pass for two destinations.
  private static void refuseSecondName(Repositories home, Repositories.Entry added)
      throws IOException {
    for (String name : added.settings().s3() == null ? home.names() : List.<String>of()) {
      Repositories.Entry other;
      try {
        other = home.get(name);
      } catch (RefusedException _) {
        // The checks report a damaged record, which no backup can use.
        continue;
      }
      if (other.id().equals(added.id())
          && other.settings().location().equals(added.settings().location())) {
        throw new AlreadyExistsException(
            ProblemCode.REPOSITORY_EXISTS,
            "%s is already added as repository '%s'".formatted(added.settings().location(), name),
            "For a further drive, mount it there first. To rename the repository, remove it first:"
                + " varve repo remove "
                + name);
      }
    }
  }

  private static Duration verify(AddRepository request, RepositorySettings current) {
    Duration period =
        Objects.requireNonNullElse(Fields.duration("verify", request.verify()), current.verify());
    if (!period.isZero() && (period.toDays() < 1 || period.compareTo(LONGEST_LOCK) > 0)) {
      throw ApiException.usage(
          "`verify` must be between a day and ten years", "write: `verify` 30d, or `verify` none");
    }
    return period;
  }

  /// restic cannot use the master key that the home stores.
  private static @Nullable String prunePassword(
      AddRepository request, Repositories.@Nullable Entry known) {
    String stored = known == null ? null : known.settings().prunePassword();
    if (!Objects.requireNonNullElse(request.autoPrune(), stored != null)) {
      return null;
    }
    String password = request.password() != null ? request.password() : stored;
    if (password == null) {
      throw ApiException.usage(
          "`autoPrune` needs the repository's password, which restic asks for",
          "put it into a file for --password-file, or into RESTIC_PASSWORD");
    }
    return password;
  }

  private static RepositorySettings settings(
      AddRepository request, @Nullable RepositorySettings known, Map<String, String> variables) {
    Duration lock =
        request.lock() == null && known != null
            ? known.lock()
            : Fields.duration("lock", request.lock());
    if (lock != null && lock.isZero()) {
      lock = null;
    }
    if (lock != null && (lock.compareTo(SHORTEST_LOCK) < 0 || lock.compareTo(LONGEST_LOCK) > 0)) {
      throw ApiException.usage("`lock` must be between an hour and ten years", "write: `lock` 30d");
    }
    long rate = Objects.requireNonNullElse(rate(request.rate()), known == null ? 0L : known.rate());
    Instant asOf =
        request.asOf() == null && known != null && !Boolean.TRUE.equals(request.present())
            ? known.asOf()
            : request.asOf();
    if (request.location().startsWith(S3Location.SCHEME)) {
      S3Settings s3 = s3(request, known == null ? null : known.s3(), variables);
      return new RepositorySettings(s3.location().toString(), s3, lock, rate, asOf);
    }
    if (!request.location().startsWith("/") || request.location().indexOf(0) >= 0) {
      throw ApiException.usage(
          "the location must be an absolute path or an S3 bucket",
          "write /PATH or s3:https://HOST/BUCKET");
    }
    if (request.credentials() != null
        || request.certificates() != null
        || request.region() != null
        || request.addressing() != null) {
      throw ApiException.usage(
          "a directory has no credentials, certificates, region or addressing",
          "omit those options");
    }
    return new RepositorySettings(
        Path.of(request.location()).normalize().toString(), null, lock, rate, asOf);
  }

  static @Nullable Long rate(@Nullable String text) {
    Long rate = Fields.size("rate", text);
    if (rate != null && rate != 0 && rate < RepositorySettings.LOWEST_RATE) {
      throw ApiException.usage(
          "`rate` must be at least 64K, or 0 for no limit", "write: `rate` 10M");
    }
    return rate;
  }

  private static S3Settings s3(
      AddRepository request, @Nullable S3Settings known, Map<String, String> variables) {
    S3Location location = S3Location.parse(request.location());
    String given = request.credentials();
    S3Credentials credentials =
        given != null ? S3Credentials.parse(given) : known == null ? null : known.credentials();
    if (credentials == null) {
      throw ApiException.usage(
          "a bucket needs credentials",
          "put AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY into a file for --credentials, or into"
              + " the environment");
    }
    String region = request.region();
    if (region == null) {
      String inFile = given == null ? null : S3Credentials.region(given);
      region =
          known != null
              ? known.region()
              : location.region(inFile != null ? inFile : S3Credentials.region(variables));
    } else if (region.equals(NONE)) {
      region = location.region(null);
    }
    if (!region.matches("[a-zA-Z0-9][a-zA-Z0-9-]{0,62}")) {
      throw ApiException.usage("`region` is not the name of a region", "write: `region` us-east-1");
    }
    return new S3Settings(
        location,
        region,
        credentials,
        request.certificates() == null && known != null
            ? known.certificates()
            : NONE.equals(request.certificates()) ? null : request.certificates(),
        isVirtualHosted(request, known));
  }

  private static boolean isVirtualHosted(AddRepository request, @Nullable S3Settings known) {
    return switch (request.addressing()) {
      case null ->
          S3Location.isVirtualHosted(request.location())
              || (known != null && known.virtualHosted());
      case "virtual" -> true;
      case "path", NONE -> false;
      default ->
          throw ApiException.usage(
              "`addressing` must be path or virtual", "write: `addressing` virtual");
    };
  }

  static List<BackupRepository> list(OperationContext context) throws IOException {
    Repositories home = RepositoryAccess.of(context);
    List<BackupRepository> all = new ArrayList<>();
    for (String name : home.names()) {
      Presence presence = home.presence(home.get(name));
      if (presence.state() == Presence.State.HUNG) {
        context.warn("repository %s: %s".formatted(name, presence.describe("repository")));
      }
      all.add(describe(home.get(name), context));
    }
    return all;
  }

  static BackupRepository lock(NameRepository request, OperationContext context)
      throws IOException {
    Repositories.Entry entry = RepositoryAccess.writable(context, request.repository());
    if (!RepositoryLocks.isLocked(entry)) {
      throw new RefusedException(
          ProblemCode.NOT_LOCKED,
          "repository '%s' has no period for Object Lock".formatted(entry.name()),
          "Add it again, with --lock.");
    }
    RepositoryLocks.extend(context, entry);
    return describe(entry, context);
  }

  static BackupRepository remove(NameRepository request, OperationContext context)
      throws IOException {
    Repositories home = RepositoryAccess.of(context);
    Repositories.Entry entry = home.get(request.repository());
    String label = Destinations.ofRepository(entry.name()).toString();
    Copies copies = context.varve().copies();
    for (Copies.Followed followed : copies.followed()) {
      if (followed.to().equals(label)) {
        throw new RefusedException(
            ProblemCode.CONFLICT,
            "cannot remove '%s': upkeep backs up %s to it".formatted(entry.name(), followed.what()),
            "End that first: varve replica forget %s %s"
                .formatted(ShellWord.of(followed.what()), label));
      }
    }
    for (CopyView copy : copies.list()) {
      if (copy.to().equals(label) && !copy.followedElsewhere()) {
        copies.forget(DiskAddress.parseDisk(copy.disk()), label);
      }
    }
    BackupRepository removed = describe(entry, context);
    home.remove(entry);
    return removed;
  }

  private static BackupRepository describe(Repositories.Entry entry, OperationContext context)
      throws IOException {
    RepositorySettings settings = entry.settings();
    Duration lock = settings.lock();
    RepositoryDrive drive = RepositoryDrive.of(RepositoryAccess.of(context), entry);
    Double days = drive == null ? null : SpaceHistory.daysLeft(context, entry);
    return new BackupRepository(
        entry.name(),
        settings.location(),
        entry.id(),
        lock == null ? null : TimeSpan.text(lock),
        RepositoryAccess.of(context).lockedUntil(entry),
        settings.rate(),
        settings.asOf(),
        RepositoryLocks.problem(context, entry),
        settings.autoPrune(),
        drive == null ? null : drive.freeBytes(),
        days == null || days > FORECAST_DAYS
            ? null
            : context.clock().instant().plusSeconds(Math.round(days * 86_400)),
        RepositoryVerifications.of(RepositoryAccess.of(context), entry));
  }
}
