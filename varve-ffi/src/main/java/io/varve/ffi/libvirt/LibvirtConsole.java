// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;

/// The output of a domain's first console, which the daemon forwards as it does for `virsh
/// console`.
///
/// Varve runs no libvirt event loop, so output arrives only during other calls on the connection.
///
/// **Threads.** Those of its [LibvirtConnection].
public final class LibvirtConsole implements AutoCloseable {
  /// `VIR_STREAM_NONBLOCK`
  private static final int NONBLOCK = 1;

  /// The result of `virStreamRecv` if no data has arrived.
  private static final int WOULD_BLOCK = -2;

  private final Library library;
  private MemorySegment pointer;

  private LibvirtConsole(Library library, MemorySegment pointer) {
    this.library = library;
    this.pointer = pointer;
  }

  static LibvirtConsole open(Library library, MemorySegment connection, MemorySegment domain)
      throws LibvirtException {
    MemorySegment stream = library.pointer(Call.NEW_STREAM, connection, NONBLOCK);
    try {
      library.number(Call.OPEN_CONSOLE, domain, MemorySegment.NULL, stream, 0);
    } catch (LibvirtException e) {
      library.invoke(Call.FREE_STREAM, stream);
      throw e;
    }
    return new LibvirtConsole(library, stream);
  }

  /// `virStreamRecv`: up to `limit` bytes of the output that has arrived. It does not wait.
  ///
  /// @throws LibvirtException if the stream has failed, as it may when the domain stops
  public byte[] read(int limit) throws LibvirtException {
    MemorySegment stream = pointer;
    if (stream.address() == 0) {
      throw new IllegalStateException("the console is closed");
    }
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment buffer = arena.allocate(limit);
      int result = (int) library.invoke(Call.RECEIVE, stream, buffer, limit);
      int length = result == WOULD_BLOCK ? 0 : library.checked(result);
      return buffer.asSlice(0, length).toArray(ValueLayout.JAVA_BYTE);
    }
  }

  /// The daemon closes its side when the domain stops or the connection ends.
  @Override
  public void close() {
    if (pointer.address() != 0) {
      library.invoke(Call.FREE_STREAM, pointer);
      pointer = MemorySegment.NULL;
    }
  }
}
