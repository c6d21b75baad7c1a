// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.ffi.Advice;
import io.varve.ffi.AllocateMode;
import io.varve.ffi.Errno;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.FileStat;
import io.varve.ffi.IoVector;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.PageCache;
import io.varve.ffi.SystemCallException;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.internal.FileErrors;
import io.varve.image.storage.internal.IoFallback;
import io.varve.image.storage.internal.Ranges;
import io.varve.image.storage.internal.Zeros;
import io.varve.image.storage.io.FileIo;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/// A regular file or block device. Directories, FIFOs and character devices are refused without
/// being opened.
///
/// It holds the image lock that it was opened with until [#close()] has returned.
///
/// **Threads.** Calls run concurrently without a lock; `close` waits for the running ones.
///
/// **A failed flush is permanent.** The kernel may have dropped the unwritten pages or marked them
/// clean, so a retry would succeed without that data. All waiting and later flushes therefore fail
/// too ([SharedFlush]). Reopen the file and check it.
public final class FileStorage implements Storage {
  /// Up to this length, writing zeros is cheaper than a change of the file's extents.
  private static final int SMALL = 4096;

  /// The most that [#passCache()] leaves in the page cache, provided that writeback keeps up.
  private static final long MOST_CACHED = 32 << 20;

  /// The shortest write that benefits from [#allocateFirst].
  private static final int LONG_WRITE = 256 << 10;

  /// A shorter file gains little by [#allocateFirst], and might take a block more for its extents.
  private static final long LONG_FILE = 32 << 20;

  private final Path path;
  private final Fd fd;
  private final FileIo io;
  private final boolean readOnly;
  private final FileTarget target;
  private final ImageLocks locks;

  /// Null if the file is read-only.
  private final @Nullable SharedFlush flushes;

  private volatile boolean flushless;
  private volatile boolean dropBehind;
  private final AtomicLong cached = new AtomicLong();

  private FileStorage(Path path, Fd fd, FileAccess access, FileTarget target, ImageLocks locks) {
    this.path = path;
    this.fd = fd;
    this.readOnly = access == FileAccess.READ_ONLY;
    this.target = target;
    this.locks = locks;
    this.flushes = readOnly ? null : new SharedFlush(fd::fdatasync);
    this.io = new FileIo(fd, flushes == null ? () -> {} : flushes::changed);
  }

  /// Opens an existing file or device, following symbolic links.
  ///
  /// @throws ImageInUseException if another opener holds a conflicting lock
  /// @throws java.nio.file.NoSuchFileException if the path does not exist
  /// @throws java.nio.file.AccessDeniedException if permissions or a read-only file system forbid
  ///   it
  /// @throws IllegalArgumentException for READ_WRITE with a reader's lock, or a writer's without it
  public static FileStorage open(Path path, FileAccess access, LockMode lock) throws IOException {
    return open(path, access, lock, false);
  }

  /// Opens a file for writing with a lock that conflicts with no image lock. A shared file system
  /// that evicts a host disables its descriptors that held a lock, and may leave others writable.
  public static FileStorage openWithMarkerLock(Path path) throws IOException {
    return open(path, FileAccess.READ_WRITE, LockMode.NONE, true);
  }

  private static FileStorage open(Path path, FileAccess access, LockMode lock, boolean marker)
      throws IOException {
    requireFitting(access, lock);
    try {
      // Check the type first: merely opening a FIFO can wake its peer, and opening a tape can move
      // it.
      FileStat stat = requireUsable(path, FileStat.of(path));
      Fd fd = Fd.open(path, 0, flags(stat, access, lock));
      return finish(path, fd, access, lock, marker);
    } catch (SystemCallException e) {
      if (e.errno() == Errno.EBUSY) {
        throw new ImageInUseException(
            path + ": device is in use: it is mounted, or belongs to another device", e);
      }
      throw FileErrors.of(path.toString(), "open", e);
    }
  }

  /// Creates an empty file, read-write, with mode 0644 masked by the umask. Never replaces
  /// anything.
  ///
  /// @throws java.nio.file.FileAlreadyExistsException if there is something at `path`
  public static FileStorage create(Path path, LockMode lock) throws IOException {
    return create(path, lock, 0644);
  }

  /// Like [#create(Path, LockMode)], with mode 0600, so that no other user can ever have opened it.
  public static FileStorage createPrivate(Path path, LockMode lock) throws IOException {
    return create(path, lock, 0600);
  }

