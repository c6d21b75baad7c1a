// SPDX-License-Identifier: Apache-2.0
package io.varve.server.http;

import java.io.Closeable;
import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetSocketAddress;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import jdk.net.ExtendedSocketOptions;
import org.jspecify.annotations.Nullable;

/// A bound socket. Clients wait in its backlog until an [HttpListener] serves it.
///
/// Binding does not load Jetty, so a command finds the API socket as soon as disks are served, and
/// a port that is in use is reported before any is.
public final class ListeningSocket implements Closeable {
  private static final int BACKLOG = 1024;

  private final ServerSocketChannel channel;
  private final @Nullable Path file;
  private final @Nullable UserPrincipal owner;

  private ListeningSocket(
      ServerSocketChannel channel, @Nullable Path file, @Nullable UserPrincipal owner) {
    this.channel = channel;
    this.file = file;
    this.owner = owner;
  }

  /// Binds a Unix socket for this user and root. The file must not exist.
  public static ListeningSocket unix(Path file) throws IOException {
    ServerSocketChannel channel = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    try {
      channel.bind(UnixDomainSocketAddress.of(file), BACKLOG);
      Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
      return new ListeningSocket(channel, file, Files.getOwner(file));
    } catch (IOException | RuntimeException e) {
      channel.close();
      throw e;
    }
  }

  /// Binds a TCP port; 0 chooses a free one.
  public static ListeningSocket tcp(InetSocketAddress address) throws IOException {
    // A dual-stack socket would turn 0.0.0.0 into "all IPv6 addresses too".
    ServerSocketChannel channel =
        address.getAddress() instanceof Inet4Address
            ? ServerSocketChannel.open(StandardProtocolFamily.INET)
            : ServerSocketChannel.open();
    try {
      channel.setOption(StandardSocketOptions.SO_REUSEADDR, true).bind(address, BACKLOG);
      return new ListeningSocket(channel, null, null);
    } catch (IOException | RuntimeException e) {
      channel.close();
      throw e;
    }
  }

  /// The bound port of a TCP socket.
  public int port() throws IOException {
    return ((InetSocketAddress) channel.getLocalAddress()).getPort();
  }

  /// Waits for the next client, and returns it in non-blocking mode.
  ///
  /// The peer's credentials are checked because the file has its final mode only after the bind.
  SocketChannel accept() throws IOException {
    while (true) {
      SocketChannel client = channel.accept();
      try {
        if (owner == null) {
          client.setOption(StandardSocketOptions.TCP_NODELAY, true);
        }
        if (owner == null || isOwnerOrRoot(client)) {
          client.configureBlocking(false);
          return client;
        }
      } catch (IOException _) {
        // The client has disconnected already.
      }
      client.close();
    }
  }

  private boolean isOwnerOrRoot(SocketChannel client) throws IOException {
    UserPrincipal user = client.getOption(ExtendedSocketOptions.SO_PEERCRED).user();
    return user.equals(owner) || user.getName().equals("root");
  }

  boolean isOpen() {
    return channel.isOpen();
  }

  /// Idempotent: a second call does not delete the socket of a later server.
  @Override
  public synchronized void close() throws IOException {
    if (channel.isOpen()) {
      channel.close();
      if (file != null) {
        Files.deleteIfExists(file);
      }
    }
  }
}
