// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.kernel;

import io.varve.ffi.Platform;

/// The system calls for Unix sockets, epoll and memory files. They follow the rules of [Kernel].
/// All descriptors that they create are closed on exec.
public final class IpcCalls {
  private static final int AF_UNIX = 1;
  private static final int SOCK_STREAM = 1;
  private static final int SOL_SOCKET = 1;
  private static final int CLOEXEC = 0x80000;
  private static final int NONBLOCK = 0x800;
  private static final int MFD_CLOEXEC = 1;
  private static final int MFD_ALLOW_SEALING = 2;
  private static final int EPOLL_CTL_ADD = 1;
  private static final int EPOLL_CTL_DEL = 2;
  private static final int MADV_DONTDUMP = 16;

  private IpcCalls() {}

  private static long call(SystemCall call, long a, long b, long c, long d, long e) {
    return Kernel.gate().call(call.number(Platform.require()), a, b, c, d, e, 0);
  }

  // int socket(int domain, int type, int protocol);
  /// A non-blocking Unix stream socket.
  public static long socket() {
    return call(SystemCall.SOCKET, AF_UNIX, SOCK_STREAM | CLOEXEC | NONBLOCK, 0, 0, 0);
  }

  // int socketpair(int domain, int type, int protocol, int fds[2]);
  public static long socketpair(long descriptors) {
    return call(SystemCall.SOCKETPAIR, AF_UNIX, SOCK_STREAM | CLOEXEC, 0, descriptors, 0);
  }

  // int bind(int fd, const struct sockaddr *address, socklen_t length);
  public static long bind(int fd, long address, long length) {
    return call(SystemCall.BIND, fd, address, length, 0, 0);
  }

  // int connect(int fd, const struct sockaddr *address, socklen_t length);
  public static long connect(int fd, long address, long length) {
    return call(SystemCall.CONNECT, fd, address, length, 0, 0);
  }

  // int listen(int fd, int backlog);
  public static long listen(int fd, int backlog) {
    return call(SystemCall.LISTEN, fd, backlog, 0, 0, 0);
  }

  // int accept4(int fd, struct sockaddr *address, socklen_t *length, int flags);
  public static long accept(int fd) {
    return call(SystemCall.ACCEPT4, fd, 0, 0, CLOEXEC, 0);
  }

  // ssize_t sendmsg(int fd, const struct msghdr *message, int flags);
  public static long sendmsg(int fd, long message, int flags) {
    return call(SystemCall.SENDMSG, fd, message, flags, 0, 0);
  }

  // ssize_t recvmsg(int fd, struct msghdr *message, int flags);
  public static long recvmsg(int fd, long message, int flags) {
    return call(SystemCall.RECVMSG, fd, message, flags, 0, 0);
  }

  // int getsockopt(int fd, int level, int name, void *value, socklen_t *length);
  public static long getsockopt(int fd, int name, long value, long length) {
    return call(SystemCall.GETSOCKOPT, fd, SOL_SOCKET, name, value, length);
  }

  // int memfd_create(const char *name, unsigned flags);
  public static long memfdCreate(long name) {
    return call(SystemCall.MEMFD_CREATE, name, MFD_CLOEXEC | MFD_ALLOW_SEALING, 0, 0, 0);
  }

  // int madvise(void *addr, size_t length, int advice);
  /// Excludes a mapping from core dumps.
  public static long madviseNoDump(long address, long length) {
    return call(SystemCall.MADVISE, address, length, MADV_DONTDUMP, 0, 0);
  }

  // int epoll_create1(int flags);
  public static long epollCreate() {
    return call(SystemCall.EPOLL_CREATE1, CLOEXEC, 0, 0, 0, 0);
  }

  // int epoll_ctl(int epoll, int operation, int fd, struct epoll_event *event);
  public static long epollAdd(int epoll, int fd, long event) {
    return call(SystemCall.EPOLL_CTL, epoll, EPOLL_CTL_ADD, fd, event, 0);
  }

  public static long epollRemove(int epoll, int fd) {
    return call(SystemCall.EPOLL_CTL, epoll, EPOLL_CTL_DEL, fd, 0, 0);
  }

  // int epoll_pwait(int epoll, struct epoll_event *events, int count, int timeout, sigset_t *mask);
  /// Takes one event, without waiting.
  public static long epollNext(int epoll, long event) {
    return call(SystemCall.EPOLL_PWAIT, epoll, event, 1, 0, 0);
  }
}
