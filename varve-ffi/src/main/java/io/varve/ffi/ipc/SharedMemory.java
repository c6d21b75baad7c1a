// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.ipc;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_INT_UNALIGNED;
import static java.lang.foreign.ValueLayout.JAVA_LONG_UNALIGNED;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;
import static java.lang.foreign.ValueLayout.JAVA_SHORT_UNALIGNED;

import io.varve.ffi.SystemCallException;
import io.varve.ffi.kernel.IpcCalls;
import io.varve.ffi.kernel.Kernel;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;

/// A range of a mapped [MemoryFile] that another process may change at any time. Values are
/// little-endian, and offsets are checked.
///
/// **Faults.** Unless it [#isSealed], the file may be truncated beneath the mapping. The JVM then
/// skips the access and throws an [InternalError] a little later; see [#checkFaults].
///
/// **Threads.** Any. After [#close], accesses from Java throw [IllegalStateException], but no
/// system call may still be using one of its buffers.
public final class SharedMemory implements AutoCloseable {
  private static final VarHandle SHORT = JAVA_SHORT.varHandle();
  private static final VarHandle INT = JAVA_INT.varHandle();

  private final Arena arena;
  private final MemorySegment bytes;
  private final boolean sealed;

  private SharedMemory(Arena arena, MemorySegment bytes, boolean sealed) {
    this.arena = arena;
    this.bytes = bytes;
    this.sealed = sealed;
  }

  static SharedMemory map(int fd, long offset, long length, long page, boolean sealed)
      throws SystemCallException {
    long skipped = offset % page;
    long mapped = Math.ceilDiv(skipped + length, page) * page;
    long start = Kernel.mmapShared(fd, offset - skipped, mapped);
    if (start < 0) {
      throw new SystemCallException("mmap", (int) -start);
    }
    IpcCalls.madviseNoDump(start, mapped);
    Arena arena = Arena.ofShared();
    MemorySegment bytes =
        MemorySegment.ofAddress(start + skipped)
            .reinterpret(length, arena, _ -> Kernel.munmap(start, mapped));
    return new SharedMemory(arena, bytes, sealed);
  }

  /// Throws the [InternalError] of an earlier access by this thread now, so that it cannot surface
  /// in unrelated code.
  public static void checkFaults() {
    // HotSpot delivers it on the return from a native method, and this is a cheap one.
    boolean _ = Thread.holdsLock(SHORT);
  }

  public long size() {
    return bytes.byteSize();
  }

  /// True if no access can fault: the file cannot shrink, and needs no reserved huge pages.
  public boolean isSealed() {
    return sealed;
  }

  /// A view of a part. It is unmapped together with the whole.
  public SharedMemory slice(long offset, long length) {
    return new SharedMemory(arena, bytes.asSlice(offset, length), sealed);
  }

  /// @param alignment a power of two
  public boolean isAligned(int alignment) {
    return (bytes.address() & (alignment - 1)) == 0;
  }

  /// A direct buffer over a part.
  public ByteBuffer buffer(long offset, int length) {
    return bytes.asSlice(offset, length).asByteBuffer();
  }

  public int getUnsignedByte(long offset) {
    return Byte.toUnsignedInt(bytes.get(JAVA_BYTE, offset));
  }

  public void putByte(long offset, int value) {
    bytes.set(JAVA_BYTE, offset, (byte) value);
  }

  public int getUnsignedShort(long offset) {
    return Short.toUnsignedInt(bytes.get(JAVA_SHORT_UNALIGNED, offset));
  }

  public void putShort(long offset, int value) {
    bytes.set(JAVA_SHORT_UNALIGNED, offset, (short) value);
  }

  /// An atomic read of an aligned value, ordered before later accesses.
  public int getUnsignedShortAcquire(long offset) {
    return Short.toUnsignedInt((short) SHORT.getAcquire(bytes, offset));
  }

  /// An atomic write of an aligned value, ordered after earlier accesses.
  public void putShortRelease(long offset, int value) {
    SHORT.setRelease(bytes, offset, (short) value);
  }

  public int getInt(long offset) {
    return bytes.get(JAVA_INT_UNALIGNED, offset);
  }

  public void putInt(long offset, int value) {
    bytes.set(JAVA_INT_UNALIGNED, offset, value);
  }

  public long getLong(long offset) {
    return bytes.get(JAVA_LONG_UNALIGNED, offset);
  }

  public void putLong(long offset, long value) {
    bytes.set(JAVA_LONG_UNALIGNED, offset, value);
  }

  /// Atomically sets bits of an aligned 32-bit word.
  ///
  /// @throws IllegalStateException unless it [#isSealed]: the JVM does not survive a fault here
  public void setBits(long offset, int bits) {
    if (!sealed) {
      throw new IllegalStateException("atomic updates need sealed memory");
    }
    int _ = (int) INT.getAndBitwiseOr(bytes, offset, bits);
  }

  /// Unmaps the whole mapping. Call it once.
  @Override
  public void close() {
    arena.close();
  }
}
