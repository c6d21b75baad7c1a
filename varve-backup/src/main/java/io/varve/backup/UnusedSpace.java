// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Json;
import io.varve.engine.file.RecordFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/// The last measurement of what `restic prune` could free, and whether another one is due. A
/// measurement reads the tree of every backup, so it follows deletions only at intervals.
/// Thread-safe.
public final class UnusedSpace {
  /// The value for `restic prune --max-unused`, well below [#ADVISED_PERCENT].
  public static final int TOLERATED_PERCENT = 25;

  private static final int ADVISED_PERCENT = 40;
  private static final long ADVISED_BYTES = 64 << 20;
  private static final Duration INTERVAL = Duration.ofDays(7);
  private static final String RECORD = "usage";
  private static final String OUTDATED = "usage-outdated";
  private static final String DUE = "usage-due";

  private final RecordFolder folder;

  /// @param storedBytes in all packs
  /// @param unusedBytes that no backup needs; 0 if that is unknown
  public record Usage(long storedBytes, long unusedBytes, Instant measured) {}

  UnusedSpace(Path cache) {
    this.folder = new RecordFolder(cache, "");
  }

  /// The last measurement; null unless a prune is worthwhile.
  public @Nullable Usage worthPruning() throws IOException {
    Usage last = read();
    return last != null
            && last.unusedBytes >= Math.max(ADVISED_BYTES, last.storedBytes / 100 * ADVISED_PERCENT)
        ? last
        : null;
  }

  private @Nullable Usage read() throws IOException {
    return Inventory.read(
        folder,
        RECORD,
        json ->
            new Usage(
                Json.number(json, "stored", Long.MAX_VALUE),
                Json.number(json, "unused", Long.MAX_VALUE),
                Json.time(json, "measured")));
  }

  /// @param substantially more has changed than the retention of one backup deletes
  void invalidate(boolean substantially) throws IOException {
    String marker = substantially ? DUE : OUTDATED;
    if (!folder.has(marker)) {
      folder.write(marker, "");
    }
  }

  boolean isDue(long storedBytes, Instant now) throws IOException {
    if (storedBytes < ADVISED_BYTES || !(folder.has(DUE) || folder.has(OUTDATED))) {
      return false;
    }
    Usage last = folder.has(DUE) ? null : read();
    return last == null
        || storedBytes > last.storedBytes + last.storedBytes / 10
        || Duration.between(last.measured, now).abs().compareTo(INTERVAL) >= 0;
  }

  void record(Usage usage) throws IOException {
    folder.write(
        RECORD,
        Json.object()
            .put("stored", usage.storedBytes)
            .put("unused", usage.unusedBytes)
            .put("measured", usage.measured.toString())
            .toString());
    folder.delete(OUTDATED);
    folder.delete(DUE);
  }
}
