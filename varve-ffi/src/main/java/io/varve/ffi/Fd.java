// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import io.varve.ffi.kernel.Kernel;
import java.io.Closeable;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ReadOnlyBufferException;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntToLongFunction;

/// An open file of Linux: a descriptor and the calls on it. Positions and lengths are bytes.
///
/// **Threads.** Every method may be called from any thread at the same time. Calls never wait for
/// each other; [#close()] waits for the running ones, so that the descriptor's number cannot be
/// given to another file under a call that still uses it (`FdGuard`). Calls after close throw
/// [ClosedChannelException].
///
/// **Errors.** [SystemCallException] with the error number; `EINTR` is retried, short transfers are
/// continued.
public final class Fd extends FdGuard implements Closeable {
  // Requests of ioctl(2), the same on x86_64 and aarch64.
  private static final long BLKSSZGET = 0x1268;
  private static final long BLKGETSIZE64 = 0x80081272L;
  private static final long FICLONERANGE = 0x4020940dL;
  private static final long FS_IOC_GETFLAGS = 0x80086601L;
  private static final long FS_IOC_SETFLAGS = 0x40086602L;

  // Of fcntl(2), the same on both too.
  static final int F_GETFL = 3;
  static final int F_SETFL = 4;
  private static final int F_DUPFD_CLOEXEC = 1030;
  private static final long O_NOATIME = 0x40000;

  private static final int RWF_NOWAIT = 8;
  private static final int AT_EMPTY_PATH = 0x1000;
  private static final int STATX_DIOALIGN = 0x2000;

  private static final int SEEK_DATA = 3;
  private static final int SEEK_HOLE = 4;

  /// More than one call of pread moves at most (`MAX_RW_COUNT`), cut to whole pages.
  private static final int CALL_MAX = 1 << 30;

  /// One call of pwrite writes no more. Linux gives a large write large pages of its cache, and
  /// those of 2 MiB cost several times as much as they save: they have to be found, and on a
  /// virtual machine the host has often taken their memory back.
  private static final int WRITE_MAX = 1 << 20;

  private static final int EINTR = -Errno.EINTR.number();
  private static final int EAGAIN = -Errno.EAGAIN.number();

  private final int number;

  /// The descriptor for reads: the same, unless [#readDirectly] has opened a second one, which it
  /// does on ceph-fuse alone.
  private volatile int readNumber;

  /// The descriptor for writes: the same, unless [#enableDirect] has chosen the second one.
  private volatile int writeNumber;

  /// Counts the changes of the file's length. The file may have had one before it was opened.
  private final AtomicInteger resizes = new AtomicInteger(1);

  /// The value of [#resizes] before the last [#fsync].
  private volatile int flushedResizes;

  /// Set once anything was locked through this descriptor.
  private volatile boolean locked;

  /// 0 until [#fileSystemType()] is called.
  private volatile long fileSystemType;

  private Fd(int number) {
    this.number = number;
    this.readNumber = number;
    this.writeNumber = number;
  }

  /// Opens `path` for reading, and as the flags say. A new file gets `mode`, cut by the umask.
  ///
  /// @throws UnsupportedOperationException on a system other than 64-bit Linux
  public static Fd open(Path path, int mode, OpenFlag... flags) throws SystemCallException {
    Platform platform = Platform.require();
    int bits = OpenFlag.bits(platform, flags);
    int patient = bits & ~OpenFlag.NONBLOCK.bit(platform);
    long result = open(path, mode, bits);
    if (result == EAGAIN && patient != bits && FileStat.of(path).isRegularFile()) {
      // The file is leased. Its holder has been asked to give it back, and the kernel sees to that.
      result = open(path, mode, patient);
    }
    return new Fd(checked("open", result));
  }

  private static long open(Path path, int mode, int bits) throws SystemCallException {
    long cPath = CPath.put(Scratch.get(), path);
    long result;
    do {
      result = Kernel.open(cPath, bits, mode);
    } while (result == EINTR);
    return result;
  }

