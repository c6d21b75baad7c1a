// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.socket;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/// Asks the kernel about descriptors, with memory for one result. One thread uses it.
final class SocketCalls implements AutoCloseable {
  private static final int SOL_SOCKET = 1;

  /// Bytes for a result.
  private static final int ROOM = 128;

  // int getsockopt(int fd, int level, int name, void *value, socklen_t *length);
  private static final MethodHandle GETSOCKOPT =
      link("getsockopt", JAVA_INT, JAVA_INT, JAVA_INT, ADDRESS, ADDRESS);

  private final Arena arena = Arena.ofConfined();
  private final MemorySegment result = arena.allocate(ROOM, Long.BYTES);
  private final MemorySegment length = arena.allocate(JAVA_INT);

  static MethodHandle link(String function, MemoryLayout... arguments) {
    Linker linker = Linker.nativeLinker();
    return linker.downcallHandle(
        linker.defaultLookup().findOrThrow(function), FunctionDescriptor.of(JAVA_INT, arguments));
  }

  /// Valid until the next call. Zeros if another thread has closed the socket.
  ByteBuffer option(int fd, int name) {
    ByteBuffer value = cleared();
    try {
      int _ = (int) GETSOCKOPT.invokeExact(fd, SOL_SOCKET, name, result, length);
    } catch (Throwable impossible) {
      throw new LinkageError("getsockopt", impossible);
    }
    return value;
  }

  private ByteBuffer cleared() {
    length.set(JAVA_INT, 0, ROOM);
    return result.fill((byte) 0).asByteBuffer().order(ByteOrder.nativeOrder());
  }

  @Override
  public void close() {
    arena.close();
  }
}
