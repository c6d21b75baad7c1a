// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import com.github.luben.zstd.ZstdOutputStreamNoFinalizer;
import io.varve.ffi.crypto.Libcrypto;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Deduplicates, compresses and encrypts blobs in parallel, and uploads them in packs. An index
/// file follows every 256 MiB, so that a retry skips that data. For one thread.
public final class BlobWriter implements AutoCloseable {
  private static final int PACK_BYTES = 16 << 20;
  private static final int PACK_BLOBS = 8192;
  private static final int HEADER_ENTRY = 9 + Id.LENGTH;
  private static final int LARGEST_TRAILER =
      PACK_BLOBS * HEADER_ENTRY + Key.OVERHEAD + Integer.BYTES;

  /// Enough unless a pack's last blob has more than 1 MiB.
  private static final int BUFFER_BYTES = PACK_BYTES + (1 << 20) + Key.OVERHEAD + LARGEST_TRAILER;

  /// Enough for the packs of a backup in which little has changed.
  private static final int SMALL_BUFFER_BYTES = 1 << 20;

  private static final long INDEX_BYTES = 256 << 20;

  /// Keeps an index file below restic's limit of 8 MiB.
  private static final int INDEX_BLOBS = 32_768;

  private static final int UPLOADS = 2;

  /// @param sealed null if the blob is already stored
  private record Encoded(
      Id id, boolean tree, byte @Nullable [] sealed, int plainLength, Consumer<Id> receiver) {}

  /// A blob in the open pack.
  private record Entry(Id id, boolean tree, int length, int plainLength) {}

  private record Uploaded(List<Blob> blobs, ByteBuffer buffer) {}

  private final ResticRepository repository;
  private final KnownBlobs index;
  private final SharedLock lock;
  private final BlobEncoder encoder;
  private final Tasks<Encoded> encoders;
  private final Tasks<Uploaded> uploads;

  /// The data blobs that are in a pack which is not uploaded yet.
  private final Set<Id> inFlight = new HashSet<>();

  private final List<List<Blob>> unindexed = new ArrayList<>();

  /// Packs outlive a young collection, so new buffers for each would fill the old generation.
  private final Deque<ByteBuffer> spareBuffers = new ArrayDeque<>();

  private List<Entry> pack = new ArrayList<>();
  private ByteBuffer packContent = ByteBuffer.allocate(0);
  private long storedBytes;

  /// @param index has the blobs that need no upload, and receives the new ones
  /// @param heartbeat see [Tasks]
  public BlobWriter(
      ResticRepository repository, KnownBlobs index, SharedLock lock, Runnable heartbeat) {
    this.lock = lock;
    this.repository = repository;
    this.index = index;
    this.encoder = new BlobEncoder(repository.key());
    int threads = Math.min(4, Runtime.getRuntime().availableProcessors());
    this.encoders = new Tasks<>("backup", threads, 4 * threads, this::append, heartbeat);
    this.uploads = new Tasks<>("upload", UPLOADS, UPLOADS, this::uploaded, heartbeat);
  }

  /// Adds a data blob, and takes ownership of the array.
  ///
  /// @param receiver gets its id in this thread, in the order of the calls, by the end of [#drain]
  public void add(byte[] content, Consumer<Id> receiver) {
    encoders.submit(() -> encode(content, receiver));
  }

  /// Adds a verified blob of another pack, as it is stored there.
  void copy(Blob blob, byte[] sealed) {
    if (!pack.isEmpty() && pack.getLast().tree != blob.tree()) {
      closePack();
    }
    append(new Encoded(blob.id(), blob.tree(), sealed, blob.plainLength(), _ -> {}));
  }

  /// Makes everything that is in a pack durable and indexed.
  public void flush() {
    closePack();
    uploads.finish();
    writeIndex();
  }

  public void drain() {
    encoders.finish();
  }

  /// The bytes that the blobs added so far take in new packs.
  public long storedBytes() {
    return storedBytes;
  }

  /// Adds the tree, and makes everything durable and indexed.
  public Id finish(Tree tree, Instant modified) throws IOException {
    drain();
    // A pack has blobs of one type.
    closePack();
    Encoded encoded = encode(tree, modified);
    append(encoded);
    flush();
    return encoded.id;
  }

