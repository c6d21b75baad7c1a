// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.backup.restic.WriterIndex;
import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.model.Keep;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.text.Count;
import java.io.IOException;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// The consecutive backups to one open [Repository]. They share a listing, restic's lock and the
/// index. For one thread.
final class BackupRun implements AutoCloseable {
  private final Repository repository;
  private final Repositories home;
  private final Repositories.Entry entry;
  private final Repository.Environment environment;
  private final ResticRepository files;
  private final Inventory inventory;
  private final LossDetector losses;
  private final CheckRunner checks;
  private final ExpiryRunner expiry;
  private @Nullable WriteSession session;

  /// Consecutive backups compare the repository with the inventory only once.
  private boolean backupsCompared;

  private boolean objectsCompared;
  private boolean listingConsidered;

  /// The last upload has stored chunks of a damaged pack again.
  private boolean duplicated;

  /// The size of all packs; 0 until they are listed.
  private long storedBytes;

  /// The last listing for [#write]. It is current until a backup is written.
  private BackupList listing = new BackupList(List.of(), List.of(), 0);

  private boolean listingCurrent;

  BackupRun(Repository repository, ExpiryRunner expiry) {
    this.repository = repository;
    this.expiry = expiry;
    this.inventory = expiry.inventory();
    this.checks = expiry.checks();
    this.losses = expiry.losses();
    this.home = losses.home();
    this.entry = losses.entry();
    this.environment = losses.environment();
    this.files = losses.files();
  }

  /// The backups of the last listing.
  List<Backup> known() {
    return listing.backups();
  }

  boolean hasComparedBackups() {
    return backupsCompared;
  }

  /// See [Repository#write].
  Repository.Written write(
      BackupTarget.Source source, Repository.Retention rule, boolean repair, ZoneId zone)
      throws IOException {
    boolean fresh = !listingCurrent;
    list();
    UUID id = Succession.identity(source, listing);
    List<Backup> history = new ArrayList<>(listing.of(id));
    Backup previous = history.isEmpty() ? null : history.getLast();
    Succession succession = Succession.of(source, previous, entry.name());
    long generation = succession.generation();
    Inventory.Rule current = inventory.rule(id, previous);
    Keep keep = rule.choose(current);
    BackupWriter writer = new BackupWriter(files, environment, source, history);
    long sequence = previous == null ? 0 : previous.manifest().sequence();
    Manifest manifest = writer.manifest(id, previous, generation, keep);
    boolean same =
        previous != null
            && previous.manifest().equals(manifest)
            && current != null
            && Objects.equals(keep, current.keep());
    boolean isStored = previous != null && previous.manifest().content().equals(manifest.content());
    Backup backup;
    long uploaded;
    List<Backup> expired = new ArrayList<>();
    if (previous != null && same && !repair && isIntact(previous) && !canRepair(source, history)) {
      return new Repository.Written(
          previous,
          new BackupTarget.Stored(false, Map.of(), List.of(), generation, restorable(history)),
          expired);
    }
    listingCurrent = false;
    if (!fresh) {
      // Only a new listing decides about succession and retention.
      return write(source, rule, repair, zone);
    }
    WriteSession open = session();
    SharedLock lock = open.lock();
    try {
      compareObjects(open::listObjects);
      if (listing.others() > 0) {
        repository.activeHolds();
      }
      repository.lockUploads();
      manifest =
          manifest.withSequence(same ? sequence : current == null ? 1 : current.sequence() + 1);
      WriterIndex index = index(open, previous);
      Id tree;
      try {
        tree = writer.upload(manifest, lock, index);
        repairEarlier(source, history, lock, index);
      } finally {
        recordReplacements(index);
      }
      Map<Id, Long> uploads = files.drainUploads();
      inventory.addObjects(uploads, null);
      uploaded = uploads.values().stream().mapToLong(Long::longValue).sum();
      lock.confirm();
      if (previous != null && previous.tree().equals(tree.toString())) {
        backup = previous;
        inventory.repaired(backup);
      } else {
        requireNotOvertaken(manifest, history);
        // True if only a name, the retention or the host's settings have changed.
        boolean replaces =
            previous != null && snapshots(previous.manifest()).equals(snapshots(manifest));
        backup =
            BackupList.publish(
                files,
                manifest,
                tree,
                writer.contents(),
                replaces ? history.getLast().hold() : null,
                environment);
        inventory.add(backup, source.disks().stream().map(BackupTarget.Disk::address).toList());
        if (replaces) {
          losses.delete(history.removeLast());
        }
        history.add(backup);
      }
      if (!open.areLocksExtended()) {
        repository.extendLocks();
        open.locksWereExtended();
      }
      repository.requireNotArchived();
      // The user may have changed the retention during the upload.
      if (keep != null && keep.equals(rule.choose(current))) {
        expired.addAll(expiry.afterBackup(history, keep, rule, zone));
      }
      // A measurement counts the packs of an unfinished first backup as unused.
      UnusedSpace space = home.unusedSpace(entry);
      if (expired.size() > 2 || (previous == null && space.worthPruning() != null)) {
        space.invalidate(true);
      }
      storedBytes += uploaded;
      checks.measureIfDue(storedBytes, open::releaseIndex);
    } catch (IOException | RuntimeException e) {
      close();
      throw e;
    }
    List<String> notes = new ArrayList<>(succession.notes());
    if (duplicated) {
      repairPacks(notes);
    }
    if (previous == null
        && listing.backups().stream()
            .anyMatch(each -> each.manifest().name().equals(source.name()))) {
      notes.add(
          "the repository also has backups of another VM or disk named '%s'; restore by ID"
              .formatted(source.name()));
    }
    history.removeAll(expired);
    expired.forEach(each -> notes.add(ExpiryRunner.describe(each, history)));
    return new Repository.Written(
        backup,
        new BackupTarget.Stored(
            !backup.equals(previous) && (same || !isStored),
            writer.bytes(uploaded),
            notes,
            generation,
            restorable(history)),
        expired);
  }

