// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.socket;

import java.io.IOException;
import java.net.StandardSocketOptions;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;

/// Finds the process at the other end of a unix socket. The JDK reports the peer's user but not its
/// process, and hides the descriptor. So this marks the socket with a linger time, which has no
/// effect on a unix socket, and searches the process's descriptors for the mark.
public final class PeerProcess {
  private static final int SO_LINGER = 13;
  private static final int SO_PEERCRED = 17;
  private static final int MARK_SECONDS = 54_321;

  private PeerProcess() {}

  /// Returns 0 for a TCP socket, and for a peer outside this PID namespace. Costs up to one system
  /// call for each open descriptor.
  public static synchronized long of(SocketChannel socket) throws IOException {
    if (!(socket.getLocalAddress() instanceof UnixDomainSocketAddress)) {
      return 0;
    }
    socket.setOption(StandardSocketOptions.SO_LINGER, MARK_SECONDS);
    long process = 0;
    try (SocketCalls calls = new SocketCalls();
        var descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
      for (Path each : descriptors) {
        int fd = Integer.parseInt(each.getFileName().toString());
        ByteBuffer linger = calls.option(fd, SO_LINGER);
        if (linger.getInt(0) != 0 && linger.getInt(Integer.BYTES) == MARK_SECONDS) {
          process = calls.option(fd, SO_PEERCRED).getInt(0);
          break;
        }
      }
    } finally {
      // Fails if the socket was closed meanwhile, when its descriptor may have been reused.
      socket.setOption(StandardSocketOptions.SO_LINGER, -1);
    }
    return process;
  }
}
