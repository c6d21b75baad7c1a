// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.PackVerifier;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/// Upkeep's care for a repository: it verifies the share of the data that is due, repairs what it
/// can, and determines which backups stay damaged (ADR 76). For one thread, which must hold no lock
/// on the repository.
public record ReadBack(
    Repositories home, Repositories.Entry entry, Repository.Environment environment) {
  /// Backups to the repository wait meanwhile, so the next upkeep continues after this time.
  private static final Duration BUDGET = Duration.ofMinutes(10);

  /// The position is recorded after this much data. Each slice scans the index once.
  private static final long SLICE_BYTES = 4L << 30;

  /// @param readBytes as they are stored
  /// @param repairedPacks the damaged packs that it has replaced
  /// @param foundFiles the damaged files that its reading has found
  /// @param problems that remain, as a check reports them
  public record Result(long readBytes, int repairedPacks, int foundFiles, List<String> problems) {}

  /// Contacts a bucket only if something is due.
  ///
  /// @return null if it has done nothing
  public @Nullable Result runIfDue(ZoneId zone) throws IOException {
    DamageRecord damage = home.damage(entry);
    Inventory inventory = home.inventory(entry);
    // A host that only restores changes nothing there.
    if (entry.settings().asOf() != null || !inventory.hasBackups()) {
      return null;
    }
    ReadBackSchedule.State due = home.verification(entry).due(now(), zone);
    if (!home.presence(entry).isPresent()) {
      inventory.recordAbsence();
      return null;
    }
    if (due == null && !damage.isRepairDue()) {
      return null;
    }
    try {
      int known = damage.files().size();
      long read = due == null ? 0 : read(due);
      int found = Math.max(0, damage.files().size() - known);
      if (!damage.isRepairDue()) {
        return new Result(read, 0, found, List.of());
      }
      Result repair = repair();
      return new Result(read, repair.repairedPacks, found, repair.problems);
    } catch (BusyException e) {
      environment.warnings().accept("the next upkeep verifies the backups: " + e.reason());
      return null;
    } catch (StoreException | DamagedException e) {
      if (home.presence(entry).isPresent()) {
        throw e;
      }
      environment.warnings().accept("verification continues when the drive is back: " + e.reason());
      return null;
    }
  }

  private long read(ReadBackSchedule.State due) throws IOException {
    ReadBackSchedule schedule = home.verification(entry);
    Instant began = now();
    long deadline = System.nanoTime() + BUDGET.toNanos();
    long bytes = 0;
    try (Repository repository = Repository.open(home, entry, environment, false);
        SharedLock _ = repository.checks().lockIfWritable()) {
      ResticRepository uncached = repository.checks().uncached();
      ResticRepository.Listing listing = uncached.listObjects();
      // The slices take their entries from the cache, which may have a file that is damaged there.
      List<String> problems = new ArrayList<>();
      uncached.readAll(ResticRepository.INDEX, listing.index(), (_, _) -> {}, problems::add);
      home.damage(entry).addFiles(uncached.damagedFiles());
      ResticRepository files = repository.files();
      ReadBackSchedule.State state = due;
      while (state.until().isBefore(began.minusSeconds(1)) && System.nanoTime() - deadline < 0) {
        long end = sliceEnd(listing, state.position(), schedule.target(state, began));
        bytes += verify(files, listing, state.position(), end, bytes);
        if (end == ReadBackSchedule.END
            || !problems.isEmpty()
            || home.checkProblem(entry) != null) {
          // Only a check reads the keys and the snapshot files, and notices that a problem is gone.
          home.damage(entry).makeRepairDue();
        }
        state = schedule.advance(state, end, began);
      }
    }
    return bytes;
  }

  private static long sliceEnd(ResticRepository.Listing listing, long start, long target) {
    long bytes = 0;
    for (Map.Entry<Id, Long> pack : new TreeMap<>(listing.packs()).entrySet()) {
      long position = ReadBackSchedule.positionOf(pack.getKey());
      bytes += position >= start ? pack.getValue() : 0;
      if (bytes >= SLICE_BYTES) {
        return Math.min(target, position + 1);
      }
    }
    return target;
  }

  /// Records the damage in the packs from `start` up to `end`, and returns the bytes that it read.
  private long verify(
      ResticRepository files, ResticRepository.Listing listing, long start, long end, long before)
      throws IOException {
    Set<Id> missing = new HashSet<>();
    List<String> problems = new ArrayList<>();
    try (PackVerifier verifier =
        new PackVerifier(
            files,
            listing.packs(),
            (_, _) -> {},
            bytes -> environment.progress().progress("check", before + bytes, 0))) {
      files.scanIndex(
          listing.index(),
          blob -> {
            long position = ReadBackSchedule.positionOf(blob.pack());
            if (position >= start && position < end) {
              if (listing.has(blob)) {
                verifier.add(blob);
              } else {
                missing.add(blob.pack());
              }
            }
          },
          problems::add);
      home.damage(entry).addFiles(verifier.finish());
      home.damage(entry).addFiles(files.damagedFiles());
      if (!missing.isEmpty() || !problems.isEmpty()) {
        home.damage(entry).makeRepairDue();
      }
      return verifier.readBytes();
    }
  }

  /// Updates the record of damage after a backup was deleted.
  public void repairIfDue() throws IOException {
    if (home.damage(entry).isRepairDue()) {
      repair();
    }
  }

  /// Repairs the damaged files and packs as far as possible, and checks all backups.
  Result repair() throws IOException {
    try (Repository repository = openForRepair()) {
      repository.files().repairFromCache(home.damage(entry).files());
      int repaired = 0;
      boolean finished = true;
      try {
        Integer packs = repository.repairPacks();
        finished = packs != null;
        repaired = packs == null ? 0 : packs;
      } catch (DamagedException e) {
        // The check reports the index file.
        environment.warnings().accept(e.reason());
      } catch (StoreException e) {
        if (e.code() != ProblemCode.NO_SPACE && e.code() != ProblemCode.ACCESS_DENIED) {
          throw e;
        }
        environment.warnings().accept("damaged packs stay; do not prune: " + e.reason());
      }
      if (repaired > 0) {
        repository.extendLocks();
      }
      Set<Id> known = home.damage(entry).files();
      BackupCheck.Result result = repository.checkBackups(null, false, false);
      if (deleteUselessIndexFiles(repository, result)) {
        return repair();
      }
      if (finished && known.containsAll(result.damagedPacks())) {
        known.removeAll(result.damagedPacks());
        known.removeAll(repository.files().list("data").keySet());
        home.damage(entry).forgetFiles(known);
        home.damage(entry).recordRepair();
      }
      return new Result(0, repaired, 0, result.problems());
    }
  }

  /// restic cannot open a repository with a damaged index file. If all backups are complete without
  /// it, and nothing else is stored there, it has only entries that nobody needs.
  private boolean deleteUselessIndexFiles(Repository repository, BackupCheck.Result check) {
    if (check.damagedPacks().isEmpty()
        || !check.incomplete().isEmpty()
        || repository.list().others() > 0) {
      return false;
    }
    ResticRepository files = repository.files();
    Set<Id> useless = new HashSet<>(check.damagedPacks());
    useless.retainAll(files.list(ResticRepository.INDEX).keySet());
    useless.forEach(file -> files.delete(ResticRepository.INDEX, file));
    // A key that cannot delete must not cause a loop.
    return !useless.isEmpty()
        && Collections.disjoint(useless, files.list(ResticRepository.INDEX).keySet());
  }

  /// A repair may use the space that is reserved for a prune, which waits for it.
  Repository openForRepair() throws IOException {
    return Repository.open(
        home, entry.with(entry.settings().withPrunePassword(null)), environment, false);
  }

  private Instant now() {
    return environment.clock().instant();
  }
}
