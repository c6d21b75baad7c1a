// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.backup.store.DirectoryStore;
import io.varve.backup.store.ObjectStore;
import io.varve.backup.store.S3Store;
import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Runs `restic prune` between two checks, if it is worthwhile and safe (ADR 70). For one thread,
/// which must hold no lock on the repository.
public record AutoPrune(
    Repositories home, Repositories.Entry entry, Repository.Environment environment) {
  public static final UnusedSpace.Obstacle NO_RESTIC =
      new UnusedSpace.Obstacle("restic is not installed", "Install restic 0.14 or later.");

  private static final UnusedSpace.Obstacle LOCKED =
      new UnusedSpace.Obstacle(
          "another process has a lock on it",
          "The next upkeep tries again. If nothing is using the repository, run: restic unlock");

  /// Each pass repacks what fits into the space that the earlier ones have freed.
  private static final int MOST_PASSES = 8;

  public static boolean isResticInstalled(Map<String, String> variables) {
    return ResticProcess.program(variables) != null;
  }

  /// Why the installed restic cannot open a repository; null if it can, or if there is none.
  public static @Nullable String resticProblem(Map<String, String> variables) throws IOException {
    Path program = ResticProcess.program(variables);
    return program == null ? null : ResticProcess.incompatibility(program);
  }

  /// A prune would delete what a damaged or lost backup could still be recovered from.
  public static boolean isUndamaged(Repositories home, Repositories.Entry entry)
      throws IOException {
    return home.checkProblem(entry) == null && home.inventory(entry).losses().isEmpty();
  }

  /// Contacts the repository only if a prune may be due. It records why one had to wait.
  ///
  /// @return the bytes that were deleted, which [OldVersions] may keep; null if restic did not run
  public @Nullable Long runIfDue() throws IOException {
    if (!entry.settings().autoPrune() || isAbsent() || !isUndamaged(home, entry)) {
      return null;
    }
    if (!space().mayNeedPrune(drive(), now())) {
      space().recordObstacle(null);
      return null;
    }
    Connection connection = Connection.to(entry.settings(), environment);
    try (ObjectStore _ = connection.store()) {
      ResticRepository files = connection.files(entry, null);
      // From now on, the store fails if another drive takes the place of this one.
      files.readConfig();
      return run(connection, files);
    } catch (BusyException e) {
      return blocked(new UnusedSpace.Obstacle(e.reason(), e.cure()));
    } catch (StoreException | DamagedException e) {
      if (!isAbsent()) {
        throw e;
      }
      environment.warnings().accept("the prune continues when the drive is back: " + e.reason());
      return null;
    }
  }

  private @Nullable Long run(Connection connection, ResticRepository files) throws IOException {
    Path program = ResticProcess.program(environment.variables());
    if (program == null) {
      return blocked(NO_RESTIC);
    }
    UnusedSpace.Obstacle obstacle = obstacle(connection, files);
    if (obstacle != null) {
      return blocked(obstacle);
    }
    space().recordObstacle(null);
    // The packs that restic replaces must stay locked for a whole period.
    lockAndCheck("before");
    UnusedSpace.Usage usage = space().last();
    if (usage == null || !isUndamaged(home, entry) || !space().isPruneDue(drive(), now())) {
      space().recordNeedless();
      return null;
    }
    // If it is interrupted, the next upkeep checks and locks the repository.
    space().invalidate(true);
    ObjectRetention.makeDue(home.ledger(entry));
    String error = prune(program, files, usage);
    if (error != null && SharedLock.isLocked(files)) {
      return blocked(LOCKED);
    }
    if (error != null) {
      StoreException failure =
          new StoreException(
              ProblemCode.IO_ERROR,
              "restic prune failed: " + error,
              "Remove the cause. After a change of the password, repeat 'varve repo add' with it.");
      try {
        lockAndCheck("after");
      } catch (VarveException e) {
        failure.addSuppressed(e);
      }
      throw failure;
    }
    lockAndCheck("after");
    space().recordPrune(now());
    return Math.max(0, usage.storedBytes() - files.listObjects().packBytes());
  }

  private @Nullable Long blocked(UnusedSpace.Obstacle obstacle) throws IOException {
    space().recordObstacle(obstacle);
    return null;
  }

  private UnusedSpace.@Nullable Obstacle obstacle(Connection connection, ResticRepository files)
      throws IOException {
    try (Repository repository = Repository.open(home, entry, environment, false)) {
      List<BackupHolds.Hold> holds = repository.activeHolds();
      if (holds.stream().anyMatch(hold -> hold.reader() != null)) {
        return new UnusedSpace.Obstacle(
            "a backup is being read", "The first upkeep after that restore or mount prunes it.");
      }
      BackupList list = repository.list();
      if (list.others() - list.damage().size() > repository.held().size()) {
        return new UnusedSpace.Obstacle(
            "it has snapshots of another program",
            "Prune it with that program, and repeat 'varve repo add' with --no-auto-prune.");
      }
      if (!holds.isEmpty()) {
        return new UnusedSpace.Obstacle(
            "a live restore is reading it",
            "Finish or abort the restore. If its host is lost, remove its hold with restic"
                + " forget; list it with: restic snapshots --tag varve-hold");
      }
    }
    S3Store bucket = connection.bucket();
    Instant locked =
        bucket == null || entry.settings().lock() != null
            ? null
            : bucket.retention(ResticRepository.CONFIG);
    if (locked != null && locked.isAfter(now())) {
      return new UnusedSpace.Obstacle(
          "it is under Object Lock, and this host would not lock what restic writes",
          "Repeat 'varve repo add' with --lock, or with --no-auto-prune.");
    }
    // A writer takes its lock first, so these files are abandoned if no lock exists afterwards.
    List<String> temporary =
        files.store() instanceof DirectoryStore directory ? directory.temporaryFiles() : List.of();
    if (SharedLock.isLocked(files)) {
      // Removes the locks of this host's killed backups.
      connection.lock(files).close();
      if (SharedLock.isLocked(files)) {
        return LOCKED;
      }
    }
    temporary.forEach(files.store()::delete);
    // restic may keep any copy of a blob.
    try (Repository repository = new ReadBack(home, entry, environment).openForRepair()) {
      return repository.repairPacks() == null ? LOCKED : null;
    } catch (DamagedException e) {
      home.recordProblem(entry, e.reason());
      throw e;
    }
  }

  /// Returns restic's error, or null.
  private @Nullable String prune(Path program, ResticRepository files, UnusedSpace.Usage usage)
      throws IOException {
    long used = usage.storedBytes() - usage.unusedBytes();
    long tolerated = used / 100 * UnusedSpace.TOLERATED_PERCENT;
    RepositoryDrive drive = drive();
    if (drive == null) {
      return restic(program, files, "--max-unused", Long.toString(tolerated));
    }
    // Well below the amount at which the next prune is due.
    tolerated = Math.min(tolerated, (drive.freeBytes() + usage.unusedBytes()) / 10);
    long stored = usage.storedBytes();
    // Repacking writes before it deletes, so a full drive first loses the packs that are all
    // unused.
    boolean repack = drive.freeBytes() > stored;
    for (int pass = 0; pass < MOST_PASSES; pass++) {
      // restic's limit counts whole packs, but it writes only their used part, emptiest packs
      // first.
      double space = 0.75 * Objects.requireNonNullElse(drive(), drive).freeBytes();
      long limit = repack ? (long) Math.min(2.0 * stored, space * stored / Math.max(1, used)) : 0;
      String error =
          restic(
              program,
              files,
              "--max-unused",
              Long.toString(tolerated),
              "--max-repack-size",
              Long.toString(limit));
      if (error != null) {
        return error;
      }
      long left = files.listObjects().packBytes();
      if (left - used <= tolerated || (repack && (left >= stored || limit > stored))) {
        break;
      }
      stored = left;
      repack = true;
    }
    return null;
  }

  private @Nullable String restic(Path program, ResticRepository files, String... options)
      throws IOException {
    // This fails on another drive, which restic would open if it has the same password.
    files.list("keys");
    ResticProcess restic = new ResticProcess(home, entry, environment);
    try {
      return restic.run(
          program, files, Stream.concat(Stream.of("prune"), Stream.of(options)).toList());
    } finally {
      // A cancelled thread could make no request.
      boolean interrupted = Thread.interrupted();
      restic.recover(files);
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /// The check also measures the unused space, and records damage for the status.
  private void lockAndCheck(String when) throws IOException {
    try (Repository repository = Repository.open(home, entry, environment, false)) {
      repository.extendLocks();
      List<String> problems = repository.check(null, false).problems();
      if (!problems.isEmpty()) {
        throw new DamagedException(
            ProblemCode.CORRUPT_IMAGE,
            "the check %s the prune failed: %s".formatted(when, problems.getFirst()),
            "List the problems: varve backup check " + entry.name());
      }
    }
  }

  private boolean isAbsent() throws IOException {
    return entry.settings().s3() == null && drive() == null;
  }

  private @Nullable RepositoryDrive drive() throws IOException {
    return RepositoryDrive.of(home, entry);
  }

  private UnusedSpace space() {
    return home.unusedSpace(entry);
  }

  private Instant now() {
    return environment.clock().instant();
  }
}
