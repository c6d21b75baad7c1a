// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/// Limits the buffer memory of all connections of a server.
///
/// No connection waits for memory or fails for lack of it. One that is denied a larger buffer
/// serves its requests in smaller parts. Large buffers may use only half of the budget, so that
/// stuck or idle clients that hold them leave medium ones for the others.
///
/// The budget is touched only when a buffer grows or a connection ends. Thread-safe.
final class MemoryBudget {
  /// The largest buffer that may use the whole budget. A unix socket transfers this much at once.
  static final int MEDIUM = 256 << 10;

  private final long limit;
  private final AtomicLong used = new AtomicLong();

  MemoryBudget(long limit) {
    this.limit = limit;
  }

  /// Half of the heap's limit, which is also the JVM's default limit for direct buffers.
  static MemoryBudget standard() {
    return new MemoryBudget(Runtime.getRuntime().maxMemory() / 2);
  }

  static Account unlimited() {
    return new MemoryBudget(Long.MAX_VALUE).account();
  }

  long used() {
    return used.get();
  }

  Account account() {
    return new Account();
  }

  /// The buffers of one connection. Thread-safe.
  final class Account implements AutoCloseable {
    private final AtomicLong own = new AtomicLong();

    /// Allocates a buffer, or returns null if the budget does not allow it.
    ///
    /// @param replaced the capacity of a buffer that the caller drops for it
    @Nullable ByteBuffer tryAllocate(int bytes, int replaced) {
      return tryAllocate(bytes, replaced, bytes > MEDIUM ? limit / 2 : limit);
    }

    /// Allocates an additional buffer for a concurrent request. It counts as a large one.
    @Nullable ByteBuffer tryAllocateSpare(int bytes) {
      return tryAllocate(bytes, 0, limit / 2);
    }

    private @Nullable ByteBuffer tryAllocate(int bytes, int replaced, long ceiling) {
      int more = bytes - replaced;
      if (charge(more) <= ceiling) {
        try {
          return ByteBuffer.allocateDirect(bytes);
        } catch (OutOfMemoryError _) {
          // The JVM's limit is lower than the budget. The caller uses smaller parts.
        }
      }
      charge(-more);
      return null;
    }

    /// Allocates a small buffer that the connection cannot work without, even beyond the budget.
    ByteBuffer allocate(int bytes, int replaced) {
      ByteBuffer buffer = ByteBuffer.allocateDirect(bytes);
      charge(bytes - replaced);
      return buffer;
    }

    /// Notes that buffers with this total capacity were dropped.
    void release(long bytes) {
      charge(-bytes);
    }

    private long charge(long bytes) {
      own.addAndGet(bytes);
      return used.addAndGet(bytes);
    }

    @Override
    public void close() {
      charge(-own.get());
    }
  }
}