  /// Reads into `dst` until it is full or the file ends; returns the bytes read.
  public int pread(long position, ByteBuffer dst) throws IOException {
    if (dst.isReadOnly()) {
      throw new ReadOnlyBufferException();
    }
    enter();
    try {
      int done = 0;
      while (dst.hasRemaining()) {
        int count =
            dst.isDirect() ? preadDirect(position + done, dst) : preadHeap(position + done, dst);
        if (count == 0) {
          break;
        }
        done += count;
      }
      return done;
    } finally {
      leave();
      Reference.reachabilityFence(dst);
    }
  }

  private int preadDirect(long position, ByteBuffer dst) throws SystemCallException {
    int wanted = Math.min(dst.remaining(), CALL_MAX);
    int count = retryPread(Scratch.address(dst), wanted, position);
    dst.position(dst.position() + count);
    return count;
  }

  private int preadHeap(long position, ByteBuffer dst) throws SystemCallException {
    int wanted = Math.min(dst.remaining(), Scratch.TRANSFER_MAX);
    Scratch scratch = Scratch.get();
    ByteBuffer transfer = scratch.transfer(wanted);
    int count = retryPread(scratch.transferAddress(), wanted, position);
    dst.put(dst.position(), transfer, 0, count);
    dst.position(dst.position() + count);
    return count;
  }

  private int retryPread(long address, int count, long position) throws SystemCallException {
    long result;
    do {
      result = Kernel.pread(readNumber, address, count, position);
    } while (result == EINTR);
    return checked("pread", result);
  }

  /// Writes all of `src`. On an error its position tells how much was written.
  public void pwrite(long position, ByteBuffer src) throws IOException {
    enter();
    try {
      long at = position;
      while (src.hasRemaining()) {
        int count = pwriteOnce(at, src);
        if (count == 0) {
          // No file does this for a count above zero; it must not become an endless loop.
          throw new SystemCallException("pwrite", Errno.EIO.number());
        }
        at += count;
        src.position(src.position() + count);
      }
    } finally {
      leave();
      Reference.reachabilityFence(src);
    }
  }

  private int pwriteOnce(long position, ByteBuffer src) throws SystemCallException {
    int wanted = Math.min(src.remaining(), WRITE_MAX);
    long address;
    if (src.isDirect()) {
      address = Scratch.address(src);
    } else {
      wanted = Math.min(wanted, Scratch.TRANSFER_MAX);
      Scratch scratch = Scratch.get();
      scratch.transfer(wanted).put(0, src, src.position(), wanted);
      address = scratch.transferAddress();
    }
    long result;
    do {
      result = Kernel.pwrite(writeNumber, address, wanted, position);
    } while (result == EINTR);
    return checked("pwrite", result);
  }

  /// Reads into the beginning of a vector. Returns the number of bytes, which may be short, and is
  /// 0 only at the end of the file.
  public int preadv(long position, IoVector target) throws IOException {
    if (target.isNative()) {
      return preadv(position, target, 0);
    }
    int[] total = {0};
    target
        .slice(0, Math.min(target.length(), CALL_MAX))
        .forEach((offset, buffer) -> {
          if (offset == total[0]) {
            total[0] += pread(position + offset, buffer);
          }
        });
    return total[0];
  }

  /// Reads as much of a [native][IoVector#isNative] vector as the page cache has (`RWF_NOWAIT`),
  /// and returns the number of bytes. `EOPNOTSUPP` if the file system cannot tell.
  public int preadvCached(long position, IoVector target) throws IOException {
    return preadv(position, target, RWF_NOWAIT);
  }

  private int preadv(long position, IoVector target, int flags) throws IOException {
    target.requireWritable();
    long iovecs = Scratch.get().describe(target);
    enter();
    try {
      long result;
      do {
        result = Kernel.preadv(readNumber, iovecs, target.count(), position, flags);
      } while (result == EINTR);
      return result == EAGAIN && flags != 0 ? 0 : checked("preadv", result);
    } finally {
      leave();
      Reference.reachabilityFence(target);
    }
  }