  private static FileStorage create(Path path, LockMode lock, int mode) throws IOException {
    requireFitting(FileAccess.READ_WRITE, lock);
    Fd fd;
    try {
      fd = Fd.open(path, mode, OpenFlag.WRITE, OpenFlag.CREATE, OpenFlag.EXCLUSIVE);
    } catch (SystemCallException e) {
      throw FileErrors.of(path.toString(), "create", e);
    }
    try {
      return finish(path, fd, FileAccess.READ_WRITE, lock, false);
    } catch (IOException e) {
      Files.deleteIfExists(path);
      throw e;
    }
  }

  private static FileStorage finish(
      Path path, Fd fd, FileAccess access, LockMode lock, boolean marker) throws IOException {
    ImageLocks locks = null;
    FileStorage storage = null;
    try {
      FileStat stat = requireUsable(path, fd.stat());
      locks = new ImageLocks(path.toString(), FileKey.of(stat), new FileLocks(fd));
      locks.acquire(lock);
      if (marker) {
        locks.mark();
      }
      PageCache.revalidate(fd, stat);
      storage = new FileStorage(path, fd, access, FileTarget.of(fd, stat, access), locks);
      return storage;
    } catch (SystemCallException e) {
      throw FileErrors.of(path.toString(), "open", e);
    } finally {
      if (storage == null) {
        if (locks != null) {
          locks.closing();
        }
        fd.close();
      }
    }
  }

  private static void requireFitting(FileAccess access, LockMode lock) {
    boolean writes = access == FileAccess.READ_WRITE;
    if (lock != LockMode.NONE && lock != LockMode.FILLER && writes != lock.writes()) {
      throw new IllegalArgumentException(access + " does not go with the lock " + lock);
    }
  }

  private static FileStat requireUsable(Path path, FileStat stat) throws IOException {
    if (!stat.isRegularFile() && !stat.isBlockDevice()) {
      throw new FileSystemException(
          path.toString(), null, "expected a file or a block device, found a " + stat.typeName());
    }
    return stat;
  }

  private static OpenFlag[] flags(FileStat stat, FileAccess access, LockMode lock) {
    if (access == FileAccess.READ_ONLY) {
      return new OpenFlag[] {OpenFlag.NONBLOCK};
    }
    // On a block device O_EXCL fails while it is mounted or part of another device.
    return stat.isBlockDevice() && lock != LockMode.NONE
        ? new OpenFlag[] {OpenFlag.NONBLOCK, OpenFlag.WRITE, OpenFlag.EXCLUSIVE}
        : new OpenFlag[] {OpenFlag.NONBLOCK, OpenFlag.WRITE};
  }

  @Override
  public String name() {
    return path.toString();
  }

  /// The path that it was opened by.
  public Path path() {
    return path;
  }

  /// The file's identity.
  public FileKey fileKey() {
    return FileKey.of(target.stat());
  }

  /// The state in which the file was when it was opened.
  public FileState stateWhenOpened() {
    return FileState.of(target.stat());
  }

  /// Downgrades a writer's lock without ever leaving the file unlocked. All writes must have ended.
  public void lower(LockMode lock) throws IOException {
    locks.lower(lock);
  }

  /// Upgrades to a more restrictive lock. If that fails, all locks are lost, and the caller must
  /// close the storage.
  ///
  /// @throws ImageInUseException if another opener holds a conflicting lock
  public void tighten(LockMode lock) throws IOException {
    locks.acquire(lock);
  }

  boolean readElsewhere() throws IOException {
    return locks.readElsewhere();
  }

  /// True if another opener, in any process, holds this permission.
  boolean doneElsewhere(LockMode.Permission permission) throws IOException {
    return locks.doneElsewhere(permission);
  }

  /// Removes the file's clean pages from the page cache, so that the next reads go to the device.
  public void dropCache() throws IOException {
    advise(Advice.DONT_NEED);
  }

  /// Advises the kernel of random access. This disables read-ahead and large folios, which make
  /// small random writes many times slower. If the caller owns the file, also disables access time
  /// updates, which cost a check on every read.
  public void adviseRandom() throws IOException {
    advise(Advice.RANDOM);
    try {
      fd.keepAccessTime();
    } catch (SystemCallException _) {
      // Reads work without it.
    }
  }

  /// Advice only saves time, and some kernels are built without it.
  private void advise(Advice advice) throws IOException {
    try {
      fd.advise(advice, 0, 0);
    } catch (SystemCallException _) {
      // Everything works without it.
    }
  }

  /// Makes [#flush()] a no-op, so nothing is guaranteed to survive a host crash. For a new file
  /// that is discarded if its creation is interrupted.
  public void ignoreFlushes() {
    flushless = true;
  }

