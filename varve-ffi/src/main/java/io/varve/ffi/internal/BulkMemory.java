// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.internal;

import io.varve.ffi.kernel.Kernel;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;

/// Native memory for long reads and writes, in pages of 2 MiB where the system has them.
///
/// The first use of a page is a fault, and costs up to 8 µs in a virtual machine. A direct buffer
/// of the JVM is filled with zeros when it is made, so that 8 MiB of it are 2,048 faults at once.
///
/// One thread at a time. It must be closed, and its buffer not be used any more then: that fails
/// with an [IllegalStateException].
public final class BulkMemory implements AutoCloseable {
  private static final int HUGE_PAGE = 2 << 20;

  private final Arena arena = Arena.ofShared();
  private final ByteBuffer bytes;

  /// @throws OutOfMemoryError if the system has no room for it
  public BulkMemory(int size) {
    // Large pages lie at multiples of their size. What is not used of the mapping costs nothing.
    long mapped = (long) size + HUGE_PAGE;
    long start = Kernel.mmap(mapped);
    if (start < 0) {
      throw new OutOfMemoryError("no memory for a buffer of " + size + " bytes");
    }
    long aligned = (start + HUGE_PAGE - 1) & -HUGE_PAGE;
    // Where the system has none, small ones do.
    Kernel.madviseHuge(aligned, size);
    bytes =
        MemorySegment.ofAddress(aligned)
            .reinterpret(size, arena, _ -> Kernel.munmap(start, mapped))
            .asByteBuffer();
  }

  /// All of it, zeroed at first, big-endian.
  public ByteBuffer bytes() {
    return bytes;
  }

  /// Gives the memory back to the system.
  @Override
  public void close() {
    arena.close();
  }
}
