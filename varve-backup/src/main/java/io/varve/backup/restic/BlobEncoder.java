// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import com.github.luben.zstd.Zstd;
import com.github.luben.zstd.ZstdCompressCtx;
import java.util.ArrayDeque;
import java.util.Deque;

/// Compresses and encrypts data blobs. It reuses zstd's contexts and buffers, because a new context
/// clears tables that are larger than a chunk. Thread-safe.
final class BlobEncoder implements AutoCloseable {
  /// On the files of a Linux system, level 3 stores 2 % less, and takes 30 % more CPU time.
  private static final int LEVEL = 2;

  /// @param plainLength 0 if the blob is not compressed
  record Sealed(byte[] bytes, int plainLength) {}

  private static final class Compressor {
    final ZstdCompressCtx zstd = new ZstdCompressCtx().setLevel(LEVEL);
    byte[] buffer = {};
  }

  private final Key key;
  private final Deque<Compressor> idle = new ArrayDeque<>();
  private boolean closed;

  BlobEncoder(Key key) {
    this.key = key;
  }

  Sealed encode(byte[] content) {
    Compressor compressor = acquire();
    try {
      int bound = Math.toIntExact(Zstd.compressBound(content.length));
      if (compressor.buffer.length < bound) {
        compressor.buffer = new byte[bound];
      }
      int length =
          compressor.zstd.compressByteArray(
              compressor.buffer, 0, bound, content, 0, content.length);
      return length < content.length
          ? new Sealed(key.seal(compressor.buffer, length), content.length)
          : new Sealed(key.seal(content), 0);
    } finally {
      release(compressor);
    }
  }

  private synchronized Compressor acquire() {
    return idle.isEmpty() ? new Compressor() : idle.pop();
  }

  private synchronized void release(Compressor compressor) {
    if (closed) {
      compressor.zstd.close();
    } else {
      idle.push(compressor);
    }
  }

  /// A context that is in use is freed when its call returns.
  @Override
  public synchronized void close() {
    closed = true;
    while (!idle.isEmpty()) {
      idle.pop().zstd.close();
    }
  }
}