  /// Drops written data from the page cache from now on, so that it does not evict data that others
  /// need. Writes are still buffered, so they need no alignment and reach the disk in large
  /// batches.
  public void passCache() {
    dropBehind = true;
  }

  /// Records a change that wrote `length` bytes to the page cache. Called after every modification.
  void wrote(long length) throws IOException {
    if (flushes != null) {
      flushes.changed();
    }
    if (dropBehind && cached.addAndGet(length) >= MOST_CACHED) {
      cached.set(0);
      // Starts writeback of the dirty pages, and drops those that the previous call has cleaned.
      advise(Advice.DONT_NEED);
    }
  }

  /// Bypasses the page cache from now on (`O_DIRECT`). Reads and writes may still have any
  /// alignment. Call it before other threads use the storage.
  ///
  /// @return false, and nothing changes, if the file system does not support it
  public boolean enableDirectIo() throws IOException {
    try {
      return io.enableDirect(target.fixedSize() >= 0 ? target.blockSize() : 0);
    } catch (SystemCallException e) {
      throw FileErrors.of(name(), "enable direct I/O", e);
    }
  }

  /// Internal to this library.
  @SuppressWarnings("exports")
  public FileIo io() {
    return io;
  }

  Fd fd() {
    return fd;
  }

  @Override
  public long size() throws IOException {
    try {
      if (target.fixedSize() >= 0) {
        fd.requireOpen();
        return target.fixedSize();
      }
      return fd.stat().size();
    } catch (SystemCallException e) {
      throw FileErrors.of(name(), "size", e);
    }
  }

  @Override
  public void read(long position, IoVector target) throws IOException {
    try {
      Ranges.requireReachable(position, target.length());
      io.read(position, target);
    } catch (SystemCallException e) {
      throw FileErrors.of(name(), "read " + Ranges.text(position, target.length()), e);
    }
  }

  @Override
  public void write(long position, IoVector source) throws IOException {
    requireWritableRange("write", position, source.length());
    try {
      io.write(position, source);
      wrote(source.length());
    } catch (SystemCallException e) {
      wrote(0);
      throw FileErrors.of(name(), "write " + Ranges.text(position, source.length()), e);
    }
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    if (io.isDirect()) {
      read(position, IoVector.of(dst));
      dst.position(dst.limit());
      return;
    }
    int length = dst.remaining();
    try {
      Ranges.requireReachable(position, length);
      fd.pread(position, dst);
    } catch (SystemCallException e) {
      throw FileErrors.of(name(), "read " + Ranges.text(position, length), e);
    }
    Zeros.fill(dst);
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    if (io.isDirect()) {
      write(position, IoVector.of(src));
      src.position(src.limit());
      return;
    }
    int length = src.remaining();
    requireWritableRange("write", position, length);
    if (flushless && target.ext4() && length >= LONG_WRITE && position >= LONG_FILE) {
      allocateFirst(position, length);
    }
    try {
      fd.pwrite(position, src);
      wrote(length);
    } catch (SystemCallException e) {
      // A part of it may have been written.
      wrote(0);
      throw FileErrors.of(name(), "write " + Ranges.text(position, length), e);
    }
  }

  /// Preallocates the range of a write, because ext4 otherwise accounts for each new block
  /// separately. Used only for copies, since it would add latency for a guest.
  private void allocateFirst(long position, int length) throws IOException {
    try {
      fd.fallocate(AllocateMode.RESERVE, position, length);
    } catch (SystemCallException _) {
      // The write works without it, or fails with the reason.
    }
  }

  @Override
  public void flush() throws IOException {
    SharedFlush shared = flushes;
    if (shared == null) {
      fd.requireOpen();
      return;
    }
    SystemCallException earlier = shared.failure();
    if (earlier != null) {
      throw new FileSystemException(
          name(),
          null,
          "flush: an earlier flush failed and data may be lost: "
              + earlier.reason()
              + ". Open the file again and check it");
    }
    if (flushless) {
      fd.requireOpen();
      return;
    }
    if (!hasUnflushed()) {
      fd.requireOpen();
      return;
    }
    try {
      shared.flush();
    } catch (SystemCallException e) {
      throw FileErrors.of(name(), "flush", e);
    }
  }

  /// False if all writes through this descriptor are durable. Always true before the first flush.
  boolean hasUnflushed() {
    return flushes != null && flushes.isNeeded();
  }

