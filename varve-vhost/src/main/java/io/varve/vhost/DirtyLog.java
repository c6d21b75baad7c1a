// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.MemoryFile;
import io.varve.ffi.ipc.SharedMemory;
import java.io.IOException;

/// The bitmap of guest pages that the back end has written during a migration. A page is marked
/// after the write, because the front end clears a bit before it copies the page. Thread-safe.
final class DirtyLog implements AutoCloseable {
  private static final int PAGE_SHIFT = 12;

  /// Covers 256 TiB of guest-physical addresses.
  private static final long MAX_BYTES = 8L << 30;

  private final SharedMemory bits;

  private DirtyLog(SharedMemory bits) {
    this.bits = bits;
  }

  /// Maps the log of a `SET_LOG_BASE`.
  static DirtyLog map(Message message) throws IOException {
    long size = message.payload().getLong(0);
    long offset = message.payload().getLong(Long.BYTES);
    if (size > MAX_BYTES || offset % Integer.BYTES != 0) {
      throw message.invalid("invalid log of %d bytes at offset %d".formatted(size, offset));
    }
    try (MemoryFile file = MemoryFile.adopt(message.descriptor())) {
      SharedMemory bits = file.map(offset, size);
      if (!bits.isSealed()) {
        bits.close();
        throw message.invalid("the log must be a memfd that is sealed against shrinking");
      }
      return new DirtyLog(bits);
    }
  }

  /// @throws BrokenRingException if the log does not cover the range, so that a migration would
  ///   miss the write
  void mark(long address, long length) throws BrokenRingException {
    long first = address >>> PAGE_SHIFT;
    long last = (address + length - 1) >>> PAGE_SHIFT;
    if (last < first || last / Integer.SIZE >= bits.size() / Integer.BYTES) {
      throw new BrokenRingException("the dirty log does not cover address %#x".formatted(address));
    }
    for (long word = first / Integer.SIZE; word <= last / Integer.SIZE; word++) {
      int from = (int) Math.max(first - word * Integer.SIZE, 0);
      int to = (int) Math.min(last - word * Integer.SIZE, Integer.SIZE - 1);
      bits.setBits(word * Integer.BYTES, (-1 << from) & (-1 >>> (Integer.SIZE - 1 - to)));
    }
  }

  @Override
  public void close() {
    bits.close();
  }
}
