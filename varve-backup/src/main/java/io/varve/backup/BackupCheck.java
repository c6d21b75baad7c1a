// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Blob;
import io.varve.backup.restic.BlobIndex;
import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.Tasks;
import io.varve.backup.restic.Tree;
import io.varve.engine.DamagedException;
import io.varve.engine.model.Count;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Checks that backups can be restored. Each blob is read at most once. For one thread.

public final class BackupCheck {
  private static final int BATCH_BYTES = 8 << 20;
  private static final int PARALLEL_BATCHES = 4;

  /// The most that a blob adds to the header of its pack.
  private static final int HEADER_BYTES = 77;

  /// @param backups the number that was checked
  /// @param readBytes of chunks, as they are stored
  /// @param problems one sentence each; empty if all is well
  /// @param damagedPacks those in which a blob was found damaged, and damaged index and snapshot
  ///   files
  /// @param incomplete the backups that cannot be restored
  public record Result(
      int backups,
      long readBytes,
      List<String> problems,
      Set<Id> damagedPacks,
      List<Backup> incomplete) {
    Result withEarlierProblems(List<String> earlier) {
      return withProblems(Stream.concat(earlier.stream(), problems.stream()).toList());
    }

    Result withProblems(List<String> changed) {
      return new Result(backups, readBytes, changed, damagedPacks, incomplete);
    }
  }

  private final ResticRepository repository;
  private final Repository.Environment environment;
  private final boolean readData;
  private final List<String> problems = new ArrayList<>();
  private final Set<Id> lostPacks = new LinkedHashSet<>();
  private final Set<Id> damagedPacks = new LinkedHashSet<>();
  private final BlobIndex index;
  private final BlobReader blobs;
  private final long storedBytes;

  /// Why a blob that was read is unusable.
  private final Map<Id, String> damaged = new HashMap<>();

  private long readBytes;
  private long usedBytes;

  /// List the backups first: a backup's index is written before its snapshot.
  BackupCheck(
      ResticRepository repository,
      Repository.Environment environment,
      boolean readData,
      Set<Id> overwritten) {
    this.repository = repository;
    this.environment = environment;
    this.readData = readData;
    ResticRepository.Listing listing = repository.listObjects();
    this.storedBytes = listing.packBytes();
    this.index =
        repository.readIndexOfExistingPacks(listing, overwritten, lostPacks, problems::add);
    this.blobs = new BlobReader(repository, index, _ -> {});
  }

  Result run(List<Backup> backups) {
    List<Backup> incomplete = new ArrayList<>();
    for (Backup backup : backups) {
      int before = problems.size();
      try {
        check(backup);
      } catch (DamagedException e) {
        problems.add("%s (%s): %s".formatted(backup.label(), backup.shortId(), e.reason()));
      }
      if (problems.size() > before) {
        incomplete.add(backup);
      }
    }
    damaged
        .keySet()
        .forEach(id -> index.find(id, false).forEach(blob -> damagedPacks.add(blob.pack())));
    damagedPacks.addAll(repository.damagedFiles());
    return new Result(backups.size(), readBytes, problems, damagedPacks, incomplete);
  }

  /// @param intact the backups that were checked have no problem
  /// @param shared other snapshots may refer to blobs
  UnusedSpace.Usage usage(boolean intact, boolean shared) {
    return new UnusedSpace.Usage(
        storedBytes,
        intact && !shared ? Math.max(0, storedBytes - usedBytes) : 0,
        shared,
        environment.clock().instant());
  }

  /// Counts a blob as used. Null if it is missing, or was counted before.
  private @Nullable Blob visit(Id id, boolean tree) {
    if (!index.mark(id, tree)) {
      return null;
    }
    Blob blob = index.find(id, tree).getFirst();
    usedBytes += (long) blob.length() + HEADER_BYTES;
    return blob;
  }

  private void check(Backup backup) {
    visit(Id.parse(backup.tree()), true);
    Tree tree = readTree(backup);
    for (Manifest.Disk disk : backup.manifest().disks()) {
      repository.parse(disk.file(), () -> ChunkList.of(disk, tree));
    }
    new TreeMap<>(tree.files())
        .forEach((name, file) -> {
          if (readData) {
            read(file);
          }
          int lost = 0;
          String cause = null;
          for (int i = 0; i < file.blobs(); i++) {
            Id id = file.blob(i);
            visit(id, false);
            String problem = index.contains(id, false) ? damaged.get(id) : missing();
            lost += problem == null ? 0 : 1;
            cause = cause == null ? problem : cause;
          }
          if (cause != null) {
            problems.add(
                "%s (%s): %s has lost %s: %s"
                    .formatted(
                        backup.label(), backup.shortId(), name, Count.of(lost, "chunk"), cause));
          }
        });
    environment.progress().progress("check", readBytes, 0);
  }

  private Tree readTree(Backup backup) {
    Id id = Id.parse(backup.tree());
    try {
      return blobs.readTree(id, backup.manifest().files());
    } catch (DamagedException e) {
      index.find(id, true).forEach(blob -> damagedPacks.add(blob.pack()));
      throw e;
    }
  }

  private String missing() {
    return lostPacks.isEmpty()
        ? "an index file is missing"
        : "pack "
            + lostPacks.iterator().next()
            + " is missing, truncated or overwritten"
            + (lostPacks.size() == 1 ? "" : ", and " + (lostPacks.size() - 1) + " more");
  }

  private void read(Tree.File file) {
    Runnable progress = () -> environment.progress().progress("check", readBytes, 0);
    try (Tasks<Map<Id, String>> tasks =
        new Tasks<>("check", PARALLEL_BATCHES, PARALLEL_BATCHES, damaged::putAll, progress)) {
      List<Id> batch = new ArrayList<>();
      long size = 0;
      for (int i = 0; i < file.blobs(); i++) {
        Blob blob = visit(file.blob(i), false);
        if (blob != null) {
          batch.add(blob.id());
          size += blob.size();
          readBytes += blob.length();
        }
        if (size >= BATCH_BYTES || i == file.blobs() - 1) {
          List<Id> ids = List.copyOf(batch);
          tasks.submit(() -> damageIn(ids));
          batch.clear();
          size = 0;
          progress.run();
        }
      }
      tasks.finish();
    }
  }

  private Map<Id, String> damageIn(List<Id> ids) {
    Map<Id, String> found = new HashMap<>();
    Set<Id> intact = blobs.readAvailable(ids).keySet();
    for (Id id : ids) {
      try {
        if (!intact.contains(id)) {
          blobs.read(id);
        }
      } catch (DamagedException e) {
        found.put(id, e.reason());
      }
    }
    return found;
  }
}
