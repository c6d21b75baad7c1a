// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.replica.SnapshotContent;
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
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/// Makes a mirror equal to its source, or an original image to a snapshot, and writes only the
/// blocks that differ. A second thread reads ahead.
final class MirrorCopy {
  private static final int BLOCK = VmBackup.BLOCK;
  private static final int BLOCKS_PER_READ = 16;
  private static final int BUFFERS = 4;
  private static final long WINDOW = VmBackup.MAP_WINDOW;

  /// The most that a kill makes the next copy write again.
  private static final long FLUSH_BYTES = 256L << 20;

  private record Piece(long offset, CompletableFuture<ByteBuffer> data) {}

  /// The source's maps of one window; see [VmBackup.Image].
  private record Window(long offset, long length, BitSet data, @Nullable BitSet changed) {
    /// The holes, and the blocks that may have changed.
    BitSet wanted() {
      BitSet wanted = new BitSet();
      wanted.set(0, (int) Math.ceilDiv(length, BLOCK));
      if (changed != null) {
        wanted.andNot(data);
        wanted.or(changed);
      }
      return wanted;
    }

    long bytesToRead() {
      BitSet read = wanted();
      read.and(data);
      long padding =
          read.length() == Math.ceilDiv(length, BLOCK) ? Math.floorMod(-length, BLOCK) : 0;
      return (long) read.cardinality() * BLOCK - padding;
    }
  }

  private final VmBackup.Image source;
  private final Chain mirror;
  private final Progress progress;
  private final ByteBuffer zeros = IoMemory.allocate(BLOCK);
  private final ByteBuffer present = IoMemory.allocate(BLOCKS_PER_READ * BLOCK);
  private final Deque<ByteBuffer> free = new ArrayDeque<>();
  private final Deque<Piece> pending = new ArrayDeque<>();
  private final LongConsumer pace;
  private long done;
  private long total;
  private long unflushed;
  private boolean written;

  /// @param mirror has at least the size of the source
  /// @param progress counts the data that is read
  /// @param pace is called with the length of each read before it, and may wait
  MirrorCopy(VmBackup.Image source, Chain mirror, Progress progress, LongConsumer pace) {
    this.pace = pace;
    this.source = source;
    this.mirror = mirror;
    this.progress = progress;
    for (int i = 0; i < BUFFERS; i++) {
      free.add(IoMemory.allocate(BLOCKS_PER_READ * BLOCK));
    }
  }

  /// Returns true if a block differed.
  boolean run() throws IOException {
    long size = source.size();
    List<Window> windows = new ArrayList<>();
    for (long offset = 0; offset < size; offset += WINDOW) {
      Waits.requireWanted();
      long length = Math.min(WINDOW, size - offset);
      windows.add(
          new Window(offset, length, source.data(offset, length), source.changed(offset, length)));
    }
    markTruncated(windows);
    total = windows.stream().mapToLong(Window::bytesToRead).sum();
    progress.advance(0, total);
    try (ExecutorService reader = newReader()) {
      for (Window window : windows) {
        copy(window, reader);
      }
    }
    return written;
  }

  /// Compares only these ranges, which are ascending and start at a block.
  void run(List<SnapshotContent.Extent> ranges) throws IOException {
    total = ranges.stream().mapToLong(SnapshotContent.Extent::length).sum();
    progress.advance(0, total);
    try (ExecutorService reader = newReader()) {
      for (SnapshotContent.Extent range : ranges) {
        for (long at = 0; at < range.length(); at += BLOCKS_PER_READ * BLOCK) {
          request(
              range.offset() + at,
              (int) Math.min(BLOCKS_PER_READ * BLOCK, range.length() - at),
              reader);
        }
      }
      while (!pending.isEmpty()) {
        storeNext();
      }
    }
  }

  private static ExecutorService newReader() {
    return Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("pull").factory());
  }

  private void copy(Window window, Executor reader) throws IOException {
    long offset = window.offset;
    long length = window.length;
    BitSet data = window.data;
    BitSet wanted = window.wanted();
    for (int first = wanted.nextSetBit(0); first >= 0; ) {
      boolean hole = !data.get(first);
      int end = first + 1;
      if (hole) {
        // Every hole is wanted.
        end = data.length() > first ? data.nextSetBit(first) : wanted.length();
      }
      while (!hole && wanted.get(end) && data.get(end) && end - first < BLOCKS_PER_READ) {
        end++;
      }
      long at = offset + (long) first * BLOCK;
      long bytes = offset + Math.min(length, (long) end * BLOCK) - at;
      if (hole) {
        written |= clear(mirror, at, at + bytes);
      } else {
        request(at, (int) bytes, reader);
      }
      first = wanted.nextSetBit(end);
    }
    while (!pending.isEmpty()) {
      storeNext();
    }
  }

  /// A bitmap misses the range that a disk has lost by shrinking and growing again, and QEMU may
  /// still report it as data. Its clean blocks read as zeros, so the cut is in or after the last
  /// clean block that does not.
  private void markTruncated(List<Window> windows) throws IOException {
    for (Window window : windows.reversed()) {
      BitSet changed = window.changed;
      if (changed == null) {
        continue;
      }
      for (int block = window.data.length() - 1;
          block >= 0;
          block = window.data.previousSetBit(block - 1)) {
        long at = window.offset + (long) block * BLOCK;
        int length = (int) Math.min(BLOCK, window.offset + window.length - at);
        if (!changed.get(block) && !mirror.readsAsZero(GuestOffset.of(at), length)) {
          changed.set(block);
          Waits.requireWanted();
          source.read(at, present.clear().limit(length));
          if (!present.rewind().equals(zeros.slice(0, length))) {
            return;
          }
        }
      }
    }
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
    pace.accept(length);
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
    try {
      ByteBuffer data = piece.data.join();
      store(piece.offset, data);
      done += data.limit();
      free.add(data);
      progress.advance(done, total);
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
      unflushed += to - from;
      if (unflushed >= FLUSH_BYTES) {
        mirror.flush();
        unflushed = 0;
      }
    }
  }
}
