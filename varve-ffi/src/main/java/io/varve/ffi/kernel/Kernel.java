// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.kernel;

import io.varve.ffi.Platform;

/// The system calls of Linux that Varve makes, each beside its signature in the manual.
///
/// Every method returns what the kernel returns: the result, or the negated error number. Nothing
/// is retried and nothing is thrown. Pointers are addresses of native memory that stays where it is
/// until the call has returned.
public final class Kernel {
  private static final int AT_FDCWD = -100;
  private static final int PROT_READ = 1;
  private static final int PROT_WRITE = 2;
  private static final int MAP_SHARED = 1;
  private static final int MAP_PRIVATE = 2;
  private static final int MAP_ANONYMOUS = 0x20;
  private static final int MADV_HUGEPAGE = 14;
  private static final int EFD_CLOEXEC = 0x80000;
  private static final int EFD_NONBLOCK = 0x800;

  private static final Gate GATE;

  private static final int CLOSE;
  private static final int COPY_FILE_RANGE;
  private static final int EVENTFD2;
  private static final int FADVISE;
  private static final int FALLOCATE;
  private static final int FCNTL;
  private static final int FDATASYNC;
  private static final int FSTATFS;
  private static final int FSYNC;
  private static final int FTRUNCATE;
  private static final int IOCTL;
  private static final int IO_URING_ENTER;
  private static final int IO_URING_REGISTER;
  private static final int IO_URING_SETUP;
  private static final int LREMOVEXATTR;
  private static final int LSEEK;
  private static final int LSETXATTR;
  private static final int MADVISE;
  private static final int MMAP;
  private static final int MUNMAP;
  private static final int OPENAT;
  private static final int PPOLL;
  private static final int PREAD;
  private static final int PREADV2;
  private static final int PWRITE;
  private static final int PWRITEV;
  private static final int READ;
  private static final int STATX;
  private static final int SYNCFS;
  private static final int WRITE;

  static {
    Platform platform = Platform.require();
    CLOSE = SystemCall.CLOSE.number(platform);
    COPY_FILE_RANGE = SystemCall.COPY_FILE_RANGE.number(platform);
    EVENTFD2 = SystemCall.EVENTFD2.number(platform);
    FADVISE = SystemCall.FADVISE.number(platform);
    FALLOCATE = SystemCall.FALLOCATE.number(platform);
    FCNTL = SystemCall.FCNTL.number(platform);
    FDATASYNC = SystemCall.FDATASYNC.number(platform);
    FSTATFS = SystemCall.FSTATFS.number(platform);
    FSYNC = SystemCall.FSYNC.number(platform);
    FTRUNCATE = SystemCall.FTRUNCATE.number(platform);
    IOCTL = SystemCall.IOCTL.number(platform);
    IO_URING_ENTER = SystemCall.IO_URING_ENTER.number(platform);
    IO_URING_REGISTER = SystemCall.IO_URING_REGISTER.number(platform);
    IO_URING_SETUP = SystemCall.IO_URING_SETUP.number(platform);
    LREMOVEXATTR = SystemCall.LREMOVEXATTR.number(platform);
    LSEEK = SystemCall.LSEEK.number(platform);
    LSETXATTR = SystemCall.LSETXATTR.number(platform);
    MADVISE = SystemCall.MADVISE.number(platform);
    MMAP = SystemCall.MMAP.number(platform);
    MUNMAP = SystemCall.MUNMAP.number(platform);
    OPENAT = SystemCall.OPENAT.number(platform);
    PPOLL = SystemCall.PPOLL.number(platform);
    PREAD = SystemCall.PREAD.number(platform);
    PREADV2 = SystemCall.PREADV2.number(platform);
    PWRITE = SystemCall.PWRITE.number(platform);
    PWRITEV = SystemCall.PWRITEV.number(platform);
    READ = SystemCall.READ.number(platform);
    STATX = SystemCall.STATX.number(platform);
    SYNCFS = SystemCall.SYNCFS.number(platform);
    WRITE = SystemCall.WRITE.number(platform);
    Gate shim = ShimGate.find(platform);
    GATE = shim != null ? shim : new LinkerGate();
  }

  private Kernel() {}

  static Gate gate() {
    return GATE;
  }

  // int openat(int dirfd, const char *path, int flags, mode_t mode);
  public static long open(long path, int flags, int mode) {
    return GATE.call(OPENAT, AT_FDCWD, path, flags, mode, 0, 0);
  }

  // int lsetxattr(const char *path, const char *name, const void *value, size_t size, int flags);
  public static long lsetxattr(long path, long name, long value, long size) {
    return GATE.call(LSETXATTR, path, name, value, size, 0, 0);
  }

  // int lremovexattr(const char *path, const char *name);
  public static long lremovexattr(long path, long name) {
    return GATE.call(LREMOVEXATTR, path, name, 0, 0, 0, 0);
  }

  // int close(int fd);
  public static long close(int fd) {
    return GATE.call(CLOSE, fd, 0, 0, 0, 0, 0);
  }

  // ssize_t pread(int fd, void *buf, size_t count, off_t offset);
  public static long pread(int fd, long buffer, long count, long offset) {
    return GATE.call(PREAD, fd, buffer, count, offset, 0, 0);
  }

  // ssize_t pwrite(int fd, const void *buf, size_t count, off_t offset);
  public static long pwrite(int fd, long buffer, long count, long offset) {
    return GATE.call(PWRITE, fd, buffer, count, offset, 0, 0);
  }

