// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import java.io.IOException;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Runs a [BackupCheck], and records the unused space that a check of all backups finds. For one
/// thread.
///
/// @param retention null without Object Lock
record CheckRunner(
    Repositories home,
    Repositories.Entry entry,
    Connection connection,
    @Nullable ObjectRetention retention) {
  /// Checks without the cache, and under restic's lock if the store accepts one.
  ///
  /// @param selected null for all backups
  BackupCheck.Result check(@Nullable Predicate<Backup> selected, boolean readData) {
    try (SharedLock _ = lockIfWritable()) {
      return checkWithoutLock(selected, readData);
    }
  }

  private @Nullable SharedLock lockIfWritable() {
    try {
      return entry.settings().asOf() == null
          ? connection.lock(connection.files(entry, null))
          : null;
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
        connection.files(entry, null),
        selected,
        readData,
        retention == null ? Set.of() : retention.overwrittenPacks());
  }

  /// Measures the unused space if that is due. It is only advice, so a failure is a warning.
  ///
  /// @param storedBytes the size of all packs
  void measureIfDue(ResticRepository cached, long storedBytes) throws IOException {
    try {
      RepositoryDrive pruned =
          entry.settings().autoPrune() ? RepositoryDrive.of(home, entry) : null;
      if (home.unusedSpace(entry)
          .isDue(storedBytes, pruned, connection.environment().clock().instant())) {
        run(cached, null, false, Set.of());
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
    BackupList list = BackupList.read(files, new BlobReader(files, null, this::warn));
    BackupCheck check = new BackupCheck(files, connection.environment(), readData, overwritten);
    BackupCheck.Result result =
        check
            .run(
                selected == null
                    ? list.backups()
                    : list.backups().stream().filter(selected).toList())
            .withEarlierProblems(list.damage());
    if (selected == null && entry.settings().asOf() == null) {
      try {
        home.unusedSpace(entry).record(check.usage(result.problems().isEmpty(), list.others() > 0));
      } catch (IOException e) {
        warn("the unused space was not recorded: " + e);
      }
    }
    return result;
  }

  private void warn(String text) {
    connection.environment().warnings().accept(text);
  }
}
