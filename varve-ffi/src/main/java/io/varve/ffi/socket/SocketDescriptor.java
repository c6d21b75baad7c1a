// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.socket;

import java.io.IOException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;

/// Finds the file descriptor of a Unix socket, which the JDK hides. It marks the socket with a
/// linger time, which has no effect on a Unix socket, and searches the process's descriptors for
/// the mark.
public final class SocketDescriptor {
  private static final int SO_LINGER = 13;
  private static final int MARK_SECONDS = 54_321;

  private SocketDescriptor() {}

  /// Valid until the socket is closed. Costs up to one system call for each open descriptor.
  public static synchronized int of(SocketChannel socket) throws IOException {
    socket.setOption(StandardSocketOptions.SO_LINGER, MARK_SECONDS);
    try (SocketCalls calls = new SocketCalls();
        var descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
      for (Path each : descriptors) {
        int fd = Integer.parseInt(each.getFileName().toString());
        ByteBuffer linger = calls.option(fd, SO_LINGER);
        if (linger.getInt(0) != 0 && linger.getInt(Integer.BYTES) == MARK_SECONDS) {
          return fd;
        }
      }
      throw new IOException("the descriptor of a socket is not in /proc/self/fd");
    } finally {
      // Fails if the socket was closed meanwhile, when its descriptor may have been reused.
      socket.setOption(StandardSocketOptions.SO_LINGER, -1);
    }
  }
}
