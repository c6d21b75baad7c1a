// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.io;

import io.varve.ffi.Errno;
import io.varve.ffi.Fd;
import io.varve.ffi.IoMemory;
import io.varve.ffi.IoVector;
import io.varve.ffi.SystemCallException;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;

/// Transfers of any alignment on a descriptor with `O_DIRECT`. Thread-safe.
///
/// Unaligned memory goes through a bounce buffer. A write to a part of a block reads the block
/// first, and excludes all other changes of the file meanwhile. No transfer uses the page cache,
/// because the kernel does not keep it coherent with concurrent direct writes.
public final class DirectIo {
  private static final int MAX_BOUNCE = 1 << 20;
  private static final int MAX_TRANSFER = 1 << 30;
  private static final ThreadLocal<ByteBuffer> BOUNCE =
      ThreadLocal.withInitial(() -> ByteBuffer.allocateDirect(0));

  /// A change of the file.
  @FunctionalInterface
  public interface Change {
    void run() throws IOException;
  }

  private final Fd fd;
  private final int alignment;
  private final boolean fixedSize;
  private final ReentrantReadWriteLock changes = new ReentrantReadWriteLock();
  private final AtomicLong wantedSize = new AtomicLong();

  /// The file is at least this long.
  private volatile long knownSize;

  /// @param alignment of positions, lengths and addresses; a power of two
  /// @param fixedSize true for a block device
  public DirectIo(Fd fd, int alignment, boolean fixedSize) {
    this.fd = fd;
    this.alignment = alignment;
    this.fixedSize = fixedSize;
  }

  /// True if the kernel accepts the transfer as it is.
  boolean accepts(long position, IoVector vector) {
    return ((position | vector.length()) & (alignment - 1)) == 0
        && vector.length() <= MAX_TRANSFER
        && vector.isNative()
        && vector.isAligned(Math.min(alignment, IoMemory.PAGE));
  }

  private static ByteBuffer bounce(int bytes) {
    ByteBuffer buffer = BOUNCE.get();
    if (buffer.capacity() < bytes) {
      buffer = IoMemory.allocate(Integer.highestOneBit(2 * bytes - 1));
      BOUNCE.set(buffer);
    }
    return buffer.slice(0, bytes);
  }

  private int roundUp(int bytes) {
    return (bytes + alignment - 1) & -alignment;
  }

  void read(long position, IoVector target) throws IOException {
    if (accepts(position, target)) {
      readAligned(position, target);
      return;
    }
    for (long done = 0; done < target.length(); ) {
      int head = (int) (position + done) & (alignment - 1);
      int length = (int) Math.min(target.length() - done, MAX_BOUNCE - head);
      ByteBuffer blocks = bounce(roundUp(head + length));
      readAligned(position + done - head, IoVector.of(blocks));
      target.slice(done, length).copyFrom(blocks, head);
      done += length;
    }
  }

  private void readAligned(long position, IoVector target) throws IOException {
    for (long done = 0; done < target.length(); ) {
      int count = fd.preadv(position + done, target.slice(done, target.length() - done));
      done += count;
      // A part of a block is the end of the file, and a read from there would be refused.
      if (count == 0 || count % alignment != 0) {
        Zeros.fill(target.slice(done, target.length() - done));
        return;
      }
    }
  }

  /// Grows the file before a write beyond its end, which ext4 and XFS would run alone. Waiting
  /// writers share one truncation.
  private void extendTo(long end) throws IOException {
    if (fixedSize || end <= knownSize) {
      return;
    }
    wantedSize.accumulateAndGet(end, Math::max);
    synchronized (wantedSize) {
      if (end > knownSize) {
        exclusively(() -> grow(end));
      }
    }
  }

  private void grow(long end) throws IOException {
    long size = fd.stat().size();
    long wanted = Math.max(end, wantedSize.getAndSet(0));
    if (wanted > size) {
      fd.ftruncate(wanted);
    }
    knownSize = Math.max(size, wanted);
  }

  void truncate(long size) throws IOException {
    exclusively(() -> {
      knownSize = 0;
      fd.ftruncate(size);
      knownSize = size;
    });
  }

  void write(long position, IoVector source) throws IOException {
    if (source.length() == 0) {
      return;
    }
    extendTo(position + source.length());
    if (accepts(position, source)) {
      change(() -> writeAligned(position, source));
      return;
    }
    for (long done = 0; done < source.length(); ) {
      long at = position + done;
      int head = (int) at & (alignment - 1);
      int length = (int) Math.min(source.length() - done, MAX_BOUNCE - head);
      ByteBuffer blocks = bounce(roundUp(head + length));
      IoVector part = source.slice(done, length);
      if (blocks.capacity() == length) {
        part.copyTo(blocks, 0);
        change(() -> writeAligned(at, IoVector.of(blocks)));
      } else {
        exclusively(() -> readModifyWrite(at - head, blocks, head, part));
      }
      done += length;
    }
  }

  private void readModifyWrite(long start, ByteBuffer blocks, int head, IoVector part)
      throws IOException {
    int last = blocks.capacity() - alignment;
    readAligned(start, IoVector.of(blocks.slice(0, alignment)));
    if (last > 0) {
      readAligned(start + last, IoVector.of(blocks.slice(last, alignment)));
    }
    part.copyTo(blocks, head);
    long size =
        fixedSize ? Long.MAX_VALUE : Math.max(fd.stat().size(), start + head + part.length());
    writeAligned(start, IoVector.of(blocks));
    if (start + blocks.capacity() > size) {
      fd.ftruncate(size);
    }
  }

  private void exclusively(Change change) throws IOException {
    changes.writeLock().lock();
    try {
      change.run();
    } finally {
      changes.writeLock().unlock();
    }
  }

  /// Uses io_uring although it waits: ext4 locks the file for the whole of a synchronous write into
  /// a hole, but only while an asynchronous one is submitted.
  private void writeAligned(long position, IoVector source) throws IOException {
    int[] result = {0};
    RingPool.run(ring -> ring.add(fd, true, position, source, count -> result[0] = count));
    int done = result[0];
    Errno errno = Errno.of(-done);
    if (done < 0 && errno != Errno.EAGAIN && errno != Errno.EINTR && errno != Errno.EBADF) {
      throw new SystemCallException("pwritev", -done);
    }
    int written = Math.max(0, done) & -alignment;
    if (written < source.length()) {
      fd.pwritev(position + written, source.slice(written, source.length() - written));
    }
  }

  /// Null unless the write is aligned, inside the file, and need not wait.
  @Nullable PendingWrite prepareWrite(long position, IoVector source, Runnable afterwards)
      throws IOException {
    return accepts(position, source) && (fixedSize || position + source.length() <= knownSize)
        ? PendingWrite.under(changes, () -> new PendingWrite(fd, position, source), afterwards)
        : null;
  }

  /// Runs a change of the file that no read-modify-write may undo.
  public void change(Change change) throws IOException {
    changes.readLock().lock();
    try {
      change.run();
    } finally {
      changes.readLock().unlock();
    }
  }
}
