// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.aio;

import io.varve.ffi.Errno;
import io.varve.ffi.SystemCallException;
import io.varve.ffi.kernel.Kernel;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/// Waits until a descriptor is readable or another thread calls [#wake].
///
/// **Threads.** One thread calls [#await] and [#close]. Any thread calls [#wake].
public final class Poller implements AutoCloseable {
  /// The most descriptors that one call can wait for.
  public static final int MAX_DESCRIPTORS = 16;

  private static final int POLLFD_BYTES = 8;
  private static final short POLLIN = 1;
  private static final long NANOS_PER_SECOND = 1_000_000_000;

  // Offsets in `memory`.
  private static final int ONE = 0;
  private static final int COUNTER = 8;
  private static final int TIMESPEC = 16;
  private static final int POLLFDS = 32;

  private final ByteBuffer memory =
      ByteBuffer.allocateDirect(POLLFDS + (MAX_DESCRIPTORS + 2) * POLLFD_BYTES)
          .order(ByteOrder.nativeOrder())
          .putLong(ONE, 1);
  private final long address = MemorySegment.ofBuffer(memory).address();
  private final int event;
  private boolean closed;

  public Poller() throws SystemCallException {
    long result = Kernel.eventfd();
    if (result < 0) {
      throw new SystemCallException("eventfd", (int) -result);
    }
    event = (int) result;
  }

  /// Returns a bit for each of `descriptors` that is readable or has failed. May return 0 early.
  ///
  /// @param timeoutNanos negative for no limit
  /// @param ring one more descriptor, which has no bit; negative for none
  public int await(long timeoutNanos, int ring, int... descriptors) throws SystemCallException {
    int count = descriptors.length;
    if (count > MAX_DESCRIPTORS) {
      throw new IllegalArgumentException("cannot wait for " + count + " descriptors");
    }
    for (int i = 0; i < count; i++) {
      watch(i, descriptors[i]);
    }
    watch(count, event);
    watch(count + 1, ring);
    memory
        .putLong(TIMESPEC, timeoutNanos / NANOS_PER_SECOND)
        .putLong(TIMESPEC + Long.BYTES, timeoutNanos % NANOS_PER_SECOND);
    long result =
        Kernel.ppoll(address + POLLFDS, count + 2, timeoutNanos < 0 ? 0 : address + TIMESPEC);
    if (result < 0 && result != -Errno.EINTR.number()) {
      throw new SystemCallException("ppoll", (int) -result);
    }
    if (isReady(count)) {
      Kernel.read(event, address + COUNTER, Long.BYTES);
    }
    int ready = 0;
    for (int i = 0; i < count; i++) {
      ready |= isReady(i) ? 1 << i : 0;
    }
    return ready;
  }

  private void watch(int index, int descriptor) {
    int at = POLLFDS + index * POLLFD_BYTES;
    memory.putInt(at, descriptor).putShort(at + 4, POLLIN).putShort(at + 6, (short) 0);
  }

  private boolean isReady(int index) {
    return memory.getShort(POLLFDS + index * POLLFD_BYTES + 6) != 0;
  }

  /// Ends the current or the next [#await]. Does nothing after [#close].
  public synchronized void wake() {
    if (!closed) {
      Kernel.write(event, address + ONE, Long.BYTES);
    }
  }

  @Override
  public synchronized void close() {
    if (!closed) {
      closed = true;
      Kernel.close(event);
    }
  }
}
