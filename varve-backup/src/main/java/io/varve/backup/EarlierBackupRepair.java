// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.BlobWriter;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.KnownBlobs;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.backup.restic.Tree;
import io.varve.backup.restic.WriterIndex;
import io.varve.engine.DamagedException;
import io.varve.engine.NotFoundException;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.SnapshotContent;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;

/// Stores the lost chunks of damaged backups again, from the snapshots that the source still has.
/// For one thread.
record EarlierBackupRepair(
    ResticRepository repository, BackupTarget.Source source, Repository.Environment environment) {
  /// The same snapshot at the source.
  private record Original(String address, UUID snapshot) {}

  private Optional<Original> originalOf(Manifest.Disk stored) {
    for (BackupTarget.Disk disk : source.disks()) {
      for (ReplicaSnapshot own : disk.history()) {
        if (own.origin().equals(stored.snapshot().origin())
            && own.size() == stored.snapshot().size()) {
          return Optional.of(new Original(disk.address(), own.id()));
        }
      }
    }
    return Optional.empty();
  }

  boolean isPossible(Backup backup) {
    return backup.manifest().disks().stream().anyMatch(disk -> originalOf(disk).isPresent());
  }

  /// A failure to read an old backup or its snapshot must not prevent the new backup.
  void run(List<Backup> damaged, SharedLock lock, WriterIndex index) {
    BlobReader trees = index.treeReader(environment.warnings());
    Runnable heartbeat = () -> environment.progress().progress("backup", 0, 0);
    for (Backup backup : damaged.stream().filter(this::isPossible).toList()) {
      try (BlobWriter writer = new BlobWriter(repository, index, lock, heartbeat)) {
        try {
          Tree tree = trees.readTree(Id.parse(backup.tree()), backup.manifest().files());
          for (Manifest.Disk disk : backup.manifest().disks()) {
            ChunkList chunks = repository.parse(backup.label(), () -> ChunkList.of(disk, tree));
            originalOf(disk).ifPresent(original -> store(original, chunks, index, writer));
          }
        } catch (DamagedException | NotFoundException e) {
          environment
              .warnings()
              .accept("%s was not repaired: %s".formatted(backup.label(), e.reason()));
        }
        writer.drain();
        writer.flush();
      }
    }
  }

  /// Only a source in a pool has a history.
  private void store(Original original, ChunkList chunks, KnownBlobs index, BlobWriter writer) {
    try (SnapshotContent content =
        ((ReplicaReader) source.reader()).open(original.address, original.snapshot)) {
      for (int chunk : chunks.data().stream().toArray()) {
        Id id = Objects.requireNonNull(chunks.get(chunk));
        if (!index.contains(id, false)) {
          byte[] data = new byte[chunks.length(chunk)];
          content.read(chunks.start(chunk), ByteBuffer.wrap(data));
          if (Id.of(data).equals(id)) {
            writer.add(data, _ -> {});
          }
        }
      }
    }
  }
}
