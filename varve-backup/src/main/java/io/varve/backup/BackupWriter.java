// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.BlobWriter;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.Json;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.backup.restic.Tree;
import io.varve.backup.restic.WriterIndex;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Writes one backup: packs, then indexes, then the snapshot file. A failure at any point leaves no
/// backup, and a repository that `restic check` accepts. For one thread.
final class BackupWriter {
  private static final int FILE_BLOB = 1 << 20;

  private final ResticRepository repository;
  private final Repository.Environment environment;
  private final BackupTarget.Source source;
  private final Map<String, Long> bytes = new HashMap<>();
  private long done;
  private long total;
  private @Nullable String contents;

  /// The backups that are bases of the source's disks, by [BackupTarget.Disk#name].
  private final Map<String, Earlier> bases = new HashMap<>();

  /// The chunk size of each disk's newest backup, by its name.
  private final Map<String, Integer> chunkSizes = new HashMap<>();

  /// @param snapshot its id at the source
  private record Earlier(Backup backup, Manifest.Disk disk, UUID snapshot) {}

  /// @param history the source's backups, oldest first
  BackupWriter(
      ResticRepository repository,
      Repository.Environment environment,
      BackupTarget.Source source,
      List<Backup> history) {
    this.repository = repository;
    this.environment = environment;
    this.source = source;
    history.forEach(backup ->
        backup.manifest().disks().forEach(disk -> chunkSizes.put(disk.name(), disk.chunkSize())));
    for (BackupTarget.Disk disk : source.disks()) {
      Map<UUID, ReplicaSnapshot> own = new HashMap<>();
      disk.history().forEach(each -> own.put(each.origin(), each));
      for (Backup backup : history) {
        for (Manifest.Disk stored : backup.manifest().disks()) {
          ReplicaSnapshot same = own.get(stored.snapshot().origin());
          if (same != null
              && (same.created().equals(stored.snapshot().created())
                  || !backup.taken().equals(backup.manifest().taken()))
              && same.size() == stored.snapshot().size()
              && ChunkList.fits(disk.snapshot().size(), stored.chunkSize())) {
            bases.put(disk.name(), new Earlier(backup, stored, same.id()));
          }
        }
      }
    }
  }

