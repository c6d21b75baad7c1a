// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The blobs that a repository has, without the places of its data. All writers of a process use
/// one copy, for as long as its index files and packs exist. Thread-safe.
final class SharedIndex {
  /// By [ResticRepository#identity].
  private static final Map<Object, Slot> SLOTS = new HashMap<>();

  final IdSet data = new IdSet();

  /// The blobs of the packs that are left out.
  final IdSet unusable = new IdSet();

  private final List<Blob> trees = new ArrayList<>();
  private final Map<Id, Long> files = new HashMap<>();
  private final Map<Id, Long> packs = new HashMap<>();
  private final Set<Id> lost = new HashSet<>();

  /// Its monitor is held while the index is read.
  private static final class Slot {
    private int users;
    private @Nullable SharedIndex index;
  }

  /// Call [#release] afterwards, unless this fails. The caller has a [SharedLock].
  ///
  /// @param listing from under that lock
  /// @param damaged packs that count as missing
  static SharedIndex acquire(
      ResticRepository repository,
      ResticRepository.Listing listing,
      Set<Id> damaged,
      Consumer<String> warnings) {
    Slot slot;
    synchronized (SLOTS) {
      slot = SLOTS.computeIfAbsent(repository.identity(), _ -> new Slot());
      slot.users++;
    }
    boolean loaded = false;
    try {
      synchronized (slot) {
        SharedIndex index = slot.index;
        // Another writer may have extended it from a newer listing.
        ResticRepository.Listing current =
            index == null || index.isValid(listing, damaged) ? listing : repository.listObjects();
        if (index == null || !index.isValid(current, damaged)) {
          index = new SharedIndex();
        }
        // After a failure, nothing records which files were read.
        slot.index = null;
        index.extend(repository, current, damaged, warnings);
        slot.index = index;
        loaded = true;
        return index;
      }
    } finally {
      if (!loaded) {
        release(repository);
      }
    }
  }

  static void release(ResticRepository repository) {
    synchronized (SLOTS) {
      SLOTS.computeIfPresent(repository.identity(), (_, slot) -> --slot.users == 0 ? null : slot);
    }
  }

  private synchronized boolean isValid(ResticRepository.Listing listing, Set<Id> damaged) {
    return listing.index().entrySet().containsAll(files.entrySet())
        && listing.packs().entrySet().containsAll(packs.entrySet())
        && damaged.stream().noneMatch(packs::containsKey);
  }

  private synchronized void extend(
      ResticRepository repository,
      ResticRepository.Listing listing,
      Set<Id> damaged,
      Consumer<String> warnings) {
    Consumer<Blob> sink =
        blob -> {
          Long size = listing.packs().get(blob.pack());
          if (size == null || size < blob.end() || damaged.contains(blob.pack())) {
            lost.add(blob.pack());
            unusable.add(blob.id());
            return;
          }
          packs.putIfAbsent(blob.pack(), size);
          if (blob.tree()) {
            trees.add(blob);
          } else {
            data.add(blob.id());
          }
        };
    if (files.isEmpty()) {
      repository.scanIndex(listing.index(), sink, warnings);
    } else {
      repository.readAll(
          ResticRepository.INDEX,
          listing.index(),
          files.keySet(),
          (_, json) -> IndexFile.decode(json, sink),
          warnings);
    }
    files.putAll(listing.index());
    repository.requireLost(lost, listing);
  }

  synchronized List<Blob> trees() {
    return List.copyOf(trees);
  }

  /// The number of packs that are missing, truncated or damaged.
  synchronized int lostPacks() {
    return lost.size();
  }
}
