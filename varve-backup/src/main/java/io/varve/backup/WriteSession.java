// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobIndex;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.engine.model.Count;
import java.util.HashSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// The lock and the index that consecutive backups share. The lock keeps a prune away between them,
/// so the index stays valid. Close it after a failed backup, whose blobs may be in this index and
/// in no index file. For one thread.
final class WriteSession implements AutoCloseable {
  private final ResticRepository repository;
  private final SharedLock lock;
  private final Repository.Environment environment;
  private @Nullable BlobIndex index;
  private Set<Id> excluded = Set.of();

  WriteSession(ResticRepository repository, SharedLock lock, Repository.Environment environment) {
    this.repository = repository;
    this.lock = lock;
    this.environment = environment;
  }

  SharedLock lock() {
    return lock;
  }

  /// @param damaged the packs whose chunks are uploaded again
  /// @param previous the source's newest backup, which another writer may have added meanwhile
  BlobIndex index(Set<Id> damaged, @Nullable Backup previous) {
    if (index == null
        || !damaged.equals(excluded)
        || (previous != null && !index.contains(Id.parse(previous.tree()), true))) {
      index = read(damaged);
      excluded = damaged;
    }
    return index;
  }

  private BlobIndex read(Set<Id> damaged) {
    Set<Id> lost = new HashSet<>();
    BlobIndex read =
        repository.readIndexOfExistingPacks(damaged, lost::add, environment.warnings());
    if (!lost.isEmpty()) {
      environment
          .warnings()
          .accept(
              "%s has lost %s, so older backups may be incomplete; this one does not use them"
                  .formatted(repository.location(), Count.of(lost.size(), "pack")));
    }
    return read;
  }

  @Override
  public void close() {
    lock.close();
  }
}