  /// @param previous the source's newest backup
  Manifest manifest(UUID id, @Nullable Backup previous, long generation, @Nullable Keep keep) {
    long sequence = previous == null ? 0 : previous.manifest().sequence();
    String settings =
        source.settings() != null || previous == null
            ? source.settings()
            : previous.manifest().settings();
    int smallestChunk = smallestChunkSize();
    List<Manifest.Disk> disks = new ArrayList<>();
    for (BackupTarget.Disk disk : source.disks()) {
      Earlier base = bases.get(disk.name());
      ReplicaSnapshot own = disk.snapshot();
      disks.add(
          new Manifest.Disk(
              disk.name(),
              Manifest.fileOf(disk.name(), source.state()),
              disk.id(),
              generation,
              chunkSize(disk, smallestChunk),
              Manifest.portable(
                  own.id(), own.origin(), own.name(), own.created(), own.size(), own.description()),
              Stream.concat(
                      Stream.of(disk.family()),
                      base == null ? Stream.empty() : base.disk.families().stream())
                  .distinct()
                  .limit(Manifest.Disk.MAX_FAMILIES)
                  .toList(),
              disk.isClone()));
    }
    ReplicaSnapshot snapshot = source.disks().getFirst().snapshot();
    Manifest earlier = earlierOfSnapshot();
    boolean automatic =
        earlier == null
            ? snapshot.automatic()
            : earlier.automatic() && earlier.snapshot().equals(snapshot.name());
    boolean scheduled =
        earlier == null
            ? automatic && Schedule.isSnapshotName(snapshot.name())
            : earlier.scheduled();
    Manifest manifest =
        new Manifest(
            source.name(),
            id,
            sequence,
            keep,
            scheduled,
            automatic,
            disks,
            source.state(),
            settings,
            source.expires());
    try {
      // A backup that could not be listed must not be written.
      return Manifest.decode(manifest.encode());
    } catch (IllegalArgumentException e) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "%s@%s cannot be backed up: %s"
              .formatted(source.name(), manifest.snapshot(), e.getMessage()),
          "Take another snapshot.",
          e);
    }
  }

  private int chunkSize(BackupTarget.Disk disk, int smallest) {
    if (source.reader() instanceof DirectRead direct) {
      long size = disk.snapshot().size();
      return Math.max(
          smallest,
          IntStream.of(direct.chunkSize(disk), chunkSizes.getOrDefault(disk.name(), 0))
              .filter(known -> ChunkList.fits(size, known))
              .findFirst()
              .orElseGet(() -> ChunkList.chunkSizeFor(size)));
    }
    Earlier base = bases.get(disk.name());
    return Math.max(
        smallest,
        base == null ? ChunkList.chunkSizeFor(disk.snapshot().size()) : base.disk.chunkSize());
  }

  /// The smallest chunk size with which the tree fits, whatever the disks contain.
  private int smallestChunkSize() {
    for (int smallest = ChunkList.SMALLEST; smallest <= ChunkList.LARGEST; smallest *= 2) {
      if (treeFits(smallest)) {
        return smallest;
      }
    }
    throw new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        "the disks of '%s' have more than 488 TiB together, and cannot be backed up"
            .formatted(source.name()),
        "Replicate it to another pool instead.");
  }

  private boolean treeFits(int smallestChunk) {
    // The manifest is one file with one blob.
    int files = 1;
    long blobs = 1;
    for (BackupTarget.Disk disk : source.disks()) {
      files++;
      blobs += ChunkList.maxBlobs(disk.snapshot().size(), chunkSize(disk, smallestChunk));
    }
    ReplicaState state = source.state();
    for (long size : state == null ? List.<Long>of() : state.files().values()) {
      files++;
      blobs += Math.ceilDiv(size, FILE_BLOB);
    }
    return Tree.fits(files, blobs);
  }

  /// An earlier backup of the same snapshot, whose origin still applies after a rename.
  private @Nullable Manifest earlierOfSnapshot() {
    BackupTarget.Disk first = source.disks().getFirst();
    Earlier base = bases.get(first.name());
    return base != null && base.snapshot.equals(first.snapshot().id())
        ? base.backup.manifest()
        : null;
  }

  /// The bytes that were uploaded, by [BackupTarget.Disk#name].
  ///
  /// @param all the size of the new packs and index files. The first disk gets what belongs to none
  Map<String, Long> bytes(long all) {
    Map<String, Long> result = new HashMap<>(bytes);
    long chunks = bytes.values().stream().mapToLong(Long::longValue).sum();
    result.merge(source.disks().getFirst().name(), Math.max(0, all - chunks), Long::sum);
    return result;
  }

  /// Stores and indexes everything that the backup's tree refers to, and returns the tree's id.
  ///
  /// @param index receives the new blobs
  Id upload(Manifest manifest, SharedLock lock, WriterIndex index) throws IOException {
    try (BlobWriter writer = new BlobWriter(repository, index, lock, () -> report(done, total))) {
      try {
        Id tree = writer.finish(tree(manifest, index, writer), manifest.taken());
        if (source.reader() instanceof DirectRead direct) {
          direct.verify();
        }
        return tree;
      } catch (IOException | RuntimeException e) {
        try {
          if (e instanceof IOException) {
            // Only the source has failed.
            writer.drain();
            writer.flush();
          }
        } catch (RuntimeException again) {
          e.addSuppressed(again);
        }
        try {
          // The retry then skips the packs that have arrived.
          writer.writeIndex();
        } catch (RuntimeException again) {
          e.addSuppressed(again);
        }
        throw e;
      }
    }
  }

  /// See [Backup#contents]; null before the [#upload].
  @Nullable String contents() {
    return contents;
  }

  private void report(long doneBytes, long totalBytes) {
    done = doneBytes;
    total = totalBytes;
    environment.progress().progress("backup", done, total);
  }

  private Tree tree(Manifest manifest, WriterIndex index, BlobWriter writer) throws IOException {
    Map<String, Tree.File> files = new HashMap<>();
    BlobReader blobs = index.treeReader(environment.warnings());
    Map<String, Tree> trees = new HashMap<>();
    Map<Integer, Id> zeros = new HashMap<>();
    if (source.reader() instanceof DirectRead direct) {
      direct.begin(manifest.disks(), index, this::report);
    }
    for (int i = 0; i < source.disks().size(); i++) {
      BackupTarget.Disk disk = source.disks().get(i);
      Manifest.Disk stored = manifest.disks().get(i);
      long before = writer.storedBytes();
      ChunkList chunks =
          source.reader() instanceof DirectRead direct
              ? direct.upload(disk, index, writer, this::report)
              : DiskUpload.run(
                  (ReplicaReader) source.reader(),
                  disk,
                  stored.chunkSize(),
                  base(disk, stored.chunkSize(), blobs, trees),
                  index,
                  writer,
                  this::report);
      files.put(
          stored.file(),
          chunks.toFile(
              length -> zeros.computeIfAbsent(length, _ -> addZeros(writer, index, length))));
      bytes.put(disk.name(), writer.storedBytes() - before);
    }
    ReplicaState state = source.state();
    if (state != null) {
      for (String name : state.files().keySet()) {
        ByteArrayOutputStream content = new ByteArrayOutputStream();
        source.reader().copyFile(state.id(), name, content);
        files.put(name, file(writer, content.toByteArray(), FILE_BLOB));
      }
    }
    contents = new Tree(files).digest();
    byte[] json = Json.bytes(manifest.encode());
    files.put(Manifest.FILE, file(writer, json, json.length));
    if (files.size() != 1 + source.disks().size() + (state == null ? 0 : state.files().size())) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "two disks of '%s' would have the same file name in the backup".formatted(source.name()),
          "Give their devices distinct names.");
    }
    return new Tree(files);
  }

  /// Null without an intact earlier backup that has this chunk size.
  private DiskUpload.@Nullable Base base(
      BackupTarget.Disk disk, int chunkSize, BlobReader blobs, Map<String, Tree> trees) {
    Earlier earlier = bases.get(disk.name());
    if (earlier == null || earlier.disk.chunkSize() != chunkSize) {
      return null;
    }
    try {
      Tree tree =
          trees.computeIfAbsent(
              earlier.backup.tree(),
              id -> blobs.readTree(Id.parse(id), earlier.backup.manifest().files()));
      return new DiskUpload.Base(
          earlier.snapshot,
          repository.parse(earlier.backup.label(), () -> ChunkList.of(earlier.disk, tree)));
    } catch (DamagedException e) {
      environment.warnings().accept(e.reason() + "; reading all of " + disk.address());
      return null;
    }
  }

  private static Id addZeros(BlobWriter writer, WriterIndex index, int length) {
    Id id = ChunkList.zeros(length);
    if (!index.contains(id, false)) {
      writer.add(new byte[length], _ -> {});
    }
    return id;
  }

  private static Id add(BlobWriter writer, byte[] content) {
    writer.add(content, _ -> {});
    return Id.of(content);
  }

  private static Tree.File file(BlobWriter writer, byte[] content, int blobSize) {
    Tree.FileBuilder file = new Tree.FileBuilder();
    for (int at = 0; at < content.length; at += blobSize) {
      int end = Math.min(content.length, at + blobSize);
      file.add(add(writer, Arrays.copyOfRange(content, at, end)));
    }
    return file.build(content.length);
  }
}
