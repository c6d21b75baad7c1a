// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.backup.Repositories;
import io.varve.backup.RepositoryDrive;
import io.varve.engine.file.FileSystemIds;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.TimeSpan;
import io.varve.engine.view.Mirrors;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.repository.RepositoryAccess;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongSupplier;

/// Predicts the snapshots and first transfers that will fail for lack of space. It adds up what the
/// plans of one dry run would store on each file system. For one thread.
final class SpaceForecast {
  private final OperationContext context;
  private final FileSystemIds fileSystems = new FileSystemIds();
  private final Map<String, Long> planned = new HashMap<>();

  /// Only a dry run plans without storing.
  private final boolean accumulates;

  SpaceForecast(OperationContext context, boolean accumulates) {
    this.context = context;
    this.accumulates = accumulates;
  }

  private Optional<Path> folder(String pool) {
    return context.internals().poolsWithoutSpace().stream()
        .filter(each -> each.name().equals(pool) && each.problem() == null)
        .filter(each -> each.kind() == PoolKind.VIRTUAL)
        .map(PoolView::path)
        .findFirst();
  }

  private String key(Path folder) {
    return fileSystems.of(folder.toString()).orElse(folder.toString());
  }

  private long planned(Path folder) {
    return planned.getOrDefault(key(folder), 0L);
  }

  private void add(Path folder, long bytes) {
    if (accumulates) {
      planned.merge(key(folder), bytes, Long::sum);
    }
  }

  /// Counts data that a plan stores in a pool.
  void store(String pool, long bytes) {
    folder(pool).ifPresent(folder -> add(folder, bytes));
  }

  /// Call it after the step of the first mirrors' snapshot was added.
  ///
  /// @return false if it will fail
  boolean firstMirrors(ProtectionPlan plan, String pool, Mirrors.Space space) {
    Path folder = folder(pool).orElse(null);
    long available = space.available() - (folder == null ? 0 : planned(folder));
    if (space.peak() > available) {
      plan.predictFailure(
          "pool '%s' has too little free space: the mirrors need about %s, and %s are available below its limit and its reserve"
              .formatted(pool, ByteSize.human(space.peak()), human(available)),
          "Free some space on its file system, or choose another --pool.");
      return false;
    }
    store(pool, space.stored());
    return true;
  }

  /// Call it after the step of a snapshot that is due was added.
  ///
  /// @param stopAt the schedule's limit in percent
  void snapshot(ProtectionPlan plan, String pool, int stopAt) {
    Path folder = folder(pool).orElse(null);
    if (folder == null || stopAt >= 100) {
      return;
    }
    File space = folder.toFile();
    long used = space.getTotalSpace() - space.getFreeSpace();
    long capacity = used + space.getUsableSpace();
    long percent = capacity == 0 ? 0 : Math.ceilDiv(100 * (used + planned(folder)), capacity);
    if (percent >= stopAt) {
      plan.predictFailure(
          "pool '%s' would be %d%% full, and schedules take no snapshots from %d%%"
              .formatted(pool, percent, stopAt),
          "Free some space on its file system.");
    }
  }

  /// Call it after the step of a first transfer was added. The space of another host is not known.
  ///
  /// @param bytes the VM's data
  void firstTransfer(ProtectionPlan plan, Destination to, LongSupplier bytes) throws IOException {
    if (to.isRepository()) {
      firstBackup(plan, to, bytes);
    }
    Path folder = to.isLocalPool() ? folder(to.name()).orElse(null) : null;
    if (folder == null) {
      return;
    }
    long needed = bytes.getAsLong();
    long available = context.internals().usableSpace(folder) - planned(folder);
    if (needed > Math.max(0, available)) {
      plan.predictFailure(
          "pool '%s' has too little free space: the replica needs about %s, and %s are available beside its reserve"
              .formatted(to.name(), ByteSize.human(needed), human(available)),
          "Free some space on its file system, or choose another destination.");
    } else {
      add(folder, needed);
    }
  }

  /// A repository compresses and deduplicates, so a shortage is only likely.
  private void firstBackup(ProtectionPlan plan, Destination to, LongSupplier bytes)
      throws IOException {
    Repositories home = RepositoryAccess.of(context);
    Repositories.Entry entry = home.get(to.name());
    RepositoryDrive drive = RepositoryDrive.of(home, entry);
    Duration period = entry.settings().verify();
    if (entry.settings().s3() != null && !period.isZero()) {
      plan.notes.add(
          "to verify its backups, upkeep downloads them from %s every %s: up to %s, and their history"
              .formatted(to, TimeSpan.text(period), ByteSize.human(bytes.getAsLong())));
    }
    if (drive == null || drive.totalBytes() == 0) {
      return;
    }
    Path folder = Path.of(entry.settings().location());
    long needed = bytes.getAsLong();
    String key = "repository " + key(folder);
    long available = drive.freeBytes() - planned(folder) - planned.getOrDefault(key, 0L);
    if (needed > Math.max(0, available)) {
      plan.notes.add(
          "%s may be too small: the backup has about %s before compression, and %s are available"
              .formatted(to, ByteSize.human(needed), human(available)));
    }
    if (accumulates) {
      planned.merge(key, needed, Long::sum);
    }
  }

  private static String human(long bytes) {
    return ByteSize.human(Math.max(0, bytes));
  }
}
