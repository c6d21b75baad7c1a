// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.socket;

import java.io.IOException;
import java.net.StandardSocketOptions;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;

/// Keeps other users from a Unix socket from the moment that its file exists.
///
/// Linux creates the file with the mode of the unbound socket, masked by the umask. The JDK hides
/// the descriptor, so this marks the socket with a receive buffer size, which has no effect on a
/// Unix socket, and searches for the mark as [SocketDescriptor] does.
public final class PrivateSocket {
  private static final int SO_RCVBUF = 8;
  private static final int MARK_BYTES = 4321;

  private PrivateSocket() {}

  /// Makes a later bind create the file with mode 0600.
  public static synchronized void restrict(ServerSocketChannel unbound) throws IOException {
    int original = unbound.getOption(StandardSocketOptions.SO_RCVBUF);
    unbound.setOption(StandardSocketOptions.SO_RCVBUF, MARK_BYTES);
    try (SocketCalls calls = new SocketCalls();
        var descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
      for (Path each : descriptors) {
        int fd = Integer.parseInt(each.getFileName().toString());
        // The kernel doubles the size.
        if (calls.option(fd, SO_RCVBUF).getInt(0) == 2 * MARK_BYTES) {
          Files.setPosixFilePermissions(each, PosixFilePermissions.fromString("rw-------"));
          return;
        }
      }
      throw new IOException("cannot set the mode of a socket: it is not in /proc/self/fd");
    } finally {
      unbound.setOption(StandardSocketOptions.SO_RCVBUF, original);
    }
  }
}
