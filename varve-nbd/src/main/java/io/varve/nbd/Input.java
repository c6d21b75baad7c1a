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

  /// What a unix socket hands over at once.
  private static final int BUSY_BYTES = 256 << 10;

  /// Runs before the peer is waited for: it may be waiting itself.
  interface BeforeWaiting {
    void run() throws IOException;
  }

  private final int most;
  private Wire wire;
  private ByteBuffer bytes;

  /// The buffer has been full, so more may have arrived than it took.
  private boolean busy;

  /// @param most bytes that can be asked for at a time
  Input(Wire wire, int most) {
    this.wire = wire;
    this.most = most;
    this.bytes = ByteBuffer.allocateDirect(Math.min(most, FIRST_BYTES)).limit(0);
  }

  ByteBuffer bytes() {
    return bytes;
  }

  /// The greatest number that [#need] takes.
  int most() {
    return most;
  }

  /// Goes on with another wire.
  void continueOn(Wire next) throws ProtocolException {
    if (bytes.hasRemaining()) {
      throw new ProtocolException("the peer sent more before it was to begin with TLS");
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
        throw new EOFException("the peer ended in the middle of a message");
      }
    }
    return true;
  }

  /// As [#need], where the end of the stream would be an error.
  void require(int count, BeforeWaiting before) throws IOException {
    if (!need(count, before)) {
      throw new EOFException("the peer ended in the middle of a message");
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
    int wanted = busy ? Math.clamp(BUSY_BYTES, count, most) : count;
    if (wanted > bytes.capacity()) {
      int larger = Math.min(most, Math.max(wanted, 2 * bytes.capacity()));
      bytes = ByteBuffer.allocateDirect(larger).put(bytes).flip();
    } else if (count > bytes.capacity() - bytes.position()) {
      bytes.compact().flip();
    }
  }
}
