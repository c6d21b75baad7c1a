// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;

/// A connection that this process has accepted on a unix socket. The JDK has the user at the other
/// end, but not the process.
///
/// @param id differs from that of every other socket
/// @param process that has connected; 0 if it runs outside of this PID namespace
public record AcceptedSocket(long id, long process) {
  private static final int AF_UNIX = 1;
  private static final int SOL_SOCKET = 1;
  private static final int SO_PEERCRED = 17;
  private static final int SO_ACCEPTCONN = 30;
  private static final int SO_COOKIE = 57;

  /// Bytes for a result. Its length follows them.
  private static final int ROOM = 128;

  /// Those that are open now. Costs a system call for each descriptor of this process.
  ///
  /// @param socket as it was bound
  public static Set<AcceptedSocket> on(Path socket) throws IOException {
    Set<AcceptedSocket> found = new HashSet<>();
    try (var descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
      for (Path each : descriptors) {
        int fd = Integer.parseInt(each.getFileName().toString());
        if (name(fd).equals(socket.toString()) && option(fd, SO_ACCEPTCONN).getInt(0) == 0) {
          long process = option(fd, SO_PEERCRED).getInt(0);
          found.add(new AcceptedSocket(option(fd, SO_COOKIE).getLong(0), process));
        }
      }
    }
    return found;
  }

  /// Empty for all but a unix socket with a path.
  private static String name(int fd) {
    ByteBuffer address = Scratch.get().struct().putInt(ROOM, ROOM);
    long at = Scratch.get().structAddress();
    if (Kernel.getsockname(fd, at, at + ROOM) < 0 || address.getShort(0) != AF_UNIX) {
      return "";
    }
    byte[] path = new byte[Math.max(0, address.getInt(ROOM) - Short.BYTES - 1)];
    address.get(Short.BYTES, path);
    return new String(path, StandardCharsets.UTF_8);
  }

  /// Zeros if another thread has closed the socket.
  private static ByteBuffer option(int fd, int name) {
    ByteBuffer value = Scratch.get().struct().putInt(ROOM, ROOM);
    long at = Scratch.get().structAddress();
    Kernel.getsockopt(fd, SOL_SOCKET, name, at, at + ROOM);
    return value;
  }
}
