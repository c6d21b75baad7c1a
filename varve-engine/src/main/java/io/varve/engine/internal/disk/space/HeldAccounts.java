// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.readers.HeldSpace;
import io.varve.engine.model.HeldOpen;
import io.varve.ffi.FileStat;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.LongPredicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Attributes [HeldSpace] to a pool or to its jobs. Each call scans `/proc` at most once.
public record HeldAccounts(Context context, PoolDirectory poolDir) {
  private static final HeldOpen UNKNOWN = new HeldOpen(0, false, List.of(), Map.of());

  /// @param byDisk the processes that have each written disk open; none if the writer is hidden
  private record Writers(Map<String, Set<Long>> byDisk) {
    boolean allVisible() {
      return byDisk.values().stream().noneMatch(Set::isEmpty);
    }
  }

  /// Like [#ofJobs], for jobs of any pools.
  public static Map<UUID, HeldOpen> of(Context context, List<JobRow> jobs) {
    Map<UUID, HeldOpen> held = new HashMap<>();
    Set<UUID> ids = Set.copyOf(MergedFiles.lastJobs(jobs).values());
    jobs.stream()
        .filter(job -> ids.contains(job.id()))
        .map(JobRow::pool)
        .distinct()
        .flatMap(pool -> context.read(tx -> tx.pool(pool)).stream())
        .forEach(
            pool -> held.putAll(new HeldAccounts(context, new PoolDirectory(pool)).ofJobs(ids)));
    return held;
  }

  public HeldOpen ofPool() {
    if (!poolDir.virtual()) {
      return HeldOpen.NONE;
    }
    HeldSpace scan = scan();
    return scan == null
        ? UNKNOWN
        : account(
            scan, writers(scan, context.read(tx -> tx.disksOfPool(poolDir.row().id()))), _ -> true);
  }

  /// Omits the jobs that merged nothing under readers, and does not scan if that is all of them.
  public Map<UUID, HeldOpen> ofJobs(Collection<UUID> ids) {
    List<JobRow> all =
        context.read(tx -> tx.jobs()).stream()
            .filter(job -> job.pool().equals(poolDir.row().id()))
            .toList();
    Map<Long, UUID> lastJobs = MergedFiles.lastJobs(all);
    List<JobRow> jobs =
        all.stream()
            .filter(job -> ids.contains(job.id()) && lastJobs.containsValue(job.id()))
            .toList();
    if (jobs.isEmpty()) {
      return Map.of();
    }
    HeldSpace scan = scan();
    if (scan == null) {
      return jobs.stream().collect(Collectors.toMap(JobRow::id, _ -> UNKNOWN));
    }
    Map<UUID, Writers> families = new HashMap<>();
    Map<UUID, HeldOpen> accounts = new HashMap<>();
    for (JobRow job : jobs) {
      Writers writers =
          families.computeIfAbsent(
              job.family(), id -> writers(scan, context.read(tx -> tx.disksOfFamily(id))));
      accounts.put(job.id(), account(scan, writers, inode -> job.id().equals(lastJobs.get(inode))));
    }
    return accounts;
  }

  /// Null if the pool or `/proc` is unavailable. A statistic must not fail an operation that has
  /// succeeded.
  private @Nullable HeldSpace scan() {
    try {
      context.rows().requireResponding(poolDir);
      poolDir.requirePresent();
      return HeldSpace.scanHost(poolDir);
    } catch (IOException | VarveException _) {
      return null;
    }
  }

  /// A write lock that no visible process explains belongs to a hidden one.
  private Writers writers(HeldSpace scan, List<DiskRow> disks) {
    Map<String, LayerRow> active =
        context.read(tx -> {
          Map<String, LayerRow> layers = new HashMap<>();
          disks.forEach(
              disk -> tx.layer(disk.activeLayer()).ifPresent(row -> layers.put(disk.name(), row)));
          return layers;
        });
    Map<String, Set<Long>> byDisk = new HashMap<>();
    active.forEach((disk, layer) -> {
      Path file = poolDir.file(layer);
      try {
        if (ImageUse.of(file).written()) {
          byDisk.put(disk, scan.processes(FileStat.of(file).inode()));
        }
      } catch (IOException _) {
        // A file that this user cannot open may have a writer.
        if (!Files.notExists(file)) {
          byDisk.put(disk, Set.of());
        }
      }
    });
    return new Writers(byDisk);
  }

  private static HeldOpen account(HeldSpace scan, Writers writers, LongPredicate counted) {
    long bytes = 0;
    Set<Long> processes = new TreeSet<>();
    Map<String, Integer> filesByDisk = new TreeMap<>();
    for (Map.Entry<Long, Long> file : scan.bytesByInode().entrySet()) {
      if (counted.test(file.getKey())) {
        Set<Long> holders = scan.processes(file.getKey());
        bytes += file.getValue();
        processes.addAll(holders);
        writers.byDisk.forEach((disk, pids) -> {
          if (!Collections.disjoint(pids, holders)) {
            filesByDisk.merge(disk, 1, Integer::sum);
          }
        });
      }
    }
    return new HeldOpen(bytes, writers.allVisible(), List.copyOf(processes), filesByDisk);
  }
}
