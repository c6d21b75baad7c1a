// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.Json;
import io.varve.backup.restic.ResticRepository;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Compares a repository with the home's [Inventory]. It reads the inventory before it lists the
/// repository, so that a concurrent backup or delete is not mistaken for a loss.
record LossDetector(
    Repositories home,
    Repositories.Entry entry,
    ResticRepository files,
    Repository.Environment environment) {
  /// Has a tombstone for each backup that was deleted by another home than the one that wrote it.
  private static final String TOMBSTONES = "varve-deleted";

  /// An idle upkeep lists the packs only this often. Their number grows with the history, and
  /// providers bill each page of a listing.
  static final Duration LISTING_INTERVAL = Duration.ofDays(1);

  /// The records of this many uploads are merged into one.
  private static final int MOST_RECORDS = 32;

  /// By location. The transfers of one upkeep would otherwise all run the same check.
  private static final Map<String, Object> MONITORS = new ConcurrentHashMap<>();

  private Inventory inventory() {
    return home.inventory(entry);
  }

  private void warn(String text) {
    environment.warnings().accept("repository %s: %s".formatted(entry.name(), text));
  }

  /// Deletes a backup so that no home reports it as lost.
  void delete(Backup backup) throws IOException {
    home.unusedSpace(entry).invalidate(false);
    boolean own = inventory().isOwn(backup.tree());
    if (inventory().isIncomplete(backup)) {
      home.damage(entry).makeRepairDue();
    }
    inventory().forget(backup.tree());
    Id file = Id.parse(backup.id());
    if (!own) {
      byte[] tombstone = Json.bytes(Json.object().put("tree", backup.tree()));
      try {
        files.write(TOMBSTONES, tombstone);
      } catch (StoreException e) {
        if (e.code() != ProblemCode.NO_SPACE) {
          throw e;
        }
        // The tombstone takes the space of the snapshot file.
        files.delete(ResticRepository.SNAPSHOTS, file);
        files.write(TOMBSTONES, tombstone);
        return;
      }
    }
    files.delete(ResticRepository.SNAPSHOTS, file);
  }

  /// Records this host's backups if the repository was added by a release without inventories,
  /// which has left no copy of a key. Call it before [#compareKeys].
  void adoptEarlier(Supplier<BackupList> listing) throws IOException {
    if (entry.settings().asOf() != null || !inventory().keys().isEmpty()) {
      return;
    }
    Set<String> local = BackupList.writtenOn(files, environment.host(), this::warn);
    for (Backup backup : listing.get().backups()) {
      if (local.contains(backup.id()) && !inventory().isOwn(backup.tree())) {
        inventory().add(backup, List.of());
      }
    }
  }

  /// Lists the backups, and records those that are missing.
  BackupList compareBackups(Supplier<BackupList> listing) throws IOException {
    Set<String> missing = new HashSet<>(inventory().backups());
    BackupList list = listing.get();
    list.backups().forEach(backup -> missing.remove(backup.tree()));
    if (missing.isEmpty()) {
      return list;
    }
    if (list.damage().isEmpty()) {
      List<String> unlisted = new ArrayList<>();
      for (String tree : missing) {
        String file = inventory().snapshotFile(tree);
        if (file != null) {
          unlisted.add(ResticRepository.SNAPSHOTS + "/" + file);
        }
      }
      files.requireAbsent(unlisted.stream());
    }
    home.unusedSpace(entry).invalidate(missing.size() > 1);
    Map<Id, String> tombstones = new HashMap<>();
    files.readAll(
        TOMBSTONES,
        files.list(TOMBSTONES),
        (id, json) -> tombstones.put(id, Json.text(Json.MAPPER.readTree(json), "tree")),
        this::warn);
    for (Map.Entry<Id, String> each : tombstones.entrySet()) {
      if (missing.contains(each.getValue())) {
        inventory().forget(each.getValue());
        files.delete(TOMBSTONES, each.getKey());
      }
    }
    for (String tree : missing) {
      inventory().recordMissing(tree, this::warn);
    }
    return list;
  }

  /// True if a listing shows exactly the known key files. It reads none of them.
  boolean areKeysListed() throws IOException {
    Map<Id, Long> known = new HashMap<>();
    inventory().keys().values().forEach(file -> known.put(Id.of(file), (long) file.length));
    return !known.isEmpty() && known.equals(files.list("keys"));
  }

  /// Uploads the home's copy of `config`. The key files must show that this is the same repository.
  ///
  /// @return false if it has changed nothing
  boolean repairConfig() throws IOException {
    byte[] copy = inventory().config();
    if (copy == null || !files.isAuthentic(copy) || !areKeysListed()) {
      return false;
    }
    files.store().put(ResticRepository.CONFIG, copy);
    warn("the file 'config' was missing or damaged, and was uploaded again");
    return true;
  }

  private void copyConfig() throws IOException {
    byte[] config =
        inventory().config() == null ? files.store().get(ResticRepository.CONFIG) : null;
    if (config != null && files.isAuthentic(config)) {
      inventory().setConfig(config);
    }
  }

  /// Verifies the key files, and records those that were removed. A removed key is never uploaded
  /// again while another one is intact, because the user may have revoked its password.
  ///
  /// @param repair upload the home's copies of damaged keys
  /// @return the damage that remains
  List<String> compareKeys(boolean repair) throws IOException {
    copyConfig();
    Map<String, byte[]> known = inventory().keys();
    Map<String, byte[]> intact = new HashMap<>();
    Set<String> damaged = new TreeSet<>();
    for (Id id : files.list("keys").keySet()) {
      byte[] file = files.store().get("keys/" + id);
      if (file != null && Id.of(file).equals(id)) {
        intact.put(id.toString(), file);
      } else if (file != null) {
        damaged.add(id.toString());
      }
    }
    for (Map.Entry<String, byte[]> each : intact.entrySet()) {
      if (known.remove(each.getKey()) == null) {
        inventory().addKey(each.getKey(), each.getValue());
      }
    }
    files.requireAbsent(
        known.keySet().stream()
            .filter(name -> !damaged.contains(name))
            .map(name -> "keys/" + name));
    List<String> problems = new ArrayList<>();
    for (Map.Entry<String, byte[]> each : known.entrySet()) {
      String name = each.getKey();
      if (!intact.isEmpty() && !damaged.contains(name)) {
        inventory().recordMissingKey(name, home.lockedUntil(entry), this::warn);
      } else if (repair) {
        files.store().put("keys/" + name, each.getValue());
        warn("the key %.8s was missing or damaged, and was uploaded again".formatted(name));
      } else {
        problems.add(
            "the key %.8s is missing or damaged, so its password does not work".formatted(name));
      }
    }
    if (intact.isEmpty() && known.isEmpty()) {
      problems.add("all key files are gone or damaged, so no password opens the repository");
    }
    return problems;
  }

  static boolean isOutdated(@Nullable Instant listed, Instant now) {
    return listed == null || listed.isAfter(now) || !listed.plus(LISTING_INTERVAL).isAfter(now);
  }

  /// Lists the packs and the index files. If one is gone, as after any prune, or if they were never
  /// listed, a check determines which backups have lost data.
  ///
  /// @param backups those that were listed before
  /// @return the size of all packs
  long compareObjects(
      List<Backup> backups,
      Supplier<ResticRepository.Listing> lister,
      Supplier<BackupCheck.Result> check)
      throws IOException {
    synchronized (MONITORS.computeIfAbsent(files.location(), _ -> new Object())) {
      Inventory.KnownObjects known = inventory().objects();
      ResticRepository.Listing listing = lister.get();
      Map<Id, Long> present = new HashMap<>(listing.packs());
      present.putAll(listing.index());
      boolean changed =
          known.listed() == null || !present.entrySet().containsAll(known.sizes().entrySet());
      if (changed) {
        files.requireAbsent(
            known.sizes().keySet().stream()
                .filter(id -> !present.containsKey(id))
                .flatMap(ResticRepository::keysOf));
        ObjectRetention.makeDue(home.ledger(entry));
      }
      if (changed && !(backups.isEmpty() && known.sizes().isEmpty())) {
        BackupCheck.Result result = check.get();
        for (Backup backup : backups) {
          if (!result.incomplete().contains(backup)) {
            inventory().repaired(backup);
          }
        }
        for (Backup backup : result.lost()) {
          inventory().recordIncomplete(backup, this::warn);
        }
      }
      Instant now = environment.clock().instant();
      if (changed
          || present.size() != known.sizes().size()
          || known.records().size() > MOST_RECORDS
          || isOutdated(known.listed(), now)) {
        inventory().replaceObjects(known, present, now);
      }
      inventory().recordListing();
      return listing.packBytes();
    }
  }
}
