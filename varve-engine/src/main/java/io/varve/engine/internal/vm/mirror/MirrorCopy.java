// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.vm.VmBackup;
import io.varve.ffi.IoMemory;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.op.Progress;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.BitSet;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.jspecify.annotations.Nullable;

/// Makes a mirror equal to its source, or an original image to a snapshot, and writes only the
/// blocks that differ. A second thread reads ahead.
final class MirrorCopy {
  private static final int BLOCK = VmBackup.BLOCK;
  private static final int BLOCKS_PER_READ = 16;
  private static final int BUFFERS = 4;

  /// The range that one query of the source's maps covers.
  private static final long WINDOW = 1L << 30;

  private record Piece(long offset, CompletableFuture<ByteBuffer> data) {}

  private final VmBackup.Image source;
  private final Chain mirror;
  private final Progress progress;
  private final ByteBuffer zeros = IoMemory.allocate(BLOCK);
  private final ByteBuffer present = IoMemory.allocate(BLOCKS_PER_READ * BLOCK);
  private final Deque<ByteBuffer> free = new ArrayDeque<>();
  private final Deque<Piece> pending = new ArrayDeque<>();
  private long size;
  private boolean written;

  /// @param mirror has at least the size of the source
  MirrorCopy(VmBackup.Image source, Chain mirror, Progress progress) {
    this.source = source;
    this.mirror = mirror;
    this.progress = progress;
    for (int i = 0; i < BUFFERS; i++) {
      free.add(IoMemory.allocate(BLOCKS_PER_READ * BLOCK));
    }
  }

  /// Returns true if a block differed.
  boolean run() throws IOException {
    size = source.size();
    try (ExecutorService reader =
        Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("pull").factory())) {
      for (long offset = 0; offset < size; offset += WINDOW) {
        long length = Math.min(WINDOW, size - offset);
        copyWindow(offset, length, reader);
        progress.advance(offset + length, size);
      }
    }
    return written;
  }

  private void copyWindow(long offset, long length, Executor reader) throws IOException {
    BitSet data = source.data(offset, length);
    BitSet wanted =
        blocksToCompare(data, source.changed(offset, length), (int) Math.ceilDiv(length, BLOCK));
    for (int first = wanted.nextSetBit(0); first >= 0; ) {
      boolean hole = !data.get(first);
      int end = first + 1;
      while (wanted.get(end) && data.get(end) != hole && (hole || end - first < BLOCKS_PER_READ)) {
        end++;
      }
      long at = offset + (long) first * BLOCK;
      int bytes = (int) (offset + Math.min(length, (long) end * BLOCK) - at);
      if (hole) {
        written |= clear(mirror, at, at + bytes);
      } else {
        request(at, bytes, reader);
      }
      first = wanted.nextSetBit(end);
    }
    while (!pending.isEmpty()) {
      storeNext();
    }
  }

  /// A bitmap misses the range that a disk has lost by shrinking and growing again. So all holes
  /// are compared too, and the last clean block with data, which the cut may have split.
  private static BitSet blocksToCompare(BitSet data, @Nullable BitSet changed, int count) {
    BitSet wanted = new BitSet();
    wanted.set(0, count);
    if (changed != null) {
      BitSet clean = (BitSet) data.clone();
      clean.andNot(changed);
      clean.clear(Math.max(0, clean.length() - 1));
      wanted.andNot(clean);
    }
    return wanted;
  }

  /// Returns true if the range had data.
  static boolean clear(Chain mirror, long from, long to) throws IOException {
    boolean cleared = false;
    for (long at = from; at < to; ) {
      ChainExtent extent = mirror.where(GuestOffset.of(at), to - at);
      if (!extent.readsAsZero()) {
        mirror.zero(GuestOffset.of(at), extent.end() - at, ZeroMode.UNMAP);
        cleared = true;
      }
      at = extent.end();
    }
    return cleared;
  }

  private void request(long offset, int length, Executor reader) throws IOException {
    if (free.isEmpty()) {
      storeNext();
    }
    ByteBuffer buffer = free.remove().clear().limit(length);
    pending.add(
        new Piece(offset, CompletableFuture.supplyAsync(() -> read(offset, buffer), reader)));
  }

  private ByteBuffer read(long offset, ByteBuffer buffer) {
    try {
      source.read(offset, buffer);
      return buffer.rewind();
    } catch (IOException e) {
      throw new CompletionException(e);
    }
  }

  private void storeNext() throws IOException {
    Piece piece = pending.remove();
    Waits.requireWanted();
    progress.advance(piece.offset, size);
    try {
      ByteBuffer data = piece.data.join();
      store(piece.offset, data);
      free.add(data);
    } catch (CompletionException e) {
      if (e.getCause() instanceof IOException cause) {
        throw cause;
      }
      throw e;
    }
  }

  private void store(long offset, ByteBuffer data) throws IOException {
    int length = data.limit();
    boolean empty = mirror.readsAsZero(GuestOffset.of(offset), length);
    if (!empty) {
      mirror.read(GuestOffset.of(offset), present.clear().limit(length));
    }
    int unwritten = 0;
    for (int at = 0; at < length; at += BLOCK) {
      int size = Math.min(BLOCK, length - at);
      ByteBuffer block = data.slice(at, size);
      boolean same = block.equals(empty ? zeros.slice(0, size) : present.slice(at, size));
      written |= !same;
      if (same || block.equals(zeros.slice(0, size))) {
        write(offset, data, unwritten, at);
        unwritten = at + size;
        if (!same) {
          mirror.zero(GuestOffset.of(offset + at), size, ZeroMode.UNMAP);
        }
      }
    }
    write(offset, data, unwritten, length);
  }

  private void write(long offset, ByteBuffer data, int from, int to) throws IOException {
    if (from < to) {
      mirror.write(GuestOffset.of(offset + from), data.slice(from, to - from));
    }
  }
}
