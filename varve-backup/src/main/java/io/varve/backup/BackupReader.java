// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.Tree;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.history.Timestamps;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotChanges;
import java.io.IOException;
import java.io.OutputStream;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Presents backups as replicas whose snapshots have no parents.
final class BackupReader implements ReplicaReader {
  private final ResticRepository repository;
  private final BlobReader blobs;
  private final List<Backup> newestFirst;
  private final Repository owner;

  /// The last tree that was read, and its id.
  private Map<String, Tree> tree = Map.of();

  /// A reader for the data of the last tree whose data was read, and its id.
  private Map<String, BlobReader> data = Map.of();

  private record Relative(Backup backup, Manifest.Disk disk) {}

  /// By the ids of their snapshots.
  private final Map<UUID, Relative> relatives = new HashMap<>();

  BackupReader(
      ResticRepository repository, BlobReader blobs, List<Backup> backups, Repository owner) {
    this.repository = repository;
    this.blobs = blobs;
    this.newestFirst = backups.stream().sorted(Backup.ORDER.reversed()).toList();
    this.owner = owner;
  }

  @Override
  public ReplicaInventory list() {
    Map<UUID, ReplicaDisk> disks = new LinkedHashMap<>();
    Map<UUID, ReplicaState> states = new LinkedHashMap<>();
    Set<UUID> listed = new HashSet<>();
    for (Backup backup : newestFirst) {
      Manifest manifest = backup.manifest();
      ReplicaState state = manifest.state();
      for (Manifest.Disk disk : manifest.disks()) {
        Instant created = Timestamps.corrected(disk.snapshot().created(), backup.time());
        ReplicaDisk replica =
            disks.computeIfAbsent(
                disk.id(),
                id ->
                    new ReplicaDisk(
                        disk.name(),
                        id,
                        state == null ? null : manifest.name(),
                        disk.snapshot().id(),
                        new ArrayList<>(),
                        List.of(),
                        state == null ? null : manifest.source(),
                        List.of(),
                        disk.generation(),
                        created));
        if (listed.add(disk.snapshot().id())) {
          replica.snapshots().addFirst(disk.snapshot().withCreated(created));
        }
      }
      if (state != null) {
        states.putIfAbsent(
            state.id(), state.withTaken(Timestamps.corrected(state.taken(), backup.taken())));
      }
    }
    return new ReplicaInventory(
        List.copyOf(disks.values()), List.copyOf(states.values()).reversed());
  }

  @Override
  public @Nullable String settings(String disk) {
    return newestFirst.stream()
        .map(Backup::manifest)
        .filter(each -> each.disks().stream().anyMatch(stored -> stored.name().equals(disk)))
        .findFirst()
        .map(Manifest::settings)
        .orElse(null);
  }

  @Override
  public synchronized List<ReplicaSnapshot> relatives(String disk) {
    Manifest.Disk own =
        newestFirst.stream()
            .flatMap(each -> each.manifest().disks().stream())
            .filter(each -> each.name().equals(disk))
            .findFirst()
            .orElse(null);
    List<ReplicaSnapshot> found = new ArrayList<>();
    if (own == null || own.families().isEmpty()) {
      return found;
    }
    for (Backup backup : owner.list().backups()) {
      for (Manifest.Disk other : backup.manifest().disks()) {
        if (!backup.manifest().source().equals(newestFirst.getFirst().manifest().source())
            && other.chunkSize() == own.chunkSize()
            && other.snapshot().size() <= own.snapshot().size()
            && !Collections.disjoint(other.families(), own.families())) {
          relatives.put(other.snapshot().id(), new Relative(backup, other));
          found.add(other.snapshot());
        }
      }
    }
    return found;
  }

  private synchronized @Nullable ChunkList chunksOfRelative(@Nullable UUID snapshot) {
    Relative found = relatives.get(snapshot);
    if (found == null) {
      return null;
    }
    Tree files = tree(found.backup);
    return repository.parse(found.backup.label(), () -> ChunkList.of(found.disk, files));
  }

  private synchronized Tree tree(Backup backup) {
    Tree found = tree.get(backup.tree());
    if (found == null) {
      found = blobs.readTree(Id.parse(backup.tree()), backup.manifest().files());
      tree = Map.of(backup.tree(), found);
    }
    return found;
  }

  private synchronized BlobReader data(Backup backup) {
    BlobReader found = data.get(backup.tree());
    if (found == null) {
      data = Map.of();
      found = blobs.forFiles(tree(backup).files().values());
      data = Map.of(backup.tree(), found);
    }
    return found;
  }

  @Override
  public void copyFile(UUID state, String file, OutputStream out) {
    for (Backup backup : newestFirst) {
      ReplicaState stored = backup.manifest().state();
      Long size = stored == null || !stored.id().equals(state) ? null : stored.files().get(file);
      if (size != null) {
        copy(backup, file, size, out);
        return;
      }
    }
    throw new NotFoundException(
        ProblemCode.FILE_NOT_FOUND, "the backup has no file '" + file + "'", "");
  }

  private void copy(Backup backup, String name, long size, OutputStream out) {
    Tree.File file = tree(backup).files().get(name);
    long copied = 0;
    for (int i = 0; file != null && i < file.blobs() && copied <= size; i++) {
      byte[] content = data(backup).read(file.blob(i));
      copied += content.length;
      try {
        out.write(content);
      } catch (IOException e) {
        throw new StoreException(
            ProblemCode.IO_ERROR, "cannot store %s: %s".formatted(name, e.getMessage()), "", e);
      }
    }
    if (file == null || copied != size) {
      throw repository.damaged(
          "%s of %s is missing or has another size".formatted(name, backup.label()));
    }
  }

  @Override
  public BackupContent open(String disk, UUID snapshot) {
    pin(Map.of(snapshot, disk));
    return content(snapshot);
  }

  private BackupContent content(UUID snapshot) {
    for (Backup backup : newestFirst) {
      for (Manifest.Disk stored : backup.manifest().disks()) {
        if (stored.snapshot().id().equals(snapshot)) {
          Tree files = tree(backup);
          return new BackupContent(
              repository,
              data(backup),
              repository.parse(backup.label(), () -> ChunkList.of(stored, files)),
              stored.name() + "@" + stored.snapshot().name());
        }
      }
    }
    throw notFound(snapshot);
  }

  private static NotFoundException notFound(UUID snapshot) {
    return new NotFoundException(
        ProblemCode.SNAPSHOT_NOT_FOUND, "no backup has the snapshot " + snapshot, "");
  }

  /// Unless the base is one of the [#relatives], the whole snapshot, which replaces all content.
  @Override
  public SnapshotChanges changes(String disk, @Nullable UUID base, UUID snapshot) {
    return content(snapshot).changes("backup " + snapshot, chunksOfRelative(base));
  }

  @Override
  public void pin(Map<UUID, String> snapshots) {
    owner.pin(snapshots.keySet().stream().map(this::backupOf).toList());
  }

  @Override
  public void hold(UUID snapshot, UUID restore, String description) {
    owner.hold(backupOf(snapshot), restore, description);
  }

  private Backup backupOf(UUID snapshot) {
    return newestFirst.stream()
        .filter(each ->
            each.manifest().disks().stream()
                .anyMatch(disk -> disk.snapshot().id().equals(snapshot)))
        .findFirst()
        .orElseThrow(() -> notFound(snapshot));
  }

  @Override
  public void release(UUID restore) {
    owner.release(restore);
  }

  @Override
  public void close() {
    owner.close();
  }
}
