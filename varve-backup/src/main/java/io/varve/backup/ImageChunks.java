// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.engine.vm.VmBackup;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.Objects;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/// Reads an image in the chunks of a [ChunkList]. It reads as zeros beyond its end. For one thread.
final class ImageChunks {

  private static final long WINDOW = VmBackup.MAP_WINDOW;
  private static final int READ_BYTES = 1 << 20;

  /// For direct I/O.
  private static final int ALIGNMENT = 4096;

  /// One of the maps of a [VmBackup.Image]; null if it is unknown.
  interface BlockMap {
    @Nullable BitSet of(long offset, long length) throws IOException;
  }

  interface Sink {
    /// @param content null if it is all zeros
    void accept(int chunk, byte @Nullable [] content) throws IOException;
  }

  private final VmBackup.Image image;
  private final ChunkList layout;
  private final long size;
  private final ByteBuffer buffer;

  ImageChunks(VmBackup.Image image, ChunkList layout) throws IOException {
    this.image = image;
    this.layout = layout;
    this.size = Math.min(image.size(), layout.size());
    this.buffer =
        ByteBuffer.allocateDirect(Math.max(READ_BYTES, layout.chunkSize()) + ALIGNMENT)
            .alignedSlice(ALIGNMENT);
  }

  /// The chunks that may contain other bytes than zeros.
  BitSet data() throws IOException {
    return Objects.requireNonNull(chunks(image::data, _ -> true));
  }

  /// The chunks that the image's bitmap marks; null if it has none. The result is valid only for
  /// the chunks in `among`: the bitmap is not queried far from them.
  @Nullable BitSet changed(BitSet among) throws IOException {
    return chunks(
        image::changed,
        window -> !among.get(layout.chunkAt(window), layout.chunkAt(window + WINDOW)).isEmpty());
  }

  boolean isZero(int chunk) throws IOException {
    BitSet one = new BitSet();
    one.set(chunk);
    boolean[] zero = {true};
    read(one, (_, content) -> zero[0] = content == null);
    return zero[0];
  }

  /// @param wanted selects windows by their offsets
  private @Nullable BitSet chunks(BlockMap map, LongPredicate wanted) throws IOException {
    BitSet chunks = new BitSet();
    for (long offset = 0; offset < size; offset += WINDOW) {
      if (!wanted.test(offset)) {
        continue;
      }
      BitSet blocks = map.of(offset, Math.min(WINDOW, size - offset));
      if (blocks == null) {
        return null;
      }
      for (int from = blocks.nextSetBit(0); from >= 0; ) {
        int to = blocks.nextClearBit(from);
        chunks.set(
            layout.chunkAt(offset + (long) from * VmBackup.BLOCK),
            layout.chunkAt(offset + (to - 1L) * VmBackup.BLOCK) + 1);
        from = blocks.nextSetBit(to);
      }
    }
    return chunks;
  }

  long bytes(BitSet chunks) {
    return chunks.stream().mapToLong(layout::length).sum();
  }

  /// Passes these chunks to `sink` in order. Neighbours are read together.
  void read(BitSet chunks, Sink sink) throws IOException {
    int most = buffer.capacity() / layout.chunkSize();

    for (int first = chunks.nextSetBit(0); first >= 0; ) {
      int end = first + 1;
      while (end - first < most && chunks.get(end)) {
        end++;
      }
      int length = (int) (Math.min(size, layout.start(end)) - layout.start(first));
      image.read(layout.start(first), buffer.clear().limit(length));
      buffer.rewind();
      for (int chunk = first; chunk < end; chunk++) {
        byte[] content = new byte[layout.length(chunk)];
        buffer.get(content, 0, Math.min(content.length, buffer.remaining()));
        sink.accept(chunk, Zeros.only(ByteBuffer.wrap(content)) ? null : content);
      }
      first = chunks.nextSetBit(end);
    }
  }
}
