// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.io;

import io.varve.ffi.IoVector;
import io.varve.image.threads.IoWorkers;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Reads ahead of a disk's sequential reads. Thread-safe.
///
/// It follows guest offsets, so it works across layers and fragments, where the kernel's read-ahead
/// sees random reads. The data goes into the page cache, or with direct I/O into a [ChunkCache].
public final class ReadAhead {
  private static final int MAX_WORKERS = 32;

  /// Whether a read was served from data that had been read ahead.
  public enum Result {
    HIT,
    LOADING,
    MISS
  }

  private final ChainIo chain;
  private final SequentialStreams streams = new SequentialStreams();
  private final ChunkCache cache = new ChunkCache();
  private final IoWorkers workers = new IoWorkers(MAX_WORKERS);

  public ReadAhead(ChainIo chain) {
    this.chain = chain;
  }

  /// Serves a read from the chunk cache. Only a [Result#HIT] has filled `target`.
  ///
  /// @param wait wait for data that is on its way, instead of returning [Result#LOADING]
  public Result read(long offset, IoVector target, boolean wait) {
    return cache.read(offset, target, wait);
  }

  /// Records a read, and reads ahead in the background if it continues a sequence.
  ///
  /// @param cached the read needed no waiting
  public void observe(long offset, long length, boolean cached) {
    SequentialStreams.Window window = streams.observe(offset, length, cached);
    if (window == null) {
      return;
    }
    long end = Math.min(window.end(), chain.size());
    for (long at = window.start(); at < end; at += ChunkCache.CHUNK) {
      start(at, (int) Math.min(ChunkCache.CHUNK, end - at));
    }
  }

  private void start(long offset, int length) {
    if (workers.isBusy()) {
      return;
    }
    if (!chain.isDirect()) {
      workers.execute(() -> prefetch(offset, length));
      return;
    }
    ChunkCache.Chunk chunk = cache.reserve(offset / ChunkCache.CHUNK, length);
    if (chunk != null) {
      workers.execute(() -> load(offset, chunk));
    }
  }

  private void prefetch(long offset, int length) {
    try {
      if (!chain.plan(offset, length).prefetch()) {
        chain.read(offset, IoVector.of(ByteBuffer.allocate(length)));
      }
    } catch (IOException | RuntimeException _) {
      // The guest's own read reports the error, if it gets that far.
    }
  }

  private void load(long offset, ChunkCache.Chunk chunk) {
    boolean success = false;
    try {
      chain.read(offset, chunk.target());
      success = true;
    } catch (IOException | RuntimeException _) {
      // The guest's own read reports the error, if it gets that far.
    } finally {
      chunk.loaded(success);
    }
  }

  /// Called after each change of the disk, before it returns to its caller.
  public void invalidate(long offset, long length) {
    cache.invalidate(offset, length);
  }
}
