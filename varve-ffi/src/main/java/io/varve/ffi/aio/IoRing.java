// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.aio;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import io.varve.ffi.Errno;
import io.varve.ffi.Fd;
import io.varve.ffi.IoVector;
import io.varve.ffi.kernel.Kernel;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.VarHandle;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.ClosedChannelException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/// An io_uring instance for vectored reads and writes (`io_uring(7)`). One thread at a time uses
/// it.
///
/// A descriptor cannot be closed between [#add] and [#submit]. From then on the kernel has its own
/// reference to the file, so the descriptor's number may be reused.
public final class IoRing implements AutoCloseable {
  /// Set this system property to `false` to use threads instead.
  public static final String PROPERTY = "varve.io_uring";

  private static final VarHandle INT = JAVA_INT.varHandle();
  private static final byte OP_READV = 1;
  private static final byte OP_WRITEV = 2;
  private static final int ENTER_GETEVENTS = 1;
  private static final int REGISTER_IOWQ_MAX_WORKERS = 19;
  private static final long OFFSET_SQES = 0x10000000L;
  private static final int SQE_BYTES = 64;
  private static final int CQE_BYTES = 16;

  /// `SINGLE_MMAP`, `SUBMIT_STABLE` and `NATIVE_WORKERS`: Linux 5.12.
  private static final int REQUIRED_FEATURES = 1 | 1 << 2 | 1 << 9;

  /// The kernel's threads for file systems without asynchronous reads. Its default is 4 per CPU.
  private static final int KERNEL_WORKERS = 64;

  // Offsets in `struct io_uring_params`.
  private static final int PARAMS_BYTES = 120;
  private static final int CQ_ENTRIES = 4;
  private static final int FEATURES = 20;
  private static final int SQ_TAIL = 44;
  private static final int SQ_ARRAY = 64;
  private static final int CQ_HEAD = 80;
  private static final int CQ_TAIL = 84;
  private static final int CQ_CQES = 100;

  private static final Set<String> REPORTED = ConcurrentHashMap.newKeySet();

  /// The kernel lacks io_uring, or a sysctl or seccomp forbids it.
  private static volatile boolean unavailable;

  /// Receives the result of a transfer. It must not use the ring.
  @FunctionalInterface
  public interface Callback {
    /// @param result the number of bytes, which may be short, or the negated error number
    void done(int result);
  }

  /// Keeps the buffers reachable while the kernel uses them.
  private record Transfer(IoVector vector, Callback callback) {}

  private final int descriptor;
  private final int entries;
  private final MemorySegment rings;
  private final MemorySegment sqes;
  private final long sqTail;
  private final long cqHead;
  private final long cqTail;
  private final long cqes;
  private final int cqMask;
  private final ByteBuffer iovecs = structure(IoVector.MAX_BUFFERS * IoVector.IOVEC_BYTES);
  private final long iovecsAddress = address(iovecs);
  private final @Nullable Transfer[] transfers;
  private final int[] freeSlots;
  private final List<Fd> unsubmitted = new ArrayList<>();
  private int free;
  private int tail;
  private int iovecsUsed;

  private IoRing(int descriptor, ByteBuffer params, MemorySegment rings, MemorySegment sqes) {
    this.descriptor = descriptor;
    this.entries = params.getInt(0);
    this.rings = rings;
    this.sqes = sqes;
    this.sqTail = params.getInt(SQ_TAIL);
    this.cqHead = params.getInt(CQ_HEAD);
    this.cqTail = params.getInt(CQ_TAIL);
    this.cqes = params.getInt(CQ_CQES);
    this.cqMask = params.getInt(CQ_ENTRIES) - 1;
    this.transfers = new Transfer[entries];
    this.freeSlots = new int[entries];
    for (; free < entries; free++) {
      freeSlots[free] = free;
      rings.set(JAVA_INT, params.getInt(SQ_ARRAY) + (long) free * Integer.BYTES, free);
    }
  }

  /// False if [#open] is known to fail.
  public static boolean isEnabled() {
    return !unavailable && !"false".equals(System.getProperty(PROPERTY));
  }

  /// Returns null if io_uring is disabled, or the process has no resources left for it.
  ///
  /// @param entries the most transfers in flight
  public static @Nullable IoRing open(int entries) {
    if (!isEnabled()) {
      return null;
    }
    ByteBuffer params = structure(PARAMS_BYTES);
    int fd = (int) Kernel.ioUringSetup(entries, address(params));
    if (fd < 0) {
      Errno errno = Errno.of(-fd);
      unavailable = errno == Errno.ENOSYS || errno == Errno.EPERM || errno == Errno.EACCES;
      reportFallback(errno.reason());
      return null;
    }
    unavailable = (params.getInt(FEATURES) & REQUIRED_FEATURES) != REQUIRED_FEATURES;
    long ringBytes =
        Math.max(
            params.getInt(SQ_ARRAY) + (long) params.getInt(0) * Integer.BYTES,
            params.getInt(CQ_CQES) + (long) params.getInt(CQ_ENTRIES) * CQE_BYTES);
    MemorySegment rings = unavailable ? null : map(fd, 0, ringBytes);
    MemorySegment sqes =
        rings == null ? null : map(fd, OFFSET_SQES, (long) params.getInt(0) * SQE_BYTES);
    if (rings == null || sqes == null) {
      unmap(rings);
      Kernel.close(fd);
      reportFallback(unavailable ? "Linux is older than 5.12" : "cannot map its queues");
      return null;
    }
    // Before Linux 5.15 this fails, and the default applies.
    ByteBuffer limits = structure(2 * Integer.BYTES).putInt(0, KERNEL_WORKERS);
    try {
      Kernel.ioUringRegister(fd, REGISTER_IOWQ_MAX_WORKERS, address(limits), 2);
    } finally {
      Reference.reachabilityFence(limits);
    }
    return new IoRing(fd, params, rings, sqes);
  }

