// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.io;

import io.varve.ffi.IoMemory;
import io.varve.ffi.IoVector;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// Caches read-ahead data for one disk with direct I/O. All disks of the process share one bounded
/// set of buffers. Thread-safe.
///
/// A chunk is registered before it is read, and a write invalidates its chunks before it returns.
/// So no chunk has data that is older than a completed write.
final class ChunkCache {
  static final int CHUNK = 512 << 10;

  private static final long MAX_BUFFERS =
      Math.min(64 << 20, Runtime.getRuntime().maxMemory() / 8) / CHUNK;

  /// After this time, a chunk that has not been read to its end may lose its buffer.
  private static final long ABANDONED_NANOS = 2_000_000_000L;

  /// The owner of each buffer. Guarded by itself, which is locked before a chunk.
  private static final List<Chunk> OWNERS = new ArrayList<>();

  private final Map<Long, Chunk> chunks = new ConcurrentHashMap<>();

  /// One aligned range of the disk.
  final class Chunk {
    private final long index;
    private final ByteBuffer buffer;
    private final int length;
    private final long created = System.nanoTime();
    private final CompletableFuture<Boolean> loaded = new CompletableFuture<>();
    private volatile boolean consumed;
    private boolean valid = true;

    private Chunk(long index, ByteBuffer buffer, int length) {
      this.index = index;
      this.buffer = buffer;
      this.length = length;
    }

    IoVector target() {
      return IoVector.of(buffer.slice(0, length));
    }

    /// Called once, when nothing writes into [#target] any more.
    void loaded(boolean success) {
      if (!success) {
        invalidate();
      }
      loaded.complete(success);
    }

    private synchronized void invalidate() {
      valid = false;
      consumed = true;
      chunks.remove(index, this);
    }

    private synchronized boolean copy(int from, IoVector target) {
      if (!valid || from + target.length() > length) {
        return false;
      }
      target.copyFrom(buffer, from);
      if (from + target.length() == length) {
        consumed = true;
      }
      return true;
    }

    private boolean isReclaimable(long now) {
      return loaded.isDone() && (consumed || now - created > ABANDONED_NANOS);
    }
  }

  /// Registers a chunk for the caller to load. Null if it is cached, or no buffer is free.
  @Nullable Chunk reserve(long index, int length) {
    synchronized (OWNERS) {
      if (chunks.containsKey(index)) {
        return null;
      }
      long now = System.nanoTime();
      int slot = 0;
      while (slot < OWNERS.size() && !OWNERS.get(slot).isReclaimable(now)) {
        slot++;
      }
      Chunk chunk;
      if (slot < OWNERS.size()) {
        Chunk old = OWNERS.get(slot);
        old.invalidate();
        chunk = new Chunk(index, old.buffer, length);
        OWNERS.set(slot, chunk);
      } else {
        ByteBuffer buffer = slot < MAX_BUFFERS ? allocate() : null;
        if (buffer == null) {
          return null;
        }
        chunk = new Chunk(index, buffer, length);
        OWNERS.add(chunk);
      }
      chunks.put(index, chunk);
      return chunk;
    }
  }

  private static @Nullable ByteBuffer allocate() {
    try {
      return IoMemory.allocate(CHUNK);
    } catch (OutOfMemoryError _) {
      // Reads work without read-ahead.
      return null;
    }
  }

  /// @param wait wait for chunks that are being loaded
  ReadAhead.Result read(long offset, IoVector target, boolean wait) {
    if (chunks.isEmpty()) {
      return ReadAhead.Result.MISS;
    }
    for (long done = 0; done < target.length(); ) {
      Chunk chunk = chunks.get((offset + done) / CHUNK);
      if (chunk == null) {
        return ReadAhead.Result.MISS;
      }
      if (!wait && !chunk.loaded.isDone()) {
        return ReadAhead.Result.LOADING;
      }
      int from = (int) ((offset + done) % CHUNK);
      long length = Math.min(target.length() - done, CHUNK - from);
      if (!chunk.loaded.join() || !chunk.copy(from, target.slice(done, length))) {
        return ReadAhead.Result.MISS;
      }
      done += length;
    }
    return ReadAhead.Result.HIT;
  }

  void invalidate(long offset, long length) {
    if (chunks.isEmpty() || length == 0) {
      return;
    }
    long first = offset / CHUNK;
    long last = (offset + length - 1) / CHUNK;
    if (last - first < MAX_BUFFERS) {
      for (long index = first; index <= last; index++) {
        Chunk chunk = chunks.get(index);
        if (chunk != null) {
          chunk.invalidate();
        }
      }
    } else {
      chunks.values().stream()
          .filter(chunk -> chunk.index >= first && chunk.index <= last)
          .forEach(Chunk::invalidate);
    }
  }
}