  private void list() throws IOException {
    if (!listingCurrent) {
      if (backupsCompared) {
        listing = repository.list();
      } else {
        compareAndRepair();
      }
      listing.damage().forEach(environment.warnings());
      listingCurrent = true;
    }
  }

  private WriteSession session() throws IOException {
    if (session == null) {
      session = new WriteSession(files, checks.connection().lock(files), environment);
    }
    return session;
  }

  private WriterIndex index(WriteSession open, @Nullable Backup previous) throws IOException {
    Set<Id> damaged = home.damage(entry).files();
    ObjectRetention retention = checks.retention();
    if (retention != null) {
      damaged.addAll(open.overwrittenPacks(retention));
    }
    return open.index(damaged, previous);
  }

  /// See [Repository#prepare].
  List<String> prepare(String vm, UUID id, Map<UUID, Long> generations, boolean takeOver)
      throws IOException {
    listingCurrent = false;
    list();
    List<Backup> history = listing.of(id);
    Backup previous = history.isEmpty() ? null : history.getLast();
    Succession.of(vm, "vm:" + vm, generations, takeOver, previous, entry.name());
    try {
      WriteSession open = session();
      compareObjects(open::listObjects);
      index(open, previous);
    } catch (IOException | RuntimeException e) {
      close();
      throw e;
    }
    return listing.backups().stream()
        .filter(each -> each.manifest().source().equals(id))
        .map(each -> each.manifest().snapshot())
        .toList();
  }

  /// See [Repository#newest].
  @Nullable Backup newest(UUID source, UUID snapshot) throws IOException {
    list();
    if (!hasNewest(source, snapshot)) {
      // Another connection may have written it since the listing.
      listingCurrent = false;
      list();
    }
    if (!hasNewest(source, snapshot)) {
      return null;
    }
    considerListing();
    Backup newest = listing.of(source).getLast();
    return inventory.isIncomplete(newest) ? null : newest;
  }

  private boolean hasNewest(UUID source, UUID snapshot) {
    List<Backup> history = listing.of(source);
    return !history.isEmpty() && snapshots(history.getLast().manifest()).contains(snapshot);
  }

  /// See [Repository#save].
  Backup save(BackupTarget.Source source) throws IOException {
    list();
    listingCurrent = false;
    List<Backup> history = listing.of(source.id());
    BackupWriter writer = new BackupWriter(files, environment, source, history);
    Manifest manifest = writer.manifest(source.id(), null, 0, null).withSequence(Manifest.SAVED);
    try {
      WriteSession open = session();
      compareObjects(open::listObjects);
      repository.lockUploads();
      WriterIndex index = index(open, null);
      Id tree;
      try {
        tree = writer.upload(manifest, open.lock(), index);
      } finally {
        recordReplacements(index);
      }
      inventory.addObjects(files.drainUploads(), null);
      open.lock().confirm();
      Backup backup =
          BackupList.publish(files, manifest, tree, writer.contents(), null, environment);
      inventory.add(backup, source.disks().stream().map(BackupTarget.Disk::address).toList());
      repository.extendLocks();
      return backup;
    } finally {
      close();
    }
  }

  private boolean canRepair(BackupTarget.Source source, List<Backup> history) throws IOException {
    for (Backup each : history) {
      if (inventory.awaitsRepair(each)
          && new EarlierBackupRepair(files, source, environment).isPossible(each)) {
        return true;
      }
    }
    return false;
  }

