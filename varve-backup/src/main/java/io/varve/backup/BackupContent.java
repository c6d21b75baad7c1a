// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.Tasks;
import io.varve.engine.DamagedException;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.replica.DataEstimate;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.vm.VmBackup;
import io.varve.image.diff.internal.DiffReader;
import io.varve.image.diff.internal.DiskDigest;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/// One disk of a backup. Random reads go through a cache of chunks, and sequential ones read ahead.
/// Thread-safe.
final class BackupContent implements SnapshotContent {
  private static final int CACHE_BYTES = 64 << 20;
  private static final int BATCH_BYTES = 4 << 20;
  private static final int PARALLEL_BATCHES = 4;

  private final ResticRepository repository;
  private final BlobReader blobs;
  private final ChunkList chunks;
  private final String label;
  private final LinkedHashMap<Id, byte[]> cache = new LinkedHashMap<>(16, 0.75f, true);

  /// The chunk after the last ones that were fetched, and their number.
  private int expected = -1;

  private int readAhead = 1;

  private interface ChunkSink {
    /// @param content valid until this returns
    void accept(int chunk, byte[] content) throws IOException;
  }

  BackupContent(ResticRepository repository, BlobReader blobs, ChunkList chunks, String label) {
    this.repository = repository;
    this.blobs = blobs;
    this.chunks = chunks;
    this.label = label;
  }

  @Override
  public long size() {
    return chunks.size();
  }

