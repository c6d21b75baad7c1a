// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.ipc;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.ffi.Errno;
import io.varve.ffi.SystemCallException;
import io.varve.ffi.kernel.IpcCalls;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.Charset;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A Unix stream socket that can pass descriptors, which the JDK's cannot. No method waits.
public final class UnixSocket extends Descriptor {
  /// The most descriptors that one [#receive] accepts.
  public static final int MAX_DESCRIPTORS = 8;

  private static final short AF_UNIX = 1;
  private static final int SOCKADDR_BYTES = 110;
  private static final int SOL_SOCKET = 1;
  private static final int SCM_RIGHTS = 1;
  private static final int SO_PEERCRED = 17;
  private static final int UCRED_BYTES = 12;
  private static final int MSG_CTRUNC = 8;
  private static final int MSG_DONTWAIT = 0x40;
  private static final int MSG_NOSIGNAL = 0x4000;
  private static final int MSG_CMSG_CLOEXEC = 0x40000000;
  private static final long ECONNRESET = -104;
  private static final long EPIPE = -32;

  // Offsets in `struct msghdr`, and the size of `struct cmsghdr`.
  private static final int CONTROL_LENGTH = 40;
  private static final int FLAGS = 48;
  private static final int CMSG_HEADER = 16;

  private UnixSocket(int number) {
    super(number);
  }

  /// A socket for [#bind] or [#connect].
  public static UnixSocket create() throws SystemCallException {
    return new UnixSocket(checked("socket", IpcCalls.socket()));
  }