  /// Writes all of a vector.
  public void pwritev(long position, IoVector source) throws IOException {
    for (long done = 0; done < source.length(); ) {
      long at = position + done;
      IoVector part = source.slice(done, Math.min(source.length() - done, WRITE_MAX));
      if (part.count() == 1 || !part.isNative()) {
        part.forEach((offset, buffer) -> pwrite(at + offset, buffer));
        done += part.length();
        continue;
      }
      long iovecs = Scratch.get().describe(part);
      long count;
      try {
        count = call("pwritev", _ -> Kernel.pwritev(writeNumber, iovecs, part.count(), at));
      } finally {
        Reference.reachabilityFence(part);
      }
      if (count == 0) {
        throw new SystemCallException("pwritev", Errno.EIO.number());
      }
      done += count;
    }
  }

  /// The alignment that direct I/O needs, in bytes: 0 if the file does not support it, and -1 if
  /// the kernel does not say (`STATX_DIOALIGN`, since Linux 6.1).
  public int directAlignment() throws IOException {
    Scratch scratch = Scratch.get();
    long path = CPath.putEmpty(scratch);
    ByteBuffer statx = scratch.struct();
    call(
        "statx",
        fd -> Kernel.statx(fd, path, AT_EMPTY_PATH, STATX_DIOALIGN, scratch.structAddress()));
    // stx_mask, stx_dio_mem_align and stx_dio_offset_align.
    return (statx.getInt(0) & STATX_DIOALIGN) == 0
        ? -1
        : Math.max(statx.getInt(152), statx.getInt(156));
  }

  /// Sets `O_DIRECT`. Returns false if the file system refuses it. No transfer may be running.
  public boolean enableDirect() throws IOException {
    setBlocking();
    long flags = call("fcntl", fd -> Kernel.fcntl(fd, F_GETFL, 0));
    if (readsDirectly() && (flags & flag(OpenFlag.WRITE)) != 0) {
      // ceph-fuse would keep buffering the first descriptor's writes, and may discard them.
      int reader = readNumber;
      writeNumber = reopen(OpenFlag.DIRECT, OpenFlag.WRITE);
      readNumber = writeNumber;
      Kernel.close(reader);
    }
    try {
      call("fcntl", fd -> Kernel.fcntl(fd, F_SETFL, flags | flag(OpenFlag.DIRECT)));
      return true;
    } catch (SystemCallException e) {
      if (e.errno() == Errno.EINVAL) {
        return false;
      }
      throw e;
    }
  }

  /// Opens the file again with `O_DIRECT`, for all later reads. A FUSE server sees that flag only
  /// at the open. See [PageCache].
  synchronized void readDirectly() throws IOException {
    if (!readsDirectly()) {
      readNumber = reopen(OpenFlag.DIRECT);
    }
  }

  private int reopen(OpenFlag... flags) throws IOException {
    enter();
    try {
      return open(Path.of("/proc/self/fd/" + number), 0, flags).number;
    } finally {
      leave();
    }
  }

  boolean readsDirectly() {
    return readNumber != number;
  }

  /// Clears `O_NONBLOCK`, with which io_uring fails a transfer that has to wait.
  public void setBlocking() throws IOException {
    long flags = call("fcntl", fd -> Kernel.fcntl(fd, F_GETFL, 0));
    call("fcntl", fd -> Kernel.fcntl(fd, F_SETFL, flags & ~flag(OpenFlag.NONBLOCK)));
  }

  private static int flag(OpenFlag flag) {
    return flag.bit(Platform.require());
  }

  /// Returns the descriptor's number, and keeps [#close()] waiting until [#release()].
  public int retain(boolean toWrite) throws ClosedChannelException {
    enter();
    return toWrite ? writeNumber : readNumber;
  }

  /// Ends one [#retain].
  public void release() {
    leave();
  }

  /// Makes data durable, and of the metadata what is needed to read it back.
  public void fdatasync() throws IOException {
    if (resizes.get() != flushedResizes) {
      // On CephFS, fdatasync does not store a length that was set without a write.
      fsync();
      return;
    }
    call("fdatasync", Kernel::fdatasync);
    confirmFlush();
  }

  /// Makes data and all metadata durable; for a folder, its entries.
  public void fsync() throws IOException {
    int before = resizes.get();
    call("fsync", Kernel::fsync);
    confirmFlush();
    flushedResizes = before;
  }