  /// Logs why a caller uses threads instead of a ring, once for each reason.
  public static void reportFallback(String reason) {
    if (REPORTED.add(reason)) {
      System.getLogger("io.varve.ffi")
          .log(
              System.Logger.Level.WARNING, "cannot use io_uring, so threads do the I/O: " + reason);
    }
  }

  private static ByteBuffer structure(int bytes) {
    return ByteBuffer.allocateDirect(bytes).order(ByteOrder.nativeOrder());
  }

  private static long address(ByteBuffer buffer) {
    return MemorySegment.ofBuffer(buffer).address();
  }

  @SuppressWarnings("restricted")
  private static @Nullable MemorySegment map(int fd, long offset, long bytes) {
    long address = Kernel.mmapShared(fd, offset, bytes);
    return address < 0 ? null : MemorySegment.ofAddress(address).reinterpret(bytes);
  }

  private static void unmap(@Nullable MemorySegment mapping) {
    if (mapping != null) {
      Kernel.munmap(mapping.address(), mapping.byteSize());
    }
  }

  /// Readable while there are completions to [#reap].
  public int descriptor() {
    return descriptor;
  }

  /// How many more transfers can be added.
  public int freeSlots() {
    return free;
  }

  /// Queues a transfer in a free slot. Call [#submit] before anything that may block.
  ///
  /// @param vector a [native][IoVector#isNative] one
  /// @param callback gets `EBADF` at once if the file is closed
  public void add(Fd file, boolean write, long position, IoVector vector, Callback callback) {
    if (free == 0) {
      throw new IllegalStateException("the ring is full");
    }
    if (!write) {
      vector.requireWritable();
    }
    if (iovecsUsed + vector.count() > IoVector.MAX_BUFFERS) {
      submit();
    }
    int first = iovecsUsed * IoVector.IOVEC_BYTES;
    vector.describe(iovecs, first);
    int fd;
    try {
      fd = file.retain(write);
    } catch (ClosedChannelException _) {
      callback.done(-Errno.EBADF.number());
      return;
    }
    unsubmitted.add(file);
    iovecsUsed += vector.count();
    int slot = freeSlots[--free];
    transfers[slot] = new Transfer(vector, callback);
    // The other fields of an entry stay zero.
    long sqe = sqe(tail++);
    sqes.set(JAVA_BYTE, sqe, write ? OP_WRITEV : OP_READV);
    sqes.set(JAVA_INT, sqe + 4, fd);
    sqes.set(JAVA_LONG, sqe + 8, position);
    sqes.set(JAVA_LONG, sqe + 16, iovecsAddress + first);
    sqes.set(JAVA_INT, sqe + 24, vector.count());
    sqes.set(JAVA_LONG, sqe + 32, slot);
  }

  private long sqe(int number) {
    return (long) (number & (entries - 1)) * SQE_BYTES;
  }

  /// Hands the queued transfers to the kernel. Those that it refuses fail at once.
  public void submit() {
    int left = unsubmitted.size();
    if (left == 0) {
      return;
    }
    INT.setRelease(rings, sqTail, tail);
    long result;
    do {
      result = Kernel.ioUringEnter(descriptor, left, 0, 0);
      left -= (int) Math.max(0, result);
    } while (left > 0 && (result > 0 || result == -Errno.EINTR.number()));
    unsubmitted.forEach(Fd::release);
    unsubmitted.clear();
    iovecsUsed = 0;
    // The kernel reads entries only during the call, so the rest can be taken back.
    for (; left > 0; left--) {
      finish((int) sqes.get(JAVA_LONG, sqe(--tail) + 32), -Errno.EAGAIN.number());
      INT.setRelease(rings, sqTail, tail);
    }
  }

  /// Runs the callbacks of the finished transfers, without a system call.
  public void reap() {
    int head = rings.get(JAVA_INT, cqHead);
    while (head != (int) INT.getAcquire(rings, cqTail)) {
      long cqe = cqes + (long) (head & cqMask) * CQE_BYTES;
      int slot = (int) rings.get(JAVA_LONG, cqe);
      int result = rings.get(JAVA_INT, cqe + 8);
      INT.setRelease(rings, cqHead, ++head);
      finish(slot, result);
    }
  }

  private void finish(int slot, int result) {
    Transfer transfer = Objects.requireNonNull(transfers[slot]);
    transfers[slot] = null;
    freeSlots[free++] = slot;
    transfer.callback.done(result);
  }

  /// Submits, and waits until all transfers have finished.
  public void drain() {
    submit();
    for (reap(); free < entries; reap()) {
      long result = Kernel.ioUringEnter(descriptor, 0, entries - free, ENTER_GETEVENTS);
      if (result < 0 && result != -Errno.EINTR.number()) {
        // The kernel still uses the buffers, so giving up is not an option.
        LockSupport.parkNanos(1_000_000);
      }
    }
  }

  /// Drains the ring and frees it. Call it once.
  @Override
  public void close() {
    drain();
    unmap(sqes);
    unmap(rings);
    Kernel.close(descriptor);
  }
}
