// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.socket;

import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.SocketChannel;

/// Finds the process at the other end of a Unix socket. The JDK reports only the peer's user.
public final class PeerProcess {
  private static final int SO_PEERCRED = 17;

  private PeerProcess() {}

  /// Returns 0 for a TCP socket, and for a peer outside this PID namespace. Costs up to one system
  /// call for each open descriptor.
  public static long of(SocketChannel socket) throws IOException {
    if (!(socket.getLocalAddress() instanceof UnixDomainSocketAddress)) {
      return 0;
    }
    try (SocketCalls calls = new SocketCalls()) {
      long process = calls.option(SocketDescriptor.of(socket), SO_PEERCRED).getInt(0);
      // The descriptor of a closed socket may have been reused.
      if (!socket.isOpen()) {
        throw new ClosedChannelException();
      }
      return process;
    }
  }
}