  /// Two sockets that are connected to each other.
  public static List<UnixSocket> pair() throws SystemCallException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment numbers = arena.allocate(JAVA_INT, 2);
      checked("socketpair", IpcCalls.socketpair(numbers.address()));
      return Arrays.stream(numbers.toArray(JAVA_INT)).mapToObj(UnixSocket::new).toList();
    }
  }

  /// Takes over a received descriptor.
  ///
  /// @throws IOException if it is not a socket; the caller still owns it then
  public static UnixSocket adopt(Descriptor received) throws IOException {
    if (!received.target().startsWith("socket:")) {
      throw new IOException("the descriptor is not a socket");
    }
    return new UnixSocket(received.release());
  }

  private static long address(Arena arena, Path path) throws SystemCallException {
    Charset charset = Charset.forName(System.getProperty("sun.jnu.encoding", "UTF-8"), UTF_8);
    byte[] name = path.toString().getBytes(charset);
    if (Short.BYTES + name.length >= SOCKADDR_BYTES) {
      throw new SystemCallException("socket", Errno.ENAMETOOLONG.number());
    }
    MemorySegment address = arena.allocate(SOCKADDR_BYTES, Short.BYTES);
    address.set(JAVA_SHORT, 0, AF_UNIX);
    MemorySegment.copy(name, 0, address, JAVA_BYTE, Short.BYTES, name.length);
    return address.address();
  }

  /// Creates the socket's file. Nobody can connect before [#listen].
  public void bind(Path path) throws SystemCallException {
    try (Arena arena = Arena.ofConfined()) {
      checked("bind", IpcCalls.bind(number(), address(arena, path), SOCKADDR_BYTES));
    }
  }

  public void listen(int backlog) throws SystemCallException {
    checked("listen", IpcCalls.listen(number(), backlog));
  }

  /// Returns null if no client is waiting.
  public @Nullable UnixSocket accept() throws SystemCallException {
    long result = IpcCalls.accept(number());
    return result == EAGAIN ? null : new UnixSocket(checked("accept", result));
  }

  public void connect(Path path) throws SystemCallException {
    try (Arena arena = Arena.ofConfined()) {
      checked("connect", IpcCalls.connect(number(), address(arena, path), SOCKADDR_BYTES));
    }
  }

  /// The ID of the peer's process, or 0 if it is in another PID namespace.
  public long peerProcess() throws SystemCallException {
    return peerCredential(0);
  }

  /// The ID of the peer's user.
  public int peerUser() throws SystemCallException {
    return peerCredential(Integer.BYTES);
  }

  /// @param offset in `struct ucred`
  private int peerCredential(int offset) throws SystemCallException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment credentials = arena.allocate(UCRED_BYTES, Integer.BYTES);
      long length = arena.allocateFrom(JAVA_INT, UCRED_BYTES).address();
      checked(
          "getsockopt", IpcCalls.getsockopt(number(), SO_PEERCRED, credentials.address(), length));
      return credentials.get(JAVA_INT, offset);
    }
  }

  /// True if the peer has closed its end, even if data is left to read.
  public boolean isClosedByPeer() throws SystemCallException {
    return poll(POLLRDHUP, Duration.ZERO);
  }

  private static MemorySegment header(Arena arena, MemorySegment data, MemorySegment control) {
    long vector = arena.allocateFrom(JAVA_LONG, data.address(), data.byteSize()).address();
    return arena.allocateFrom(JAVA_LONG, 0, 0, vector, 1, control.address(), control.byteSize(), 0);
  }

  /// Sends the remaining bytes of a short message. Returns false if the peer has closed its end.
  ///
  /// @throws IOException also if they do not fit, because the peer does not read
  public boolean send(ByteBuffer message, List<? extends Descriptor> descriptors)
      throws IOException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment data = arena.allocate(message.remaining());
      data.asByteBuffer().put(message);
      MemorySegment control = MemorySegment.NULL;
      if (!descriptors.isEmpty()) {
        control =
            arena.allocate(CMSG_HEADER + (long) Integer.BYTES * descriptors.size(), Long.BYTES);
        ByteBuffer fields = control.asByteBuffer().order(ByteOrder.nativeOrder());
        fields.putLong(control.byteSize()).putInt(SOL_SOCKET).putInt(SCM_RIGHTS);
        descriptors.forEach(each -> fields.putInt(each.number()));
      }
      long header = header(arena, data, control).address();
      long result = IpcCalls.sendmsg(number(), header, MSG_DONTWAIT | MSG_NOSIGNAL);
      if (result == EPIPE || result == ECONNRESET) {
        return false;
      }
      if (result == EAGAIN || checked("sendmsg", result) < data.byteSize()) {
        throw new IOException("the peer does not read its messages");
      }
      return true;
    }
  }

  /// Reads what has arrived, as far as `target` has room. Returns the number of bytes, which may be
  /// 0, or -1 at the end of the stream.
  ///
  /// @param descriptors gets those that arrived; the caller owns them even if this throws
  public int receive(ByteBuffer target, List<Descriptor> descriptors) throws IOException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment data = arena.allocate(target.remaining());
      MemorySegment control =
          arena.allocate(CMSG_HEADER + Integer.BYTES * MAX_DESCRIPTORS, Long.BYTES);
      MemorySegment header = header(arena, data, control);
      long result = IpcCalls.recvmsg(number(), header.address(), MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
      if (result == EAGAIN || result == ECONNRESET) {
        return result == EAGAIN ? 0 : -1;
      }
      int count = checked("recvmsg", result);
      if (header.get(JAVA_LONG, CONTROL_LENGTH) >= CMSG_HEADER
          && control.get(JAVA_INT, Long.BYTES + Integer.BYTES) == SCM_RIGHTS) {
        for (long at = CMSG_HEADER; at < control.get(JAVA_LONG, 0); at += Integer.BYTES) {
          descriptors.add(new Descriptor(control.get(JAVA_INT, at)));
        }
      }
      if ((header.get(JAVA_INT, FLAGS) & MSG_CTRUNC) != 0) {
        throw new IOException(
            "descriptors were lost: the peer sent too many, or this process has too many open"
                + " files");
      }
      target.put(data.asSlice(0, count).asByteBuffer());
      return count == 0 ? -1 : count;
    }
  }
}
