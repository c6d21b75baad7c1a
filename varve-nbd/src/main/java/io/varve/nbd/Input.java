// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;

/// What has come from a peer and is not used up yet.
///
/// Bytes are taken from the buffer itself: those between its position and its limit have arrived.
/// One thread uses it.
final class Input {
  /// Enough for a guest that is idle, as most of a thousand clones are.
  private static final int FIRST_BYTES = 16 << 10;

  /// Runs before the peer is waited for: it may be waiting itself.
  interface BeforeWaiting {
    void run() throws IOException;
  }

  private final int most;
  private final MemoryBudget.Account memory;
  private Wire wire;
  private ByteBuffer bytes;

  /// The buffer has been full, so more may have arrived than it took.
  private boolean busy;

  /// @param most bytes that can be asked for at a time
  Input(Wire wire, int most) {
    this(wire, most, MemoryBudget.unlimited());
  }

  Input(Wire wire, int most, MemoryBudget.Account memory) {
    this.memory = memory;
    this.wire = wire;
    this.most = most;
    this.bytes = memory.allocate(Math.min(most, FIRST_BYTES), 0).limit(0);
  }

  ByteBuffer bytes() {
    return bytes;
  }

  /// Grows the buffer towards `count` bytes as far as the budget allows. Returns how many of them
  /// it can hold.
  int fit(int count) {
    int wanted = Math.min(count, most);
    if (wanted > bytes.capacity()
        && !tryGrow(Math.clamp(2L * bytes.capacity(), wanted, most))
        && bytes.capacity() < MemoryBudget.MEDIUM) {
      tryGrow(Math.min(most, MemoryBudget.MEDIUM));
    }
    return Math.min(count, bytes.capacity());
  }

  private boolean tryGrow(int capacity) {
    ByteBuffer larger = memory.tryAllocate(capacity, bytes.capacity());
    if (larger != null) {
      bytes = larger.put(bytes).flip();
    }
    return larger != null;
  }

  /// Goes on with another wire.
  void continueOn(Wire next) throws ProtocolException {
    if (bytes.hasRemaining()) {
      throw new ProtocolException("the peer sent data before the TLS handshake");
    }
    wire = next;
  }

  /// Waits until so many bytes have arrived. False if the stream ends before the first of them.
  boolean need(int count, BeforeWaiting before) throws IOException {
    if (bytes.remaining() >= count) {
      return true;
    }
    makeRoom(count);
    before.run();
    while (bytes.remaining() < count) {
      int start = bytes.position();
      int end = bytes.limit();
      bytes.limit(bytes.capacity()).position(end);
      int got;
      try {
        got = wire.read(bytes);
        busy |= !bytes.hasRemaining();
      } finally {
        bytes.limit(bytes.position()).position(start);
      }
      if (got < 0) {
        if (!bytes.hasRemaining()) {
          return false;
        }
        throw new EOFException("the peer disconnected in the middle of a message");
      }
    }
    return true;
  }

  /// As [#need], where the end of the stream would be an error.
  void require(int count, BeforeWaiting before) throws IOException {
    if (!need(count, before)) {
      throw new EOFException("the peer disconnected in the middle of a message");
    }
  }

  /// Takes bytes that nobody wants.
  void skip(long count, BeforeWaiting before) throws IOException {
    long left = count;
    while (left > 0) {
      require(1, before);
      int part = (int) Math.min(left, bytes.remaining());
      bytes.position(bytes.position() + part);
      left -= part;
    }
  }

  private void makeRoom(int count) {
    if (count > most) {
      throw new IllegalArgumentException(count + " bytes are more than " + most);
    }
    if (!bytes.hasRemaining()) {
      bytes.position(0).limit(0);
    }
    fit(busy ? Math.max(count, MemoryBudget.MEDIUM) : count);
    if (count > bytes.capacity()) {
      bytes = memory.allocate(count, bytes.capacity()).put(bytes).flip();
    } else if (count > bytes.capacity() - bytes.position()) {
      bytes.compact().flip();
    }
  }
}
