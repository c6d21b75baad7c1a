// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.backup.store.ObjectStore;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// Retires damaged and missing packs, so that a prune cannot keep a damaged copy of a blob in place
/// of an intact one (ADR 76). For one thread.
///
/// It copies their intact blobs to new packs. An entry leaves the index only after another copy was
/// read back, and a pack is deleted with its last entry. An interruption therefore loses nothing,
/// and neither does a drive that returns wrong data for a while.
public final class PackRepair {
  /// Bounds the memory of one round.
  private static final int ROUND_BLOBS = 1 << 17;

  private final ResticRepository repository;
  private final SharedLock lock;
  private final Runnable heartbeat;
  private final Set<Id> done = new HashSet<>();
  private final Set<Id> retired = new HashSet<>();

  /// @param heartbeat may throw to cancel
  public PackRepair(ResticRepository repository, SharedLock lock, Runnable heartbeat) {
    this.repository = repository;
    this.lock = lock;
    this.heartbeat = heartbeat;
  }

  /// The packs that it has removed from the index.
  public Set<Id> retired() {
    return retired;
  }

  /// Returns false if it has to wait for another lock: restic fails if an index file disappears.
  ///
  /// @param damaged the packs to repair, beside those that are missing or truncated
  /// @throws io.varve.engine.DamagedException if an index file is damaged
  public boolean run(Set<Id> damaged) {
    while (true) {
      ResticRepository.Listing listing = repository.listObjects();
      Predicate<Blob> suspect = blob -> damaged.contains(blob.pack()) || !listing.has(blob);
      Set<Blob> entries = new LinkedHashSet<>();
      Set<Id> packs = new HashSet<>();
      Set<Id> files = new HashSet<>();
      scan(
          listing.index(),
          (file, blob) -> {
            if (suspect.test(blob)
                && !done.contains(blob.pack())
                && (entries.size() < ROUND_BLOBS || packs.contains(blob.pack()))) {
              entries.add(blob);
              packs.add(blob.pack());
              files.add(file);
            }
          });
      if (entries.isEmpty()) {
        return true;
      }
      if (!lock.isOnlyLock()) {
        return false;
      }
      Set<Blob> replaced = replace(entries, listing, suspect);
      if (!replaced.isEmpty()) {
        if (!lock.isOnlyLock()) {
          return false;
        }
        rewrite(files, listing.index(), replaced);
      }
      done.addAll(packs);
      entries.stream()
          .filter(blob -> !replaced.contains(blob))
          .forEach(blob -> packs.remove(blob.pack()));
      for (Id pack : packs) {
        repository.store().delete(ResticRepository.packKey(pack));
        retired.add(pack);
      }
      if (entries.size() < ROUND_BLOBS) {
        return true;
      }
    }
  }

  private void scan(Map<Id, Long> files, BiConsumer<Id, Blob> sink) {
    repository.readAll(
        ResticRepository.INDEX,
        files,
        (file, json) -> {
          heartbeat.run();
          IndexFile.decode(json, blob -> sink.accept(file, blob));
        },
        this::fail);
  }

  private void fail(String damage) {
    throw repository.damaged("its index cannot be repaired: " + damage);
  }

  /// Returns the entries whose blobs have an intact copy in another pack afterwards.
  private Set<Blob> replace(
      Set<Blob> entries, ResticRepository.Listing listing, Predicate<Blob> suspect) {
    Set<Id> ids = entries.stream().map(Blob::id).collect(Collectors.toSet());
    BlobIndex others = new BlobIndex();
    scan(
        listing.index(),
        (_, blob) -> {
          if (ids.contains(blob.id()) && !suspect.test(blob)) {
            others.add(blob);
          }
        });
    Set<Blob> replaced = new HashSet<>();
    BlobIndex salvaged = new BlobIndex();
    try (BlobDecoder decoder = new BlobDecoder(repository.key());
        BlobWriter writer = new BlobWriter(repository, salvaged, lock, heartbeat)) {
      for (Blob blob : entries) {
        if (hasIntactCopy(blob, others, decoder)) {
          replaced.add(blob);
        } else if (listing.has(blob)) {
          byte[] stored = PackVerifier.readIntact(repository, blob, decoder);
          if (stored != null) {
            writer.copy(blob, stored);
          }
        }
      }
      writer.flush();
      entries.stream()
          .filter(blob -> hasIntactCopy(blob, salvaged, decoder))
          .forEach(replaced::add);
    }
    return replaced;
  }

  private boolean hasIntactCopy(Blob blob, BlobIndex index, BlobDecoder decoder) {
    heartbeat.run();
    return index.find(blob.id(), blob.tree()).stream()
        .anyMatch(copy -> PackVerifier.readIntact(repository, copy, decoder) != null);
  }

  /// Replaces index files by ones without these entries.
  private void rewrite(Set<Id> files, Map<Id, Long> sizes, Set<Blob> dropped) {
    for (Id file : files) {
      byte[] json = repository.read(ResticRepository.INDEX, file, sizes.getOrDefault(file, 0L));
      if (json == null) {
        throw ObjectStore.incompleteListing(repository.location(), "an index file has disappeared");
      }
      List<Blob> blobs = new ArrayList<>();
      IndexFile.decode(json, blobs::add);
      if (blobs.removeIf(dropped::contains)) {
        Map<Id, List<Blob>> byPack =
            blobs.stream()
                .collect(
                    Collectors.groupingBy(Blob::pack, LinkedHashMap::new, Collectors.toList()));
        lock.confirm();
        if (!blobs.isEmpty()) {
          requireStored(
              repository.write(
                  ResticRepository.INDEX, IndexFile.encode(List.copyOf(byPack.values()))));
        }
        repository.delete(ResticRepository.INDEX, file);
      }
    }
  }

  /// The old file has the entries of intact packs too, and this drive has damaged data before.
  private void requireStored(Id file) {
    String key = ResticRepository.INDEX + "/" + file;
    byte[] stored = repository.store().readBack(key, 0, ObjectStore.LARGEST_OBJECT);
    if (stored == null || !Id.of(stored).equals(file)) {
      fail(key + " was not stored as it was written");
    }
  }
}