  /// The tree of a million chunks has 67 MB, so it is compressed as it is written.
  private Encoded encode(Tree tree, Instant modified) throws IOException {
    int runs = tree.files().values().stream().mapToInt(Tree.File::runs).sum();
    ByteArrayOutputStream compressed = new ByteArrayOutputStream((64 << 10) + 36 * runs);
    int[] length = {0};
    Id id;
    try (Libcrypto.Sha256 hash = Crypto.library().sha256();
        OutputStream zstd =
            new ZstdOutputStreamNoFinalizer(compressed, ResticRepository.COMPRESSION_LEVEL)) {
      tree.encode(
          modified,
          new OutputStream() {
            @Override
            public void write(int value) throws IOException {
              write(new byte[] {(byte) value}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int offset, int count) throws IOException {
              hash.write(bytes, offset, count);
              length[0] = Math.addExact(length[0], count);
              zstd.write(bytes, offset, count);
            }
          });
      id = Id.of(hash);
    }
    return new Encoded(
        id, true, repository.key().seal(compressed.toByteArray()), length[0], _ -> {});
  }

  private Encoded encode(byte[] content, Consumer<Id> receiver) {
    Id id = Id.of(content);
    if (index.contains(id, false)) {
      return new Encoded(id, false, null, 0, receiver);
    }
    BlobEncoder.Sealed sealed = encoder.encode(content);
    return new Encoded(id, false, sealed.bytes(), sealed.plainLength(), receiver);
  }

  private void append(Encoded blob) {
    blob.receiver.accept(blob.id);
    byte[] sealed = blob.sealed;
    if (sealed == null
        || index.contains(blob.id, blob.tree)
        || (!blob.tree && !inFlight.add(blob.id))) {
      return;
    }
    pack.add(new Entry(blob.id, blob.tree, sealed.length, blob.plainLength));
    if (packContent.remaining() < sealed.length + LARGEST_TRAILER) {
      int needed = packContent.position() + sealed.length + LARGEST_TRAILER;
      int capacity = needed <= SMALL_BUFFER_BYTES ? SMALL_BUFFER_BYTES : BUFFER_BYTES;
      packContent = ByteBuffer.allocate(Math.max(needed, capacity)).put(packContent.flip());
    }
    packContent.put(sealed);
    storedBytes += sealed.length;
    if (packContent.position() >= PACK_BYTES || pack.size() == PACK_BLOBS) {
      closePack();
    }
  }

  private void closePack() {
    if (!pack.isEmpty()) {
      List<Entry> blobs = pack;
      ByteBuffer content = packContent;
      pack = new ArrayList<>();
      packContent = ByteBuffer.allocate(0);
      uploads.submit(() -> upload(blobs, content));
      packContent = Objects.requireNonNullElse(spareBuffers.poll(), packContent);
    }
  }

  /// A pack is `blobs || sealed header || length of that header`.
  private Uploaded upload(List<Entry> blobs, ByteBuffer content) {
    ByteBuffer header =
        ByteBuffer.allocate(blobs.size() * HEADER_ENTRY).order(ByteOrder.LITTLE_ENDIAN);
    for (Entry blob : blobs) {
      header.put((byte) ((blob.tree ? 1 : 0) | (blob.plainLength == 0 ? 0 : 2)));
      header.putInt(blob.length);
      if (blob.plainLength != 0) {
        header.putInt(blob.plainLength);
      }
      header.put(blob.id.bytes());
    }
    byte[] sealedHeader = repository.key().seal(Arrays.copyOf(header.array(), header.position()));
    content.order(ByteOrder.LITTLE_ENDIAN).put(sealedHeader).putInt(sealedHeader.length).flip();
    Id id = Id.of(content);
    repository.writePack(id, content);

    List<Blob> entries = new ArrayList<>();
    long offset = 0;
    for (Entry blob : blobs) {
      entries.add(new Blob(blob.id, blob.tree, id, offset, blob.length, blob.plainLength));
      offset += blob.length;
    }
    return new Uploaded(entries, content);
  }

  private void uploaded(Uploaded result) {
    spareBuffers.add(result.buffer.clear());
    List<Blob> blobs = result.blobs;
    for (Blob blob : blobs) {
      index.add(blob);
      inFlight.remove(blob.id());
    }
    unindexed.add(blobs);
    if (unindexed.stream().mapToLong(each -> each.getLast().end()).sum() >= INDEX_BYTES
        || unindexed.stream().mapToInt(List::size).sum() >= INDEX_BLOBS) {
      writeIndex();
    }
  }

  /// Indexes the packs that are uploaded so far.
  public void writeIndex() {
    if (!unindexed.isEmpty()) {
      // Without the lock, a prune may have deleted these packs.
      lock.confirm();
      repository.write(ResticRepository.INDEX, IndexFile.encode(unindexed));
      unindexed.clear();
    }
  }

  @Override
  public void close() {
    encoders.close();
    uploads.close();
    encoder.close();
  }
}
