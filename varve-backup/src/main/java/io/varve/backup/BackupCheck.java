// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Blob;
import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.IdSet;
import io.varve.backup.restic.PackVerifier;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.Tree;
import io.varve.engine.DamagedException;
import io.varve.engine.text.Count;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Checks that backups can be restored. It keeps only the ids of their chunks, and reads each copy
/// of a chunk at most once. For one thread and one run.
public final class BackupCheck {
  /// The most that a blob adds to the header of its pack.
  private static final int HEADER_BYTES = 77;

  /// @param backups the number that was checked
  /// @param readBytes of blobs, as they are stored
  /// @param problems one sentence each; empty if all is well
  /// @param damagedPacks those that were found damaged, and damaged index and snapshot files
  /// @param incomplete the backups that cannot be restored
  /// @param lost those of them whose data is missing, rather than damaged
  /// @param duplicated a blob that a backup needs has a damaged copy beside an intact one
  /// @param isOnlyData nothing is wrong except with the data of the incomplete backups
  public record Result(
      int backups,
      long readBytes,
      List<String> problems,
      Set<Id> damagedPacks,
      List<Backup> incomplete,
      Set<Backup> lost,
      boolean duplicated,
      boolean isOnlyData) {
    Result withEarlierProblems(List<String> earlier) {
      return withProblems(Stream.concat(earlier.stream(), problems.stream()).toList());
    }

    /// Without the problems of these backups.
    Result without(Predicate<Backup> omitted) {
      List<String> rest = new ArrayList<>(problems);
      incomplete.stream()
          .filter(omitted)
          .forEach(backup -> rest.removeIf(problem -> problem.startsWith(prefix(backup))));
      return new Result(
          backups, readBytes, rest, damagedPacks, incomplete, lost, duplicated, isOnlyData);
    }

    Result withProblems(List<String> changed) {
      return new Result(
          backups,
          readBytes,
          changed,
          damagedPacks,
          incomplete,
          lost,
          duplicated,
          isOnlyData && changed.equals(problems));
    }
  }

  private final ResticRepository repository;
  private final Repository.Environment environment;
  private final ResticRepository.Listing listing;
  private final BlobReader trees;
  private final List<String> problems = new ArrayList<>();
  private final Set<Id> lostPacks = new LinkedHashSet<>();
  private final Set<Id> damagedPacks = new LinkedHashSet<>();
  private final Set<Backup> lost = new HashSet<>();
  private final Set<Id> damagedTrees = new HashSet<>();

  /// The trees that have a damaged copy.
  private final Set<Id> damagedCopies = new HashSet<>();

  private final IdSet chunks = new IdSet();

  /// By their numbers in [#chunks]: those with a copy, and with one that is not found damaged.
  private final BitSet stored = new BitSet();

  private final BitSet usable = new BitSet();

  /// The pack of a damaged copy, by the number of its chunk.
  private final Map<Integer, Id> damaged = new HashMap<>();

  private long readBytes;
  private long usedBytes;

  /// List the backups first: a backup's index is written before its snapshot.
  ///
  /// @param cached the same repository with the home's cache, which only locates the trees
  BackupCheck(
      ResticRepository repository, ResticRepository cached, Repository.Environment environment) {
    this.repository = repository;
    this.environment = environment;
    this.listing = repository.listObjects();
    // The scan of the repository's own index reports its damage.
    this.trees = new BlobReader(cached, _ -> {}, (_, packs) -> damagedTrees.addAll(packs));
  }

  /// @param read selects the packs whose blobs are read
  /// @param unneededToo also read the chunks that these backups do not need. A later one may use
  ///   them
  /// @param overwritten packs that count as missing
  Result run(List<Backup> backups, Predicate<Id> read, boolean unneededToo, Set<Id> overwritten) {
    Map<Backup, String> unreadable = new HashMap<>();
    Set<Id> unindexed = new HashSet<>();
    for (Backup backup : backups) {
      unindexed.add(Id.parse(backup.tree()));
      try {
        readTree(backup).files().values().forEach(file -> file.forEachDistinct(chunks::add));
      } catch (DamagedException e) {
        unreadable.put(backup, e.reason());
        if (damagedTrees.isEmpty()) {
          lost.add(backup);
        }
      }
      damagedPacks.addAll(damagedTrees);
      damagedTrees.clear();
      environment.progress().progress("check", 0, 0);
    }
    scan(unindexed, read, unneededToo, overwritten);
    boolean isOnlyData = problems.isEmpty();
    List<Backup> incomplete = new ArrayList<>();
    for (Backup backup : backups) {
      int before = problems.size();
      if (unreadable.containsKey(backup)) {
        report(backup, unreadable.get(backup));
      } else if (unindexed.contains(Id.parse(backup.tree()))) {
        lost.add(backup);
        report(backup, "its tree is lost: " + missing());
      } else if (usable.cardinality() < chunks.size()) {
        findLostChunks(backup);
      }
      if (problems.size() > before) {
        incomplete.add(backup);
      }
    }
    damagedPacks.addAll(repository.damagedFiles());
    boolean duplicated =
        damaged.keySet().stream().anyMatch(usable::get)
            || backups.stream()
                .anyMatch(each ->
                    !unreadable.containsKey(each) && damagedCopies.contains(Id.parse(each.tree())));
    return new Result(
        backups.size(),
        readBytes,
        problems,
        damagedPacks,
        incomplete,
        lost,
        duplicated,
        isOnlyData);
  }

