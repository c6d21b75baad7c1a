// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.io;

import io.varve.ffi.Advice;
import io.varve.ffi.Errno;
import io.varve.ffi.Fd;
import io.varve.ffi.FileSystemStat;
import io.varve.ffi.IoMemory;
import io.varve.ffi.IoVector;
import io.varve.ffi.SystemCallException;
import io.varve.ffi.aio.IoRing;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// The data transfers of one open file, buffered or direct. Bytes beyond the end of the file read
/// as zeros. Thread-safe.
public final class FileIo {
  /// The kernel cuts `POSIX_FADV_WILLNEED` to a limit of the device, which is rarely below this.
  private static final int MIN_PREFETCH_LIMIT = 128 << 10;

  /// How a read finds out whether its data is in memory.
  private enum Probe {
    NOWAIT,
    ALWAYS_IN_MEMORY,
    UNKNOWN
  }

  private final Fd fd;
  private final Runnable changed;
  private volatile @Nullable DirectIo direct;
  private volatile Probe probe = Probe.NOWAIT;
  private volatile boolean blocking;

  /// @param changed runs after each [PendingWrite]
  public FileIo(Fd fd, Runnable changed) {
    this.fd = fd;
    this.changed = changed;
  }

  /// Bypasses the page cache from now on. Returns false if the file system cannot. No transfer may
  /// be running.
  ///
  /// @param blockSize the logical block size of a block device, 0 for a file
  public boolean enableDirect(int blockSize) throws IOException {
    int alignment = blockSize > 0 ? blockSize : fd.directAlignment();
    if (alignment == 0 || !fd.enableDirect()) {
      return false;
    }
    direct = new DirectIo(fd, alignment > 0 ? alignment : guessAlignment(), blockSize > 0);
    return true;
  }

  /// Network file systems accept sectors. No common device has blocks larger than a page.
  private int guessAlignment() throws IOException {
    try {
      long type = fd.fileSystem().type();
      return type == FileSystemStat.CEPH || type == FileSystemStat.NFS ? 512 : IoMemory.PAGE;
    } catch (SystemCallException _) {
      return IoMemory.PAGE;
    }
  }

  public boolean isDirect() {
    return direct != null;
  }

  public void read(long position, IoVector target) throws IOException {
    DirectIo bypass = direct;
    if (bypass != null) {
      bypass.read(position, target);
      return;
    }
    for (long done = 0; done < target.length(); ) {
      IoVector rest = target.slice(done, target.length() - done);
      int count = fd.preadv(position + done, rest);
      if (count == 0) {
        Zeros.fill(rest);
        return;
      }
      done += count;
    }
  }

  /// Reads from the page cache. Returns false unless that has all the data.
  public boolean readCached(long position, IoVector target) throws IOException {
    if (!blocking) {
      fd.setBlocking();
      blocking = true;
    }
    Probe how = probe;
    if (direct != null || how == Probe.UNKNOWN) {
      return false;
    }
    if (how == Probe.ALWAYS_IN_MEMORY) {
      read(position, target);
      return true;
    }
    try {
      return target.isNative() && fd.preadvCached(position, target) == target.length();
    } catch (SystemCallException e) {
      if (e.errno() == Errno.EOPNOTSUPP) {
        boolean inMemory = fd.fileSystem().type() == FileSystemStat.TMPFS;
        probe = inMemory ? Probe.ALWAYS_IN_MEMORY : Probe.UNKNOWN;
      }
      // The blocking read reports any other error.
      return false;
    }
  }

  /// True if [#addRead] accepts this read. Call [#readCached] first.
  public boolean canSubmit(long position, IoVector target) {
    DirectIo bypass = direct;
    return bypass == null ? blocking && target.isNative() : bypass.accepts(position, target);
  }

  /// See [IoRing#add].
  public void addRead(IoRing ring, long position, IoVector target, IoRing.Callback callback) {
    ring.add(fd, false, position, target, callback);
  }

  /// Starts to load a range into the page cache.
  public void prefetch(long position, long length) throws IOException {
    for (long done = 0; done < length; done += MIN_PREFETCH_LIMIT) {
      fd.advise(Advice.WILL_NEED, position + done, length - done);
    }
  }

  /// Drops the file's clean pages from the page cache.
  public void evict() throws IOException {
    try {
      fd.advise(Advice.DONT_NEED, 0, 0);
    } catch (SystemCallException _) {
      // Some kernels are built without fadvise. Reads return the same data either way.
    }
  }

  public void write(long position, IoVector source) throws IOException {
    DirectIo bypass = direct;
    if (bypass != null) {
      bypass.write(position, source);
    } else {
      fd.pwritev(position, source);
    }
  }

  /// Null if the write needs [#write].
  public @Nullable PendingWrite prepareWrite(long position, IoVector source) throws IOException {
    DirectIo bypass = direct;
    return bypass == null ? null : bypass.prepareWrite(position, source, changed);
  }

  public void truncate(long size) throws IOException {
    DirectIo bypass = direct;
    if (bypass != null) {
      bypass.truncate(size);
    } else {
      fd.ftruncate(size);
    }
  }

  /// Runs a change of the file's content that is not a write, such as punching a hole.
  public void change(DirectIo.Change change) throws IOException {
    DirectIo bypass = direct;
    if (bypass != null) {
      bypass.change(change);
    } else {
      change.run();
    }
  }
}