  // ssize_t preadv2(int fd, const struct iovec *iov, int count, off_t offset, int flags);
  public static long preadv(int fd, long vector, int count, long offset, int flags) {
    return GATE.call(PREADV2, fd, vector, count, offset, 0, flags);
  }

  // ssize_t pwritev(int fd, const struct iovec *iov, int count, off_t offset);
  public static long pwritev(int fd, long vector, int count, long offset) {
    return GATE.call(PWRITEV, fd, vector, count, offset, 0, 0);
  }

  // ssize_t read(int fd, void *buf, size_t count);
  public static long read(int fd, long buffer, long count) {
    return GATE.call(READ, fd, buffer, count, 0, 0, 0);
  }

  // ssize_t write(int fd, const void *buf, size_t count);
  public static long write(int fd, long buffer, long count) {
    return GATE.call(WRITE, fd, buffer, count, 0, 0, 0);
  }

  // int eventfd(unsigned initval, int flags);
  /// A non-blocking counter that starts at zero.
  public static long eventfd() {
    return GATE.call(EVENTFD2, 0, EFD_CLOEXEC | EFD_NONBLOCK, 0, 0, 0, 0);
  }

  // int ppoll(struct pollfd *fds, nfds_t count, struct timespec *timeout, const sigset_t *mask);
  public static long ppoll(long descriptors, int count, long timeout) {
    return GATE.call(PPOLL, descriptors, count, timeout, 0, 0, 0);
  }

  // int io_uring_setup(u32 entries, struct io_uring_params *params);
  public static long ioUringSetup(int entries, long parameters) {
    return GATE.call(IO_URING_SETUP, entries, parameters, 0, 0, 0, 0);
  }

  // int io_uring_enter(int fd, unsigned submit, unsigned wait, unsigned flags, sigset_t *mask);
  public static long ioUringEnter(int fd, int submit, int wait, int flags) {
    return GATE.call(IO_URING_ENTER, fd, submit, wait, flags, 0, 0);
  }

  // int io_uring_register(int fd, unsigned opcode, void *argument, unsigned count);
  public static long ioUringRegister(int fd, int opcode, long argument, int count) {
    return GATE.call(IO_URING_REGISTER, fd, opcode, argument, count, 0, 0);
  }

  // int fdatasync(int fd);
  public static long fdatasync(int fd) {
    return GATE.call(FDATASYNC, fd, 0, 0, 0, 0, 0);
  }

  // int fsync(int fd);
  public static long fsync(int fd) {
    return GATE.call(FSYNC, fd, 0, 0, 0, 0, 0);
  }

  // int syncfs(int fd);
  public static long syncfs(int fd) {
    return GATE.call(SYNCFS, fd, 0, 0, 0, 0, 0);
  }

  // int ftruncate(int fd, off_t length);
  public static long ftruncate(int fd, long length) {
    return GATE.call(FTRUNCATE, fd, length, 0, 0, 0, 0);
  }

  // int fallocate(int fd, int mode, off_t offset, off_t len);
  public static long fallocate(int fd, int mode, long offset, long length) {
    return GATE.call(FALLOCATE, fd, mode, offset, length, 0, 0);
  }

  // off_t lseek(int fd, off_t offset, int whence);
  public static long lseek(int fd, long offset, int whence) {
    return GATE.call(LSEEK, fd, offset, whence, 0, 0, 0);
  }

  // int statx(int dirfd, const char *path, int flags, unsigned mask, struct statx *buf);
  public static long statx(int folder, long path, int flags, int mask, long into) {
    return GATE.call(STATX, folder, path, flags, mask, into, 0);
  }

  // int fstatfs(int fd, struct statfs *buf);
  public static long fstatfs(int fd, long into) {
    return GATE.call(FSTATFS, fd, into, 0, 0, 0, 0);
  }

  // int ioctl(int fd, unsigned long request, ... /* an address or a number */);
  public static long ioctl(int fd, long request, long argument) {
    return GATE.call(IOCTL, fd, request, argument, 0, 0, 0);
  }

  // int fcntl(int fd, int command, ... /* struct flock *lock */);
  public static long fcntl(int fd, int command, long argument) {
    return GATE.call(FCNTL, fd, command, argument, 0, 0, 0);
  }

  // int posix_fadvise(int fd, off_t offset, off_t len, int advice);
  public static long posixFadvise(int fd, long offset, long length, int advice) {
    return GATE.call(FADVISE, fd, offset, length, advice, 0, 0);
  }

  // ssize_t copy_file_range(int in, off_t *off_in, int out, off_t *off_out, size_t len, unsigned
  // f);
  public static long copyFileRange(int from, long fromAt, int to, long toAt, long length) {
    return GATE.call(COPY_FILE_RANGE, from, fromAt, to, toAt, length, 0);
  }

  // void *mmap(void *addr, size_t length, int prot, int flags, int fd, off_t offset);
  /// New memory of this process alone, zeroed.
  public static long mmap(long length) {
    return GATE.call(MMAP, 0, length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  }

  /// Maps a range of a file for reading and writing, shared with its other users.
  public static long mmapShared(int fd, long offset, long length) {
    return GATE.call(MMAP, 0, length, PROT_READ | PROT_WRITE, MAP_SHARED, fd, offset);
  }

  // int munmap(void *addr, size_t length);
  public static long munmap(long address, long length) {
    return GATE.call(MUNMAP, address, length, 0, 0, 0, 0);
  }

  // int madvise(void *addr, size_t length, int advice);
  /// Asks for large pages.
  public static long madviseHuge(long address, long length) {
    return GATE.call(MADVISE, address, length, MADV_HUGEPAGE, 0, 0, 0);
  }
}