  private void requireInside(long offset, long length) {
    if (offset < 0 || length < 0 || offset > size() - length) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "%d bytes at %d are outside the %d bytes of %s".formatted(length, offset, size(), label),
          "");
    }
  }

  @Override
  public synchronized void read(long offset, ByteBuffer dst) {
    requireInside(offset, dst.remaining());
    for (long at = offset; dst.hasRemaining(); ) {
      int chunk = chunks.chunkAt(at);
      int start = (int) (at - chunks.start(chunk));
      int length = Math.min(dst.remaining(), chunks.length(chunk) - start);
      Id id = chunks.get(chunk);
      if (id == null) {
        Zeros.fill(dst.slice(dst.position(), length));
        dst.position(dst.position() + length);
      } else {
        dst.put(cached(chunk, id), start, length);
      }
      at += length;
    }
  }

  private int batchChunks() {
    return Math.max(1, BATCH_BYTES / chunks.chunkSize());
  }

  private byte[] cached(int chunk, Id id) {
    if (!cache.containsKey(id)) {
      readAhead = chunk == expected ? Math.min(2 * readAhead, batchChunks()) : 1;
      expected = Math.min(chunk + readAhead, chunks.count());
      cache.putAll(blobs.readAvailable(ids(IntStream.range(chunk, expected).toArray())));
    }
    byte[] content = content(chunk, cache);
    cache.put(id, content);
    while (cache.size() > CACHE_BYTES / chunks.chunkSize()) {
      cache.pollFirstEntry();
    }
    return content;
  }

  private List<Id> ids(int[] batch) {
    return Arrays.stream(batch).mapToObj(chunks::get).filter(Objects::nonNull).toList();
  }

  /// Reads the chunk by itself unless it is among those that were fetched.
  private byte[] content(int chunk, Map<Id, byte[]> fetched) {
    Id id = Objects.requireNonNull(chunks.get(chunk));
    try {
      byte[] content = Objects.requireNonNullElseGet(fetched.get(id), () -> blobs.read(id));
      if (content.length != chunks.length(chunk)) {
        throw repository.damaged("blob " + id.abbreviated() + " has another length");
      }
      return content;
    } catch (DamagedException e) {
      throw new DamagedException(
          e.code(),
          "%d bytes at offset %d of %s are lost: %s"
              .formatted(chunks.length(chunk), chunks.start(chunk), label, e.reason()),
          e.cure(),
          e);
    }
  }

  private boolean hasData(int chunk) {
    return chunks.get(chunk) != null;
  }

  private int[] dataChunks() {
    return chunks.data().stream().toArray();
  }

  /// Passes chunks with data to `sink` in order, and downloads ahead of it.
  private void stream(int[] wanted, ChunkSink sink) throws IOException {
    record Batch(int[] chunks, Map<Id, byte[]> fetched) {}
    // Chunks outlive a young collection, so new arrays for each would fill the old generation.
    Queue<byte[]> spare = new ConcurrentLinkedQueue<>();
    IntFunction<byte[]> arrays =
        length -> {
          byte[] array = length == chunks.chunkSize() ? spare.poll() : null;
          return array == null ? new byte[length] : array;
        };
    Tasks.Sink<Batch> deliver =
        batch -> {
          for (int chunk : batch.chunks) {
            try {
              sink.accept(chunk, content(chunk, batch.fetched));
            } catch (IOException e) {
              throw new UncheckedIOException(e);
            }
          }
          batch.fetched.values().stream()
              .filter(array -> array.length == chunks.chunkSize())
              .forEach(spare::add);
        };
    try (Tasks<Batch> tasks =
        new Tasks<>("download", PARALLEL_BATCHES, PARALLEL_BATCHES, deliver, () -> {})) {
      for (int at = 0; at < wanted.length; at += batchChunks()) {
        int[] batch = Arrays.copyOfRange(wanted, at, Math.min(wanted.length, at + batchChunks()));
        tasks.submit(() -> new Batch(batch, blobs.readAvailable(ids(batch), arrays)));
      }
      tasks.finish();
    } catch (UncheckedIOException e) {
      throw Objects.requireNonNull(e.getCause());
    }
  }

  @Override
  public List<Extent> map(long offset, long length) {
    requireInside(offset, length);
    List<Extent> extents = new ArrayList<>();
    for (long at = offset; at < offset + length; ) {
      int chunk = chunks.chunkAt(at);
      long end = Math.min(offset + length, chunks.start(chunk + 1));
      if (chunks.get(chunk) != null) {
        boolean adjacent =
            !extents.isEmpty() && extents.getLast().offset() + extents.getLast().length() == at;
        long start = adjacent ? extents.removeLast().offset() : at;
        extents.add(new Extent(start, end - start));
      }
      at = end;
    }
    return extents;
  }

  @Override
  public List<Extent> differences(VmBackup.Image image) throws IOException {
    ImageChunks other = new ImageChunks(image, chunks);
    BitSet data = other.data();
    BitSet different = chunks.data();
    other.read(
        data,
        (chunk, content) ->
            different.set(
                chunk,
                !Objects.equals(chunks.get(chunk), content == null ? null : Id.of(content))));
    List<Extent> extents = new ArrayList<>();
    for (int from = different.nextSetBit(0); from >= 0; ) {
      int to = different.nextClearBit(from);
      extents.add(
          new Extent(chunks.start(from), Math.min(size(), chunks.start(to)) - chunks.start(from)));
      from = different.nextSetBit(to);
    }
    return extents;
  }

  @Override
  public String digest() {
    DiskDigest.Incremental digest = new DiskDigest.Incremental(size());
    readAll((chunk, content) -> digest.add(chunks.start(chunk), ByteBuffer.wrap(content)));
    return HexFormat.of().formatHex(digest.finish());
  }

  @Override
  public void verify() {
    readAll((_, _) -> {});
  }

  private void readAll(ChunkSink sink) {
    try {
      stream(dataChunks(), sink);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// Fails if a chunk is in no index. Reads no data.
  private void requireIndexed() {
    for (int chunk : dataChunks()) {
      if (!blobs.isIndexed(Objects.requireNonNull(chunks.get(chunk)))) {
        content(chunk, Map.of());
      }
    }
  }

  /// The chunks that differ from those of a base.
  ///
  /// @param base not larger, and with the same chunk size; null for the whole disk
  SnapshotChanges changes(String fingerprint, @Nullable ChunkList base) {
    requireIndexed();
    int[] changed = (base == null ? chunks.data() : chunks.differences(base)).stream().toArray();
    long dataBytes = Arrays.stream(changed).filter(this::hasData).mapToLong(chunks::length).sum();
    return new SnapshotChanges() {
      /// The index in `changed` of the next chunk to pass on.
      private int next;

      @Override
      public Summary summary() {
        return new Summary(size(), base == null ? 0 : base.size(), dataBytes, fingerprint);
      }

      @Override
      public long estimateStoredBytes() {
        return DataEstimate.of(
            BackupContent.this,
            Arrays.stream(changed)
                .filter(each -> hasData(each))
                .mapToObj(each -> new Extent(chunks.start(each), chunks.length(each)))
                .toList());
      }

      @Override
      public void transfer(long from, DiffReader.Receiver sink) throws IOException {
        int first = chunks.chunkAt(from);
        stream(
            Arrays.stream(changed).filter(each -> each >= first && hasData(each)).toArray(),
            (chunk, content) -> {
              passHoles(chunk, from, sink);
              int skip = Math.clamp(from - chunks.start(chunk), 0, content.length);
              if (skip < content.length) {
                sink.data(
                    chunks.start(chunk) + skip,
                    ByteBuffer.wrap(content).slice(skip, content.length - skip));
              }
            });
        passHoles(chunks.count(), from, sink);
      }

      private void passHoles(int end, long from, DiffReader.Receiver sink) throws IOException {
        for (; next < changed.length && changed[next] < end; next++) {
          int chunk = changed[next];
          if (!hasData(chunk) && chunks.start(chunk) >= from) {
            sink.zero(chunks.start(chunk), chunks.length(chunk));
          }
        }
      }

      @Override
      public void close() {}
    };
  }

  @Override
  public synchronized void close() {
    cache.clear();
  }
}
