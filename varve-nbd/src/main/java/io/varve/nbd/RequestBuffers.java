// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.ffi.IoMemory;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// The data buffers of one connection's requests in flight. The caller synchronizes.
final class RequestBuffers {
  /// The most that a connection keeps in flight, unless a single request is larger.
  private static final long MAX_IN_USE = 64 << 20;

  /// Enough for the header of any reply.
  private static final int HEADER_ROOM = 64;

  private static final int OVERHEAD = HEADER_ROOM + IoMemory.PAGE;

  /// Memory whose data is aligned for direct I/O, and follows room for a header.
  static final class Buffer {
    private final ByteBuffer memory;
    private final int start;

    private Buffer(ByteBuffer memory) {
      this.memory = memory;
      this.start =
          HEADER_ROOM + (-memory.alignmentOffset(HEADER_ROOM, IoMemory.PAGE) & IoMemory.PAGE - 1);
    }

    ByteBuffer data(int length) {
      return memory.slice(start, length);
    }

    ByteBuffer withHeader(int header, int length) {
      return memory.slice(start - header, header + length);
    }
  }

  private final MemoryBudget.Account account;

  /// By capacity.
  private final Map<Integer, Deque<Buffer>> idle = new HashMap<>();

  private long allocated;
  private long inUse;

  RequestBuffers(MemoryBudget.Account account) {
    this.account = account;
  }

  /// Returns null if the connection or the server has used up its budget.
  @Nullable Buffer take(int length) {
    int capacity = OVERHEAD + Math.max(IoMemory.PAGE, Integer.highestOneBit(2 * length - 1));
    if (inUse > 0 && inUse + capacity > MAX_IN_USE) {
      return null;
    }
    Buffer buffer = idle.computeIfAbsent(capacity, _ -> new ArrayDeque<>()).pollFirst();
    if (buffer == null) {
      if (allocated + capacity > 2 * MAX_IN_USE) {
        freeIdle();
      }
      ByteBuffer memory = account.tryAllocateSpare(capacity);
      if (memory == null) {
        return null;
      }
      allocated += capacity;
      buffer = new Buffer(memory);
    }
    inUse += capacity;
    return buffer;
  }

  void put(Buffer buffer) {
    inUse -= buffer.memory.capacity();
    idle.computeIfAbsent(buffer.memory.capacity(), _ -> new ArrayDeque<>()).addFirst(buffer);
  }

  boolean anyInUse() {
    return inUse > 0;
  }

  /// Returns the unused buffers to the server's budget.
  void freeIdle() {
    idle.clear();
    account.release(allocated - inUse);
    allocated = inUse;
  }
}
