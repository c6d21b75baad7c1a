// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.ipc;

import static java.lang.foreign.ValueLayout.JAVA_INT;

import io.varve.ffi.Platform;
import io.varve.ffi.SystemCallException;
import io.varve.ffi.kernel.IpcCalls;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/// A set of descriptors that is readable while one of them is.
public final class Epoll extends Descriptor {
  private static final int EVENT_BYTES = 16;

  /// `struct epoll_event` is packed on x86_64 only.
  private static final int DATA = Platform.require() == Platform.LINUX_X86_64 ? 4 : 8;

  public Epoll() throws SystemCallException {
    super(checked("epoll_create1", IpcCalls.epollCreate()));
  }

  public void add(Descriptor member) throws SystemCallException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment event = arena.allocate(EVENT_BYTES, Long.BYTES);
      event.set(JAVA_INT, 0, POLLIN);
      event.set(JAVA_INT, DATA, member.number());
      checked("epoll_ctl", IpcCalls.epollAdd(number(), member.number(), event.address()));
    }
  }

  public void remove(Descriptor member) throws SystemCallException {
    checked("epoll_ctl", IpcCalls.epollRemove(number(), member.number()));
  }

  /// The number of a readable member, or -1. Readable members take turns.
  public int next() throws SystemCallException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment event = arena.allocate(EVENT_BYTES, Long.BYTES);
      int count = checked("epoll_pwait", IpcCalls.epollNext(number(), event.address()));
      return count == 0 ? -1 : event.get(JAVA_INT, DATA);
    }
  }
}