  private Tree readTree(Backup backup) {
    Tree tree = trees.readTree(Id.parse(backup.tree()), backup.manifest().files());
    for (Manifest.Disk disk : backup.manifest().disks()) {
      repository.parse(disk.file(), () -> ChunkList.of(disk, tree));
    }
    return tree;
  }

  /// @param unindexed loses the trees that the index has
  private void scan(
      Set<Id> unindexed, Predicate<Id> read, boolean unneededToo, Set<Id> overwritten) {
    try (PackVerifier verifier =
        new PackVerifier(
            repository,
            listing.packs(),
            this::verified,
            bytes -> environment.progress().progress("check", bytes, 0))) {
      repository.scanIndex(
          listing.index(),
          blob -> {
            if (!listing.has(blob) || (!blob.tree() && overwritten.contains(blob.pack()))) {
              lostPacks.add(blob.pack());
              return;
            }
            boolean reads = read.test(blob.pack());
            if ((visit(blob, unindexed, reads) || unneededToo) && reads) {
              verifier.add(blob);
            }
          },
          problems::add);
      damagedPacks.addAll(verifier.finish());
      readBytes = verifier.readBytes();
    }
    repository.requireLost(lostPacks, listing);
  }

  /// Returns true if the backups need it.
  private boolean visit(Blob blob, Set<Id> unindexed, boolean isRead) {
    if (blob.tree()) {
      boolean needed = unindexed.remove(blob.id());
      usedBytes += needed ? (long) blob.length() + HEADER_BYTES : 0;
      return needed;
    }
    int number = chunks.numberOf(blob.id());
    if (number >= 0) {
      usedBytes += stored.get(number) ? 0 : (long) blob.length() + HEADER_BYTES;
      stored.set(number);
      usable.set(number, usable.get(number) || !isRead);
    }
    return number >= 0;
  }

  private void verified(Blob blob, boolean intact) {
    int number = blob.tree() ? -1 : chunks.numberOf(blob.id());
    if (number >= 0 && intact) {
      usable.set(number);
    } else if (number >= 0) {
      damaged.put(number, blob.pack());
    } else if (blob.tree() && !intact) {
      damagedCopies.add(blob.id());
    }
  }

  private void findLostChunks(Backup backup) {
    try {
      new TreeMap<>(readTree(backup).files()).forEach((name, file) -> inspect(backup, name, file));
    } catch (DamagedException e) {
      report(backup, e.reason());
    }
    environment.progress().progress("check", readBytes, 0);
  }

  private void inspect(Backup backup, String name, Tree.File file) {
    int count = 0;
    String cause = null;
    for (int run = 0; run < file.runs(); run++) {
      int number = chunks.numberOf(file.idOfRun(run));
      if (!usable.get(number)) {
        Id pack = damaged.get(number);
        if (pack == null) {
          lost.add(backup);
        }
        count += file.lengthOfRun(run);
        if (cause == null) {
          cause =
              pack == null
                  ? missing()
                  : repository.damaged("pack " + pack + " is damaged").reason();
        }
      }
    }
    if (cause != null) {
      report(backup, "%s has lost %s: %s".formatted(name, Count.of(count, "chunk"), cause));
    }
  }

  private void report(Backup backup, @Nullable String problem) {
    problems.add(prefix(backup) + problem);
  }

  private static String prefix(Backup backup) {
    return "%s (%s): ".formatted(backup.label(), backup.shortId());
  }

  private String missing() {
    return lostPacks.isEmpty()
        ? "an index file is missing"
        : "pack "
            + lostPacks.iterator().next()
            + " is missing, truncated or overwritten"
            + (lostPacks.size() == 1 ? "" : ", and " + (lostPacks.size() - 1) + " more");
  }

  /// True if a repair or a prune has replaced index files since the listing.
  boolean isOutdated() {
    return !repository.list(ResticRepository.INDEX).keySet().containsAll(listing.index().keySet());
  }

  /// @param intact the backups that were checked have no problem
  /// @param shared other snapshots may refer to blobs
  UnusedSpace.Usage usage(boolean intact, boolean shared) {
    long storedBytes = listing.packBytes();
    return new UnusedSpace.Usage(
        storedBytes,
        intact && !shared ? Math.max(0, storedBytes - usedBytes) : 0,
        shared,
        environment.clock().instant());
  }
}
