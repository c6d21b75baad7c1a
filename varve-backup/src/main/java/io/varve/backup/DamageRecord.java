// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.engine.file.RecordFolder;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The damage that this home has found in a repository. Thread-safe.
public final class DamageRecord {
  /// A problem whose effect on the backups is unknown.
  private static final String CHECK = "check";

  /// A problem that affects only the backups that the [Inventory] has as damaged.
  private static final String DATA_CHECK = "data-check";

  private static final String FILES = "damaged-packs";
  private static final String REPAIR_DUE = "repair-due";

  /// The transfers of one upkeep all add to the list of files.
  private static final Object UPDATES = new Object();

  private final RecordFolder folder;

  DamageRecord(RecordFolder folder) {
    this.folder = folder;
  }

  /// The first problem that was found, until a check of all backups passes; null if there is none.
  public @Nullable String problem() throws IOException {
    String data = read(DATA_CHECK);
    return data != null ? data : read(CHECK);
  }

  /// True if any backup may be affected.
  boolean isUnassessed() {
    return folder.has(CHECK);
  }

  /// The packs, index and snapshot files that were found damaged. The caller may change the set.
  Set<Id> files() throws IOException {
    return Objects.requireNonNullElse(read(FILES), "")
        .lines()
        .map(Id::ofKey)
        .filter(Objects::nonNull)
        .collect(Collectors.toCollection(HashSet::new));
  }

  void addFiles(Set<Id> found) throws IOException {
    synchronized (UPDATES) {
      Set<Id> files = files();
      if (files.addAll(found)) {
        makeRepairDue();
        write(files);
      }
    }
  }

  void forgetFiles(Set<Id> gone) throws IOException {
    synchronized (UPDATES) {
      Set<Id> files = files();
      if (files.removeAll(gone)) {
        write(files);
      }
    }
  }

  private void write(Set<Id> files) throws IOException {
    folder.write(FILES, files.stream().map(id -> id + "\n").collect(Collectors.joining()));
  }

  void record(String problem, Set<Id> files) throws IOException {
    addFiles(files);
    folder.write(CHECK, problem);
  }

  /// Every check reads the packs that are known to be damaged, so its result replaces earlier ones.
  ///
  /// @param result of a check of all backups
  void recordCheck(BackupCheck.Result result) throws IOException {
    addFiles(result.damagedPacks());
    String kept = result.problems().isEmpty() ? "" : result.isOnlyData() ? DATA_CHECK : CHECK;
    if (!kept.isEmpty()) {
      folder.write(kept, result.problems().getFirst());
    }
    for (String name : List.of(CHECK, DATA_CHECK)) {
      if (!name.equals(kept)) {
        folder.delete(name);
      }
    }
  }

  /// True if something has changed that the last repair and its check have not seen.
  boolean isRepairDue() {
    return folder.has(REPAIR_DUE);
  }

  void makeRepairDue() throws IOException {
    folder.write(REPAIR_DUE, "");
  }

  void recordRepair() throws IOException {
    folder.delete(REPAIR_DUE);
  }

  private @Nullable String read(String name) throws IOException {
    try {
      return new String(Files.readAllBytes(folder.file(name)), StandardCharsets.UTF_8);
    } catch (NoSuchFileException _) {
      return null;
    }
  }
}