  /// ceph-fuse discards buffered writes when its host is evicted or the store is full, and then
  /// flushes nothing with success. Only a `close` reports the loss, once. A starting child process
  /// may have taken that error, so a read also proves that the host was not evicted.
  private void confirmFlush() throws IOException {
    if (readsDirectly()) {
      checked(
          "close", Kernel.close((int) call("fcntl", fd -> Kernel.fcntl(fd, F_DUPFD_CLOEXEC, 0))));
      pread(0, ByteBuffer.allocate(1));
    }
  }

  /// Makes durable whatever anyone has changed on the file system that this file lies on. Fails if
  /// any of that could not be written since this file was opened (from Linux 5.8 on).
  public void syncfs() throws IOException {
    call("syncfs", Kernel::syncfs);
  }

  /// Sets the length; growth reads as zero.
  public void ftruncate(long length) throws IOException {
    call("ftruncate", fd -> Kernel.ftruncate(fd, length));
    resizes.incrementAndGet();
  }

  /// `EOPNOTSUPP` where the file system cannot.
  public void fallocate(AllocateMode mode, long position, long length) throws IOException {
    call("fallocate", fd -> Kernel.fallocate(fd, mode.bits(), position, length));
    if (mode == AllocateMode.RESERVE || mode == AllocateMode.ZERO_RANGE) {
      resizes.incrementAndGet();
    }
  }

  /// Start of the first data at or after `position`, -1 where only a hole or nothing follows.
  public long seekData(long position) throws IOException {
    return seek(position, SEEK_DATA);
  }

  /// Start of the first hole at or after `position` (the end of the file counts as one), -1 where
  /// `position` lies past the end.
  public long seekHole(long position) throws IOException {
    return seek(position, SEEK_HOLE);
  }

  private long seek(long position, int whence) throws IOException {
    try {
      return call("lseek", fd -> Kernel.lseek(fd, position, whence));
    } catch (SystemCallException e) {
      if (e.errno() == Errno.ENXIO) {
        return -1;
      }
      throw e;
    }
  }

  public FileStat stat() throws IOException {
    enter();
    try {
      return FileStat.of(number);
    } finally {
      leave();
    }
  }

  /// Looks at a file of this folder; returns the error number, or 0.
  int statx(long name, int flags, long into) throws ClosedChannelException {
    enter();
    try {
      long result;
      do {
        result = Kernel.statx(number, name, flags, FileStat.STATX_BASIC_STATS, into);
      } while (result == EINTR);
      return (int) -result;
    } finally {
      leave();
    }
  }

  /// The file system that holds it.
  public FileSystemStat fileSystem() throws IOException {
    enter();
    try {
      return FileSystemStat.of(number);
    } finally {
      leave();
    }
  }

  /// Cached, because the query is a request to the server on a network file system.
  long fileSystemType() throws IOException {
    if (fileSystemType == 0) {
      fileSystemType = fileSystem().type();
    }
    return fileSystemType;
  }

  /// Size of a block device in bytes (`BLKGETSIZE64`).
  public long blockDeviceSize() throws IOException {
    return call(
        "ioctl",
        fd -> {
          Scratch scratch = Scratch.get();
          ByteBuffer size = scratch.struct();
          long result = Kernel.ioctl(fd, BLKGETSIZE64, scratch.structAddress());
          return result < 0 ? result : size.getLong(0);
        });
  }

  /// Smallest unit in bytes that a block device reads and writes (`BLKSSZGET`).
  public int logicalBlockSize() throws IOException {
    return (int)
        call(
            "ioctl",
            fd -> {
              Scratch scratch = Scratch.get();
              ByteBuffer size = scratch.struct();
              long result = Kernel.ioctl(fd, BLKSSZGET, scratch.structAddress());
              return result < 0 ? result : size.getInt(0);
            });
  }

  /// The inode flags that `lsattr` shows (`FS_IOC_GETFLAGS`).
  public int inodeFlags() throws IOException {
    return (int)
        call(
            "ioctl",
            fd -> {
              Scratch scratch = Scratch.get();
              ByteBuffer flags = scratch.struct().putLong(0, 0);
              long result = Kernel.ioctl(fd, FS_IOC_GETFLAGS, scratch.structAddress());
              return result < 0 ? result : Integer.toUnsignedLong(flags.getInt(0));
            });
  }

