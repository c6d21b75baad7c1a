// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.io;

import org.jspecify.annotations.Nullable;

/// Detects sequential reads among all reads of a disk, and decides how far to read ahead. A stream
/// begins with a cache miss, so a cached workload takes no lock here. Thread-safe.
final class SequentialStreams {
  private static final int STREAMS = 8;
  private static final int MIN_REQUESTS = 3;
  private static final int GROWTH = 8;
  private static final long MAX_WINDOW = 8 << 20;

  /// The number of random misses that a stream survives without a request of its own.
  private static final int PATIENCE = 1024;

  /// A range to read ahead, in whole chunks.
  record Window(long start, long end) {}

  private static final class Stream {
    volatile long next = -1;
    long start;
    long ahead;
    long requests;
    long expires;
  }

  private final Stream[] streams = new Stream[STREAMS];
  private long clock;

  SequentialStreams() {
    for (int i = 0; i < STREAMS; i++) {
      streams[i] = new Stream();
    }
  }

  /// Records a read, which may be reported more than once. Returns null if no read-ahead is needed.
  @Nullable Window observe(long offset, long length, boolean cached) {
    return cached && continued(offset) == null ? null : update(offset, length);
  }

  private @Nullable Stream continued(long offset) {
    for (Stream stream : streams) {
      if (stream.next == offset) {
        return stream;
      }
    }
    return null;
  }

  private synchronized @Nullable Window update(long offset, long length) {
    Stream stream = continued(offset);
    if (stream == null) {
      stream = replaceable(offset);
      if (stream == null) {
        return null;
      }
      stream.start = offset;
      stream.ahead = 0;
      stream.requests = 0;
    }
    long next = offset + length;
    stream.next = next;
    boolean sequential = ++stream.requests >= MIN_REQUESTS;
    stream.expires = ++clock + (sequential ? PATIENCE : 0);
    long start = Math.max(stream.ahead, next - next % ChunkCache.CHUNK);
    long end = next + Math.min(MAX_WINDOW, GROWTH * (next - stream.start));
    if (!sequential || start >= end) {
      return null;
    }
    stream.ahead = Math.ceilDiv(end, ChunkCache.CHUNK) * ChunkCache.CHUNK;
    return new Window(start, stream.ahead);
  }

  /// Null if the read is a recent one of a known stream.
  private @Nullable Stream replaceable(long offset) {
    Stream oldest = streams[0];
    for (Stream stream : streams) {
      if (offset < stream.next && offset >= Math.max(stream.start, stream.next - MAX_WINDOW)) {
        return null;
      }
      oldest = stream.expires < oldest.expires ? stream : oldest;
    }
    return oldest;
  }
}
