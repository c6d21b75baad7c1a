// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.ipc;

import static java.lang.foreign.ValueLayout.JAVA_LONG;

import io.varve.ffi.Errno;
import io.varve.ffi.SystemCallException;
import io.varve.ffi.kernel.Kernel;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.time.Duration;

/// An eventfd: a counter by which one process wakes another.
public final class EventFd extends Descriptor {
  private static final int RWF_NOWAIT = 8;
  private static final long ONE = Arena.global().allocateFrom(JAVA_LONG, 1).address();

  /// Receives the counts that are read, which nobody uses.
  private static final long SINK = Arena.global().allocate(JAVA_LONG).address();

  private static final long SINK_VECTOR =
      Arena.global().allocateFrom(JAVA_LONG, SINK, Long.BYTES).address();

  private EventFd(int number) {
    super(number);
  }

  public static EventFd create() throws SystemCallException {
    return new EventFd(checked("eventfd", Kernel.eventfd()));
  }

  /// Takes over a received descriptor.
  ///
  /// @throws IOException if it is not an eventfd; the caller still owns it then
  public static EventFd adopt(Descriptor received) throws IOException {
    if (!received.target().equals("anon_inode:[eventfd]")) {
      throw new IOException("the descriptor is not an eventfd");
    }
    return new EventFd(received.release());
  }

  /// Wakes the reader. The peer can make this block, until [#unblock] is called.
  public void signal() {
    // It fails only if the counter is full, and then the reader is woken already.
    Kernel.write(number(), ONE, Long.BYTES);
  }

  /// Resets the counter. Returns false if it was zero.
  public boolean clear() throws SystemCallException {
    // The peer shares O_NONBLOCK and may clear it.
    long result = Kernel.preadv(number(), SINK_VECTOR, 1, -1, RWF_NOWAIT);
    if (result == -Errno.EOPNOTSUPP.number()) {
      // Linux before 5.8.
      result = awaitReadable(Duration.ZERO) ? Kernel.read(number(), SINK, Long.BYTES) : EAGAIN;
    }
    return result != EAGAIN && checked("read", result) > 0;
  }

  /// Releases a thread that is blocked in [#signal] because the peer has filled the counter.
  public void unblock() throws SystemCallException {
    if (!poll(POLLOUT, Duration.ZERO)) {
      clear();
    }
  }
}