  private void repairEarlier(
      BackupTarget.Source source, List<Backup> history, SharedLock lock, WriterIndex index)
      throws IOException {
    List<Backup> damaged = history.stream().filter(inventory::isIncomplete).toList();
    new EarlierBackupRepair(files, source, environment).run(damaged, lock, index);
    for (Backup each : damaged) {
      if (inventory.awaitsRepair(each)) {
        // Only a check shows what the attempt has achieved.
        home.damage(entry).makeRepairDue();
        inventory.recordRepairAttempt(each);
      }
    }
  }

  private void recordReplacements(WriterIndex index) throws IOException {
    duplicated = index.hasReplacedBlobs() && !home.damage(entry).files().isEmpty();
    if (index.hasReplacedBlobs()) {
      home.damage(entry).makeRepairDue();
    }
  }

  /// A prune may follow at once, and must not find damaged copies beside the new ones.
  private void repairPacks(List<String> notes) throws IOException {
    close();
    try {
      int packs = new ReadBack(home, entry, environment).repair().repairedPacks();
      if (packs > 0) {
        notes.add("replaced " + Count.of(packs, "damaged pack"));
      }
      if (home.damage(entry).isRepairDue()) {
        notes.add("the repository is in use; do not prune it before upkeep has repaired it");
      }
    } catch (StoreException | BusyException | DamagedException | RefusedException e) {
      notes.add("do not prune before upkeep has removed the damaged packs: " + e.reason());
    }
  }

  private Map<UUID, Map<UUID, String>> restorable(List<Backup> history) {
    Map<UUID, Map<UUID, String>> byDisk = new HashMap<>();
    for (Backup each : history) {
      if (!inventory.isIncomplete(each)) {
        for (Manifest.Disk disk : each.manifest().disks()) {
          byDisk
              .computeIfAbsent(disk.id(), _ -> new HashMap<>())
              .put(disk.snapshot().id(), disk.snapshot().name());
        }
      }
    }
    return byDisk;
  }

  /// Lists the backups, records what is lost, and repairs the files that the home has copies of.
  private void compareAndRepair() throws IOException {
    if (!losses.areKeysListed()) {
      repairKeys();
    }
    if (home.checkProblem(entry) != null) {
      files.repairFromCache(home.damage(entry).files());
    }
    listing =
        losses.compareBackups(() -> {
          BackupList list = repository.list();
          return files.repairFromCache(files.damagedFiles()) ? repository.list() : list;
        });

    backupsCompared = true;
  }

  private void repairKeys() throws IOException {
    losses.adoptEarlier(repository::list);
    List<String> keys = losses.compareKeys(true);
    if (!keys.isEmpty()) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE,
          files.location() + ": " + keys.getFirst(),
          "Restore its directory 'keys', or back up to a new repository.");
    }
  }

  private void compareObjects(Supplier<ResticRepository.Listing> lister) throws IOException {
    if (!objectsCompared) {
      repairKeys();
      storedBytes =
          losses.compareObjects(
              listing.backups(),
              lister,
              () -> {
                BackupCheck.Result result = checks.check(null, false);
                files.repairFromCache(result.damagedPacks());
                return result;
              });
      objectsCompared = true;
    }
  }

  /// True if nothing suggests that a backup needs a repair.
  private boolean isIntact(Backup backup) throws IOException {
    if (home.damage(entry).isUnassessed()) {
      return false;
    }
    considerListing();
    return !inventory.isIncomplete(backup);
  }

  private void considerListing() throws IOException {
    if (!listingConsidered && inventory.isListingDue(environment.clock().instant())) {
      compareObjects(files::listObjects);
      repository.requireNotArchived();
      checks.measureIfDue(storedBytes, this::close);
    }
    listingConsidered = true;
  }

  /// A slow backup must not become the newest if one of a later snapshot has finished meanwhile.
  private void requireNotOvertaken(Manifest manifest, List<Backup> history) {
    for (Backup other : repository.list().of(manifest.source())) {
      if (!history.contains(other) && other.manifest().taken().isAfter(manifest.taken())) {
        throw new BusyException(
            ProblemCode.CONFLICT,
            "@%s was not stored, because the newer backup %s finished first"
                .formatted(manifest.snapshot(), other.label()),
            "Check it: varve backup list " + entry.name());
      }
    }
  }

  private static List<UUID> snapshots(Manifest manifest) {
    return manifest.disks().stream().map(disk -> disk.snapshot().id()).toList();
  }

  /// Releases the lock. The next backup takes another.
  @Override
  public void close() {
    try (WriteSession _ = session) {
      session = null;
    }
  }
}
