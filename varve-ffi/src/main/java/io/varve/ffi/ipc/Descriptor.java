// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.ipc;

import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;

import io.varve.ffi.Errno;
import io.varve.ffi.SystemCallException;
import io.varve.ffi.kernel.Kernel;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;

/// An owned file descriptor. One that was received has this class until a subclass adopts it.
///
/// **Threads.** Any, but [#close] must not overlap another call.
public sealed class Descriptor implements AutoCloseable
    permits Epoll, EventFd, MemoryFile, UnixSocket {
  static final short POLLIN = 1;
  static final short POLLOUT = 4;
  static final short POLLRDHUP = 0x2000;
  static final long EAGAIN = -Errno.EAGAIN.number();

  private final AtomicInteger number;

  Descriptor(int number) {
    this.number = new AtomicInteger(number);
  }

  /// @throws IllegalStateException if it is closed or adopted
  public final int number() {
    int open = number.get();
    if (open < 0) {
      throw new IllegalStateException("the descriptor is closed");
    }
    return open;
  }

  /// Transfers ownership to the caller.
  final int release() {
    return number.getAndSet(-1);
  }

  final Path link() {
    return Path.of("/proc/self/fd/" + number());
  }

  /// The kernel's name for the open file, such as `socket:[123]`.
  final String target() throws IOException {
    return Files.readSymbolicLink(link()).toString();
  }

  /// Returns false if it has not become readable in time.
  public final boolean awaitReadable(Duration timeout) throws SystemCallException {
    return poll(POLLIN, timeout);
  }

  final boolean poll(short events, Duration timeout) throws SystemCallException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment pollfd = arena.allocate(JAVA_LONG);
      pollfd.set(JAVA_INT, 0, number());
      pollfd.set(JAVA_SHORT, Integer.BYTES, events);
      MemorySegment time =
          arena.allocateFrom(JAVA_LONG, timeout.toSeconds(), timeout.toNanosPart());
      long result;
      do {
        result = Kernel.ppoll(pollfd.address(), 1, time.address());
      } while (result == -Errno.EINTR.number());
      return checked("ppoll", result) > 0;
    }
  }

  static int checked(String call, long result) throws SystemCallException {
    if (result < 0) {
      throw new SystemCallException(call, (int) -result);
    }
    return (int) result;
  }

  /// Idempotent. Linux frees the number even if the call fails, and no data is written through it.
  @Override
  public final void close() {
    int open = release();
    if (open >= 0) {
      Kernel.close(open);
    }
  }
}