  /// Replaces the inode flags, as `chattr` does (`FS_IOC_SETFLAGS`).
  public void setInodeFlags(int flags) throws IOException {
    call(
        "ioctl",
        fd -> {
          Scratch scratch = Scratch.get();
          scratch.struct().putInt(0, flags);
          return Kernel.ioctl(fd, FS_IOC_SETFLAGS, scratch.structAddress());
        });
  }

  /// Makes the range of this file share the data of a range of `from` (`FICLONERANGE`). Both must
  /// be aligned to the file system's blocks, except where the range ends with `from`.
  ///
  /// Errors: `EOPNOTSUPP` or `ENOTTY` where the file system cannot, `EXDEV` across file systems,
  /// `EINVAL` for unaligned ranges.
  public void cloneRangeFrom(Fd from, long fromPosition, long position, long length)
      throws IOException {
    withBoth(
        from,
        other -> {
          Scratch scratch = Scratch.get();
          scratch
              .struct()
              .putLong(0, other)
              .putLong(8, fromPosition)
              .putLong(16, length)
              .putLong(24, position);
          return Kernel.ioctl(number, FICLONERANGE, scratch.structAddress());
        },
        "ioctl");
  }

  /// Copies inside the kernel, at most `length` bytes; returns how many, 0 at the end of `from`.
  public long copyRangeFrom(Fd from, long fromPosition, long position, long length)
      throws IOException {
    return withBoth(
        from,
        _ -> {
          Scratch scratch = Scratch.get();
          scratch.struct().putLong(0, fromPosition).putLong(8, position);
          long positions = scratch.structAddress();
          return Kernel.copyFileRange(
              from.readNumber, positions, writeNumber, positions + 8, length);
        },
        "copy_file_range");
  }

  /// Tells the kernel what reads to expect; length 0 means to the end.
  public void advise(Advice advice, long position, long length) throws IOException {
    if (advice == Advice.WILL_NEED && readsDirectly()) {
      return;
    }
    call("posix_fadvise", fd -> Kernel.posixFadvise(fd, position, length, advice.number()));
  }

  /// From now on reads leave the file's access time alone. `EPERM` for a file of another user.
  public void keepAccessTime() throws IOException {
    long flags = call("fcntl", fd -> Kernel.fcntl(fd, F_GETFL, 0));
    call("fcntl", fd -> Kernel.fcntl(fd, F_SETFL, flags | O_NOATIME));
  }

  /// Throws once it is closed; for what needs no call.
  public void requireOpen() throws ClosedChannelException {
    enter();
    leave();
  }

  /// Told by [FileLocks].
  void locked() {
    locked = true;
  }

  /// Closes without flushing, after the running calls, and drops its locks. Idempotent.
  @Override
  public void close() throws IOException {
    // Never again after EINTR: Linux has freed the number by then.
    if (shut()) {
      if (locked) {
        // A process that is being started just now has the description too, until its exec: the
        // locks would outlive the close.
        FileLocks.dropAll(number);
      }
      if (readsDirectly()) {
        // Its writes were not buffered, so it has no error to report.
        Kernel.close(readNumber);
      }
      long result = Kernel.close(number);
      if (result < 0 && result != EINTR) {
        throw new SystemCallException("close", (int) -result);
      }
    }
  }

  /// Runs one call on the descriptor, again while it is interrupted.
  long call(String name, IntToLongFunction call) throws IOException {
    enter();
    try {
      long result;
      do {
        result = call.applyAsLong(number);
      } while (result == EINTR);
      if (result < 0) {
        throw new SystemCallException(name, (int) -result);
      }
      return result;
    } finally {
      leave();
    }
  }

  private long withBoth(Fd from, IntToLongFunction call, String name) throws IOException {
    enter();
    try {
      return from.call(name, call);
    } finally {
      leave();
    }
  }

  private static int checked(String name, long result) throws SystemCallException {
    if (result < 0) {
      throw new SystemCallException(name, (int) -result);
    }
    return (int) result;
  }
}
