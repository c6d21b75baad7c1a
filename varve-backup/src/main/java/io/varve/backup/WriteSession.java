// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.backup.restic.WriterIndex;
import io.varve.engine.text.Count;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// The lock and the index that consecutive backups share. The lock keeps a prune away between them,
/// so the index stays valid. Close it after a failed backup, whose blobs may be in this index and
/// in no index file. For one thread.
final class WriteSession implements AutoCloseable {
  private final ResticRepository repository;
  private final SharedLock lock;
  private final Repository.Environment environment;
  private ResticRepository.@Nullable Listing unread;
  private @Nullable Set<Id> overwritten;
  private boolean locksExtended;
  private @Nullable WriterIndex index;
  private Set<Id> excluded = Set.of();

  WriteSession(ResticRepository repository, SharedLock lock, Repository.Environment environment) {
    this.repository = repository;
    this.lock = lock;
    this.environment = environment;
  }

  SharedLock lock() {
    return lock;
  }

  /// Lists the packs and the index files. The next [#index] uses this listing.
  ResticRepository.Listing listObjects() {
    unread = repository.listObjects();
    return unread;
  }

  /// Lists the versions of the packs once for all backups.
  Set<Id> overwrittenPacks(ObjectRetention retention) {
    if (overwritten == null) {
      overwritten = retention.overwrittenPacks();
    }
    return overwritten;
  }

  /// False after the index has been read. Uploads are locked as they are written, so only the
  /// objects that an index was read from may lack their Object Lock.
  boolean areLocksExtended() {
    return locksExtended;
  }

  void locksWereExtended() {
    locksExtended = true;
  }

  /// @param damaged the packs whose chunks are uploaded again
  /// @param previous the source's newest backup, which another writer may have added meanwhile
  WriterIndex index(Set<Id> damaged, @Nullable Backup previous) {
    WriterIndex current = index;
    if (current == null
        || !damaged.equals(excluded)
        || (previous != null && !current.contains(Id.parse(previous.tree()), true))) {
      ResticRepository.Listing listing = unread == null ? repository.listObjects() : unread;
      // While the old one is open, only the new index files are read.
      try (WriterIndex _ = current) {
        index = null;
        current = new WriterIndex(repository, listing, damaged, environment.warnings());
      }
      index = current;
      excluded = damaged;
      unread = null;
      locksExtended = false;
      if (current.lostPacks() > 0) {
        environment
            .warnings()
            .accept(
                "%s has %s, so older backups may be incomplete; new ones avoid such packs"
                    .formatted(
                        repository.location(),
                        Count.of(current.lostPacks(), "missing or damaged pack")));
      }
    }
    return current;
  }

  /// Frees the memory of the index until the next backup.
  void releaseIndex() {
    try (WriterIndex _ = index) {
      index = null;
    }
  }

  @Override
  public void close() {
    releaseIndex();
    lock.close();
  }
}
