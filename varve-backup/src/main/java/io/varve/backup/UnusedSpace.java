// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Json;
import io.varve.engine.file.RecordFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/// The last measurement of what `restic prune` could free, and whether another one or a prune is
/// due. A measurement reads the tree of every backup, so it follows deletions only at intervals.
/// Thread-safe.
public final class UnusedSpace {
  /// The value for `restic prune --max-unused`, well below [#ADVISED_PERCENT].
  public static final int TOLERATED_PERCENT = 25;

  private static final int ADVISED_PERCENT = 40;
  private static final long ADVISED_BYTES = 64 << 20;
  private static final Duration INTERVAL = Duration.ofDays(7);
  private static final Duration PRUNE_INTERVAL = Duration.ofDays(1);
  private static final String RECORD = "usage";
  private static final String OUTDATED = "usage-outdated";
  private static final String DUE = "usage-due";
  private static final String FULL = "full";
  private static final String PRUNED = "pruned";
  private static final String OBSTACLE = "prune-obstacle";

  private final RecordFolder folder;

  /// @param storedBytes in all packs
  /// @param unusedBytes that no backup needs; 0 if that is unknown
  /// @param shared it has snapshots that are no backups, so the unused space is unknown
  public record Usage(long storedBytes, long unusedBytes, boolean shared, Instant measured) {}

  /// Why upkeep has not run a prune that may be due.
  public record Obstacle(String reason, String cure) {}

  UnusedSpace(Path cache) {
    this.folder = new RecordFolder(cache, "");
  }

  /// The last measurement; null unless a prune is worthwhile.
  public @Nullable Usage worthPruning() throws IOException {
    Usage last = last();
    return last != null
            && last.unusedBytes >= Math.max(ADVISED_BYTES, last.storedBytes / 100 * ADVISED_PERCENT)
        ? last
        : null;
  }

  public @Nullable Usage last() throws IOException {
    return Inventory.read(
        folder,
        RECORD,
        json ->
            new Usage(
                Json.number(json, "stored", Long.MAX_VALUE),
                Json.number(json, "unused", Long.MAX_VALUE),
                json.path("shared").asBoolean(false),
                Json.time(json, "measured")));
  }

  /// The bytes that backups need. While backups expire, that is the last measurement.
  public long neededBytes(long storedBytes) throws IOException {
    Usage last = last();
    if (last == null) {
      return storedBytes;
    }
    long stored = folder.has(OUTDATED) ? Math.min(storedBytes, last.storedBytes) : storedBytes;
    return Math.max(0, stored - last.unusedBytes);
  }

  /// True if a prune is worthwhile, or would free at least 1 % of the repository on a drive that
  /// needs it: after a backup did not fit, or if that is half as much as is free.
  ///
  /// @param drive null for a bucket
  boolean isPruneDue(@Nullable RepositoryDrive drive, Instant now) throws IOException {
    Usage last = last();
    if (last == null || wasJustPruned(now)) {
      return false;
    }
    return worthPruning() != null
        || (last.unusedBytes > last.storedBytes / 100
            && (folder.has(FULL) || (drive != null && last.unusedBytes >= drive.freeBytes() / 2)));
  }

  /// The same, or true if only the repository can tell.
  boolean mayNeedPrune(@Nullable RepositoryDrive drive, Instant now) throws IOException {
    Usage last = last();
    return isPruneDue(drive, now)
        || (!wasJustPruned(now)
            && (folder.has(DUE) || folder.has(FULL) || (last != null && last.shared)));
  }

  /// Until a backup is deleted, another prune would only discard an unfinished upload.
  private boolean wasJustPruned(Instant now) throws IOException {
    Instant pruned = Inventory.read(folder, PRUNED, json -> Json.time(json, "time"));
    return pruned != null && Duration.between(pruned, now).abs().compareTo(PRUNE_INTERVAL) < 0;
  }

  /// Records that a backup did not fit.
  public void recordFull() throws IOException {
    folder.write(FULL, "");
  }

  /// Records that a prune would free too little.
  void recordNeedless() throws IOException {
    folder.delete(FULL);
  }

  void recordPrune(Instant now) throws IOException {
    folder.write(PRUNED, Json.object().put("time", now.toString()).toString());
    folder.delete(FULL);
  }

  public @Nullable Obstacle obstacle() throws IOException {
    return Inventory.read(
        folder, OBSTACLE, json -> new Obstacle(Json.text(json, "reason"), Json.text(json, "cure")));
  }

  void recordObstacle(@Nullable Obstacle obstacle) throws IOException {
    if (obstacle == null) {
      folder.delete(OBSTACLE);
    } else if (!obstacle.equals(obstacle())) {
      folder.write(
          OBSTACLE,
          Json.object().put("reason", obstacle.reason).put("cure", obstacle.cure).toString());
    }
  }

  /// @param substantially more has changed than the retention of one backup deletes
  void invalidate(boolean substantially) throws IOException {
    folder.delete(PRUNED);
    String marker = substantially ? DUE : OUTDATED;
    if (!folder.has(marker)) {
      folder.write(marker, "");
    }
  }

  /// @param pruned the drive of a repository that upkeep prunes; otherwise null
  boolean isDue(long storedBytes, @Nullable RepositoryDrive pruned, Instant now)
      throws IOException {
    if ((pruned == null && storedBytes < ADVISED_BYTES)
        || !(folder.has(DUE) || folder.has(OUTDATED))) {
      return false;
    }
    Usage last = folder.has(DUE) ? null : last();
    // Expired backups free about as much as new ones add.
    return last == null
        || (pruned != null
            && last.unusedBytes + storedBytes - last.storedBytes >= pruned.freeBytes() / 2)
        || storedBytes > last.storedBytes + last.storedBytes / 10
        || Duration.between(last.measured, now).abs().compareTo(INTERVAL) >= 0;
  }

  void record(Usage usage) throws IOException {
    folder.write(
        RECORD,
        Json.object()
            .put("stored", usage.storedBytes)
            .put("unused", usage.unusedBytes)
            .put("shared", usage.shared)
            .put("measured", usage.measured.toString())
            .toString());
    folder.delete(OUTDATED);
    folder.delete(DUE);
  }
}
