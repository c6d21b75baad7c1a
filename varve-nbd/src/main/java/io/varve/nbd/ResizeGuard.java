// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.part.ForwardingExport;
import io.varve.nbd.protocol.ErrorNumber;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.locks.ReadWriteLock;

/// Keeps the requests of a disk apart from its resizes.
///
/// The disk may shrink after the server has checked a range. So each request checks its range again
/// under the lock.
final class ResizeGuard extends ForwardingExport {
  private final ReadWriteLock lock;

  private ResizeGuard(Export disk, ReadWriteLock lock) {
    super(disk);
    this.lock = lock;
  }

  /// A disk that keeps its size gets no guard, and its requests take no further lock.
  ///
  /// @param lock shared by all connections to the disk
  static Export around(Export disk, ReadWriteLock lock) {
    return disk.resizable() ? new ResizeGuard(disk, lock) : disk;
  }

  private interface Pass extends AutoCloseable {
    @Override
    void close();
  }

  /// Keeps resizes waiting until the caller closes the result.
  ///
  /// @param error for a range that ends behind the disk
  private Pass inside(long offset, long length, int error) throws IOException {
    lock.readLock().lock();
    boolean inside = false;
    try {
      inside = Ranges.inside(offset, length, disk.size());
    } finally {
      if (!inside) {
        lock.readLock().unlock();
      }
    }
    if (!inside) {
      throw new NbdErrorException(error, "the disk has shrunk");
    }
    return lock.readLock()::unlock;
  }

  @Override
  public void resize(long size) throws IOException {
    lock.writeLock().lock();
    try {
      disk.resize(size);
    } finally {
      lock.writeLock().unlock();
    }
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    try (Pass _ = inside(offset, dst.remaining(), ErrorNumber.EINVAL)) {
      disk.read(offset, dst);
    }
  }

  @Override
  public void write(long offset, ByteBuffer src) throws IOException {
    try (Pass _ = inside(offset, src.remaining(), ErrorNumber.ENOSPC)) {
      disk.write(offset, src);
    }
  }

  @Override
  public void flush() throws IOException {
    try (Pass _ = inside(0, 0, ErrorNumber.EINVAL)) {
      disk.flush();
    }
  }

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast)
      throws IOException {
    try (Pass _ = inside(offset, length, ErrorNumber.ENOSPC)) {
      return disk.zero(offset, length, mayPunch, onlyFast);
    }
  }

  @Override
  public void trim(long offset, long length) throws IOException {
    try (Pass _ = inside(offset, length, ErrorNumber.EINVAL)) {
      disk.trim(offset, length);
    }
  }

  @Override
  public void cache(long offset, long length) throws IOException {
    try (Pass _ = inside(offset, length, ErrorNumber.EINVAL)) {
      disk.cache(offset, length);
    }
  }

  @Override
  public void status(String context, long offset, long length, StatusSink sink) throws IOException {
    try (Pass _ = inside(offset, length, ErrorNumber.EINVAL)) {
      disk.status(context, offset, length, sink);
    }
  }
}
