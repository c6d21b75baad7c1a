// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Runs a [BackupCheck], and records which backups are damaged, and the unused space that a check
/// of all backups finds. For one thread.
///
/// @param retention null without Object Lock
record CheckRunner(
    Repositories home,
    Repositories.Entry entry,
    Connection connection,
    @Nullable ObjectRetention retention) {
  /// A check is repeated if the index was replaced meanwhile.
  private static final int ATTEMPTS = 3;

  ResticRepository uncached() {
    return connection.files(entry, null);
  }

  private ResticRepository cached() {
    return connection.files(entry, entry.settings().asOf() == null ? home.cache(entry) : null);
  }

  /// Checks without the cache, and under restic's lock if the store accepts one.
  ///
  /// @param selected null for all backups
  BackupCheck.Result check(@Nullable Predicate<Backup> selected, boolean readData) {
    try (SharedLock _ = lockIfWritable()) {
      return checkWithoutLock(selected, readData);
    }
  }

  @Nullable SharedLock lockIfWritable() {
    try {
      return entry.settings().asOf() == null ? connection.lock(uncached()) : null;
    } catch (StoreException e) {
      if (e.code() != ProblemCode.ACCESS_DENIED && e.code() != ProblemCode.NO_SPACE) {
        throw e;
      }
      warn("checking without a lock, so a concurrent prune would look like damage: " + e.reason());
      return null;
    }
  }

  BackupCheck.Result checkWithoutLock(@Nullable Predicate<Backup> selected, boolean readData) {
    return run(
        uncached(),
        selected,
        readData,
        retention == null ? Set.of() : retention.overwrittenPacks());
  }

  /// Measures the unused space if that is due. It is only advice, so a failure is a warning.
  ///
  /// @param storedBytes the size of all packs
  /// @param before frees memory for it
  void measureIfDue(long storedBytes, Runnable before) throws IOException {
    try {
      RepositoryDrive pruned =
          entry.settings().autoPrune() ? RepositoryDrive.of(home, entry) : null;
      if (home.unusedSpace(entry)
          .isDue(storedBytes, pruned, connection.environment().clock().instant())) {
        before.run();
        run(cached(), null, false, Set.of());
      }
    } catch (StoreException e) {
      warn("the unused space was not measured: " + e.reason());
    }
  }

  private BackupCheck.Result run(
      ResticRepository files,
      @Nullable Predicate<Backup> selected,
      boolean readData,
      Set<Id> overwritten) {
    Set<Id> suspects = suspects();
    for (int attempt = 1; ; attempt++) {
      BackupList list = BackupList.read(files, new BlobReader(files, null, this::warn));
      List<Backup> backups =
          selected == null ? list.backups() : list.backups().stream().filter(selected).toList();
      BackupCheck check = new BackupCheck(files, cached(), connection.environment());
      BackupCheck.Result result =
          check
              .run(
                  backups,
                  pack -> readData || suspects.contains(pack),
                  selected == null,
                  overwritten)
              .withEarlierProblems(list.damage());
      if (result.problems().isEmpty() || attempt == ATTEMPTS || !check.isOutdated()) {
        if (entry.settings().asOf() == null) {
          UnusedSpace.Usage usage = check.usage(result.problems().isEmpty(), list.others() > 0);
          record(backups, result, selected == null ? usage : null);
        }
        return result;
      }
    }
  }

  private Set<Id> suspects() {
    try {
      return home.damage(entry).files();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// @param usage null unless all backups were checked
  private void record(
      List<Backup> checked, BackupCheck.Result result, UnusedSpace.@Nullable Usage usage) {
    try {
      // Otherwise the next check would not read these packs, and pass.
      home.damage(entry).addFiles(result.damagedPacks());
      home.inventory(entry).recordDamaged(checked, result.incomplete(), usage != null);
      if (usage != null) {
        home.unusedSpace(entry).record(usage);
      }
    } catch (IOException e) {
      warn("the result of the check was not recorded: " + e);
    }
  }

  private void warn(String text) {
    connection.environment().warnings().accept(text);
  }
}
