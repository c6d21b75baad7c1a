// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.kernel;

import io.varve.ffi.Platform;

/// The system calls that Varve makes, with their numbers (`unistd_64.h` on x86_64, the generic
/// table on aarch64). Numbers never change: they are the kernel's ABI.
enum SystemCall {
  ACCEPT4(288, 242),
  BIND(49, 200),
  CLOSE(3, 57),
  CONNECT(42, 203),
  COPY_FILE_RANGE(326, 285),
  EPOLL_CREATE1(291, 20),
  EPOLL_CTL(233, 21),
  EPOLL_PWAIT(281, 22),
  EVENTFD2(290, 19),
  FADVISE(221, 223),
  FALLOCATE(285, 47),
  FCNTL(72, 25),
  FDATASYNC(75, 83),
  FSTATFS(138, 44),
  FSYNC(74, 82),
  FTRUNCATE(77, 46),
  GETPID(39, 172),
  GETSOCKOPT(55, 209),
  IOCTL(16, 29),
  IO_URING_ENTER(426, 426),
  IO_URING_REGISTER(427, 427),
  IO_URING_SETUP(425, 425),
  LISTEN(50, 201),
  LREMOVEXATTR(198, 15),
  LSEEK(8, 62),
  LSETXATTR(189, 6),
  MADVISE(28, 233),
  MEMFD_CREATE(319, 279),
  MMAP(9, 222),
  MUNMAP(11, 215),
  OPENAT(257, 56),
  PPOLL(271, 73),
  PREAD(17, 67),
  PREADV2(327, 286),
  PWRITE(18, 68),
  PWRITEV(296, 70),
  READ(0, 63),
  RECVMSG(47, 212),
  SENDMSG(46, 211),
  SOCKET(41, 198),
  SOCKETPAIR(53, 199),
  STATX(332, 291),
  SYNCFS(306, 267),
  WRITE(1, 64);

  private final int x86;
  private final int arm;

  SystemCall(int x86, int arm) {
    this.x86 = x86;
    this.arm = arm;
  }

  int number(Platform platform) {
    return switch (platform) {
      case LINUX_X86_64 -> x86;
      case LINUX_AARCH64 -> arm;
    };
  }
}
