// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.socket;

import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.SocketChannel;

/// Finds the process at the other end of a Unix socket. The JDK reports only the name of the peer's
/// user.
public final class PeerProcess {
  private static final int SO_PEERCRED = 17;

  private PeerProcess() {}

  /// Returns 0 for a TCP socket, and for a peer outside this PID namespace. Costs up to one system
  /// call for each open descriptor.
  public static long of(SocketChannel socket) throws IOException {
    return socket.getLocalAddress() instanceof UnixDomainSocketAddress ? credential(socket, 0) : 0;
  }

  /// Returns the ID of the peer's user, or -1 for a TCP socket.
  public static int userOf(SocketChannel socket) throws IOException {
    return socket.getLocalAddress() instanceof UnixDomainSocketAddress
        ? credential(socket, Integer.BYTES)
        : -1;
  }

  /// @param offset in `struct ucred`
  private static int credential(SocketChannel socket, int offset) throws IOException {
    try (SocketCalls calls = new SocketCalls()) {
      int value = calls.option(SocketDescriptor.of(socket), SO_PEERCRED).getInt(offset);
      // The descriptor of a closed socket may have been reused.
      if (!socket.isOpen()) {
        throw new ClosedChannelException();
      }
      return value;
    }
  }
}
