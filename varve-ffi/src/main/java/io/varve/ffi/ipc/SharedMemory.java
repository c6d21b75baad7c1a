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
import java.lang.foreign.MemorySegment;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.util.Objects;

/// A range of a mapped [MemoryFile] that another process may change at any time. Values are
/// little-endian, and offsets are checked.
///
/// **Faults.** Unless it [#isSealed], the file may be truncated beneath the mapping. The JVM then
/// skips the access and throws an [InternalError] a little later; see [#checkFaults].
///
/// **Threads.** Any. Before [#close], all other threads must have finished with it, and with the
/// buffers that it has returned: these do not notice that the memory is gone.
public final class SharedMemory implements AutoCloseable {
  private static final VarHandle SHORT = JAVA_SHORT.varHandle();
  private static final VarHandle INT = JAVA_INT.varHandle();

  /// All accesses go through this constant, which the compiler reduces to plain loads and stores
  /// even without type profiles. A segment for each mapping would cost several virtual calls each.
  private static final MemorySegment ALL = MemorySegment.NULL.reinterpret(Long.MAX_VALUE);

  private final Mapping mapping;
  private final long address;
  private final long size;

  private static final class Mapping {
    final long start;
    final long length;
    final boolean sealed;
    boolean closed;

    Mapping(long start, long length, boolean sealed) {
      this.start = start;
      this.length = length;
      this.sealed = sealed;
    }
  }

  private SharedMemory(Mapping mapping, long address, long size) {
    this.mapping = mapping;
    this.address = address;
    this.size = size;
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
    return new SharedMemory(new Mapping(start, mapped, sealed), start + skipped, length);
  }

  private long locate(long offset, long length) {
    if (mapping.closed) {
      throw new IllegalStateException("the memory is unmapped");
    }
    return address + Objects.checkFromIndexSize(offset, length, size);
  }

  /// Throws the [InternalError] of an earlier access by this thread now, so that it cannot surface
  /// in unrelated code.
  public static void checkFaults() {
    // HotSpot delivers it on the return from a native method, and this is a cheap one.
    boolean _ = Thread.holdsLock(SHORT);
  }

  public long size() {
    return size;
  }

  /// True if no access can fault: the file cannot shrink, and needs no reserved huge pages.
  public boolean isSealed() {
    return mapping.sealed;
  }

  /// A view of a part. It is unmapped together with the whole.
  public SharedMemory slice(long offset, long length) {
    return new SharedMemory(mapping, locate(offset, length), length);
  }

  /// @param alignment a power of two
  public boolean isAligned(int alignment) {
    return (address & (alignment - 1)) == 0;
  }

  /// A direct buffer over a part.
  public ByteBuffer buffer(long offset, int length) {
    return ALL.asSlice(locate(offset, length), length).asByteBuffer();
  }

  public int getUnsignedByte(long offset) {
    return Byte.toUnsignedInt(ALL.get(JAVA_BYTE, locate(offset, Byte.BYTES)));
  }

  public void putByte(long offset, int value) {
    ALL.set(JAVA_BYTE, locate(offset, Byte.BYTES), (byte) value);
  }

  public int getUnsignedShort(long offset) {
    return Short.toUnsignedInt(ALL.get(JAVA_SHORT_UNALIGNED, locate(offset, Short.BYTES)));
  }

  public void putShort(long offset, int value) {
    ALL.set(JAVA_SHORT_UNALIGNED, locate(offset, Short.BYTES), (short) value);
  }

  /// An atomic read of an aligned value, ordered before later accesses.
  public int getUnsignedShortAcquire(long offset) {
    return Short.toUnsignedInt((short) SHORT.getAcquire(ALL, locate(offset, Short.BYTES)));
  }

  /// An atomic write of an aligned value, ordered after earlier accesses.
  public void putShortRelease(long offset, int value) {
    // Not setRelease: until that is compiled, HotSpot on x86 uses a 16-bit exchange for it, and
    // crashes if that instruction faults. An aligned plain store is a single instruction.
    VarHandle.releaseFence();
    ALL.set(JAVA_SHORT, locate(offset, Short.BYTES), (short) value);
  }

  public int getInt(long offset) {
    return ALL.get(JAVA_INT_UNALIGNED, locate(offset, Integer.BYTES));
  }

  public void putInt(long offset, int value) {
    ALL.set(JAVA_INT_UNALIGNED, locate(offset, Integer.BYTES), value);
  }

  public long getLong(long offset) {
    return ALL.get(JAVA_LONG_UNALIGNED, locate(offset, Long.BYTES));
  }

  public void putLong(long offset, long value) {
    ALL.set(JAVA_LONG_UNALIGNED, locate(offset, Long.BYTES), value);
  }

  /// Atomically sets bits of an aligned 32-bit word.
  ///
  /// @throws IllegalStateException unless it [#isSealed]: the JVM does not survive a fault here
  public void setBits(long offset, int bits) {
    if (!mapping.sealed) {
      throw new IllegalStateException("atomic updates need sealed memory");
    }
    int _ = (int) INT.getAndBitwiseOr(ALL, locate(offset, Integer.BYTES), bits);
  }

  /// Unmaps the whole mapping. Idempotent.
  @Override
  public void close() {
    if (!mapping.closed) {
      mapping.closed = true;
      Kernel.munmap(mapping.start, mapping.length);
    }
  }
}