  @Override
  public void truncate(long size) throws IOException {
    requireWritableRange("truncate", size, 0);
    if (target.fixedSize() >= 0) {
      fd.requireOpen();
      return;
    }
    try {
      io.truncate(size);
      wrote(0);
    } catch (SystemCallException e) {
      throw FileErrors.of(name(), "truncate to " + size + " bytes", e);
    }
  }

  @Override
  public boolean punch(long position, long length) throws IOException {
    Ranges.require(position, length);
    requireWritable("punch");
    fd.requireOpen();
    if (!target.capabilities().punch()) {
      return false;
    }
    long end = position + length;
    if (target.fixedSize() >= 0) {
      end = Math.min(end, target.fixedSize());
    }
    long block = target.blockSize();
    long from = (position + block - 1) / block * block;
    long to = end / block * block;
    if (from >= to) {
      writeZeros(position, end - position);
      return true;
    }
    if (!allocate(AllocateMode.PUNCH_HOLE, from, to - from)) {
      return false;
    }
    writeZeros(position, from - position);
    writeZeros(to, end - to);
    return true;
  }

  @Override
  public void zero(long position, long length) throws IOException {
    requireWritableRange("zero", position, length);
    if (length <= SMALL) {
      writeZeros(position, length);
    } else if (punch(position, length)) {
      growTo(position + length);
    } else if (!allocate(AllocateMode.ZERO_RANGE, position, length)) {
      writeZeros(position, length);
    }
  }

  @Override
  public void zeroReserved(long position, long length) throws IOException {
    requireWritableRange("zero", position, length);
    if (length > 0 && !allocate(AllocateMode.ZERO_RANGE, position, length)) {
      // A punched and reallocated range reads as zeros, and is still reported as a hole.
      if (!punch(position, length)) {
        zero(position, length);
      }
      reserve(position, length);
    }
  }

  @Override
  public void reserve(long position, long length) throws IOException {
    requireWritableRange("reserve", position, length);
    if (length > 0 && !allocate(AllocateMode.RESERVE, position, length)) {
      long end = position + length;
      long known = size();
      writeZeros(Math.max(position, known), end - Math.max(position, known));
    }
  }

  /// Extends the file by writing its last byte. Unlike ftruncate, this cannot cut off a concurrent
  /// append.
  private void growTo(long end) throws IOException {
    if (size() < end) {
      writeZeros(end - 1, 1);
    }
  }

  /// Calls `fallocate`. Returns false if the mode is unsupported for this range.
  private boolean allocate(AllocateMode mode, long position, long length) throws IOException {
    try {
      io.change(() -> fd.fallocate(mode, position, length));
      wrote(0);
      return true;
    } catch (SystemCallException e) {
      if (IoFallback.helpsAfter(e)) {
        return false;
      }
      throw FileErrors.of(name(), "fallocate " + Ranges.text(position, length), e);
    }
  }

  private void writeZeros(long position, long length) throws IOException {
    Zeros.write(this, position, length);
  }

  @Override
  public long allocatedBytes() throws IOException {
    try {
      // A block device counts as fully allocated.
      return target.fixedSize() >= 0 ? size() : fd.stat().blocks() * 512;
    } catch (SystemCallException e) {
      throw FileErrors.of(name(), "status", e);
    }
  }

  @Override
  public boolean hidesHoles() {
    return target.hidesHoles();
  }

  @Override
  public @Nullable DataRange nextData(long position) throws IOException {
    Ranges.require(position, 0);
    if (!target.capabilities().sparse()) {
      long size = size();
      return position < size ? new DataRange(position, size - position) : null;
    }
    return DataSearch.next(fd::seekData, fd::seekHole, this::size, position);
  }

  @Override
  public StorageCapabilities capabilities() {
    return target.capabilities();
  }

  @Override
  public boolean readOnly() {
    return readOnly;
  }

  @Override
  public void close() throws IOException {
    try {
      if (dropBehind) {
        dropBehind = false;
        advise(Advice.DONT_NEED);
      }
      locks.closing();
      fd.close();
    } catch (SystemCallException e) {
      throw FileErrors.of(name(), "close", e);
    }
  }

  private void requireWritable(String doing) throws IOException {
    if (readOnly) {
      throw new ReadOnlyStorageException(name() + ": " + doing + ": opened read-only");
    }
  }

  /// Fails if the storage is read-only, or the range exceeds the size of a block device.
  void requireWritableRange(String doing, long position, long length) throws IOException {
    Ranges.require(position, length);
    requireWritable(doing);
    if (target.fixedSize() >= 0 && position + length > target.fixedSize()) {
      throw new NoSpaceException(
          Ranges.beyond(name(), doing, position, length, target.fixedSize()));
    }
  }
}
