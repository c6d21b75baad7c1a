// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobWriter;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.KnownBlobs;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.replica.SnapshotContent;
import io.varve.image.diff.internal.DiffReader;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.Objects;
import java.util.UUID;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/// Uploads the chunks of one disk that its base lacks. For one thread.
///
/// The changes arrive in ascending order, and may cover only a part of a chunk. The rest is read
/// from the base, which has checksums; those of a new snapshot are stored only after this read.
final class DiskUpload implements DiffReader.Receiver {
  /// An earlier backup of a snapshot that the source still has.
  record Base(UUID snapshot, ChunkList chunks) {}

  private final BlobWriter writer;
  private final ChunkList chunks;
  private final @Nullable SnapshotContent base;

  /// The chunks that are neither in the repository nor uploaded yet.
  private final BitSet missing = new BitSet();

  private final BiConsumer<Long, Long> progress;
  private long done;
  private long total;
  private int current = -1;
  private byte[] buffer = {};
  private int filled;

  private DiskUpload(
      BlobWriter writer,
      ChunkList chunks,
      @Nullable SnapshotContent base,
      BiConsumer<Long, Long> progress) {
    this.writer = writer;
    this.chunks = chunks;
    this.base = base;
    this.progress = progress;
  }

  /// @param base with the given chunk size; null to read all allocated data
  /// @param progress receives the bytes done and in total
  static ChunkList run(
      ReplicaReader reader,
      BackupTarget.Disk disk,
      int chunkSize,
      @Nullable Base base,
      KnownBlobs index,
      BlobWriter writer,
      BiConsumer<Long, Long> progress)
      throws IOException {
    UUID snapshot = disk.snapshot().id();
    ChunkList chunks = new ChunkList(disk.snapshot().size(), chunkSize);
    try (SnapshotChanges changes =
            reader.changes(disk.address(), base == null ? null : base.snapshot, snapshot);
        SnapshotContent before = base == null ? null : reader.open(disk.address(), base.snapshot)) {
      DiskUpload upload = new DiskUpload(writer, chunks, before, progress);
      if (base != null) {
        upload.inherit(base.chunks, index);
      }
      upload.total = changes.summary().dataBytes();
      changes.transfer(0, upload);
      upload.finishChunk();
      if (!upload.missing.isEmpty()) {
        try (SnapshotContent content = reader.open(disk.address(), snapshot)) {
          upload.addMissing(content);
        }
      }
    }
    writer.drain();
    return chunks;
  }

  private void inherit(ChunkList earlier, KnownBlobs index) {
    for (int chunk : earlier.data().get(0, chunks.count()).stream().toArray()) {
      Id id = Objects.requireNonNull(earlier.get(chunk));
      chunks.set(chunk, id);
      if (earlier.length(chunk) != chunks.length(chunk) || !index.contains(id, false)) {
        missing.set(chunk);
      }
    }
  }

  @Override
  public void data(long start, ByteBuffer bytes) {
    ByteBuffer rest = bytes.duplicate();
    for (long at = start; rest.hasRemaining(); ) {
      int length = Math.min(rest.remaining(), seek(at));
      rest.get(buffer, filled, length);
      filled += length;
      at += length;
    }
    done += bytes.remaining();
    progress.accept(done, total);
  }

  @Override
  public void zero(long start, long length) {
    long end = start + length;
    for (long at = start; at < end; ) {
      int chunk = chunks.chunkAt(at);
      if (at == chunks.start(chunk) && end - at >= chunks.length(chunk)) {
        chunks.set(chunk, null);
        missing.clear(chunk);
        at += chunks.length(chunk);
      } else {
        int step = (int) Math.min(end - at, seek(at));
        filled += step;
        at += step;
      }
    }
  }

  /// Fills the chunk of an offset up to that offset, and returns the length of its remainder.
  private int seek(long offset) {
    int chunk = chunks.chunkAt(offset);
    if (chunk != current) {
      finishChunk();
      current = chunk;
      buffer = new byte[chunks.length(chunk)];
      filled = 0;
    }
    fillTo((int) (offset - chunks.start(chunk)));
    return buffer.length - filled;
  }

  private void fillTo(int position) {
    long start = chunks.start(current) + filled;
    if (base != null && position > filled && start < base.size()) {
      int length = (int) Math.min(position - filled, base.size() - start);
      base.read(start, ByteBuffer.wrap(buffer, filled, length));
    }
    filled = position;
  }

  private void finishChunk() {
    if (current >= 0) {
      fillTo(buffer.length);
      add(current, buffer);
      current = -1;
    }
  }

  private void add(int chunk, byte[] content) {
    missing.clear(chunk);
    if (Zeros.only(ByteBuffer.wrap(content))) {
      chunks.set(chunk, null);
    } else {
      writer.add(content, id -> chunks.set(chunk, id));
    }
  }

  private void addMissing(SnapshotContent content) {
    total += missing.stream().mapToLong(chunks::length).sum();
    for (int chunk : missing.stream().toArray()) {
      byte[] data = new byte[chunks.length(chunk)];
      content.read(chunks.start(chunk), ByteBuffer.wrap(data));
      add(chunk, data);
      done += data.length;
      progress.accept(done, total);
    }
  }
}
