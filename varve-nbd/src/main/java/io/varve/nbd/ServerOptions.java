// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.UnixDomainSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Where a server listens, and what its clients may cost it.
///
/// | limit | default | beyond it |
/// |---|---|---|
/// | connections at a time | 1,000 | further ones are closed at once |
/// | time until a client has its disk | 10 s | the connection ends |
/// | bytes of one request | 32 MiB | it fails with `EINVAL` or `EOVERFLOW` |
/// | bytes that a connection keeps in memory for each direction | 2 MiB | longer requests are served in parts |
/// | bytes that all connections keep in memory | half of the heap limit | requests are served in smaller parts |
///
/// @param addresses unix sockets and TCP addresses
/// @param queue clients beyond the greatest number wait until others leave
/// @param tls the server's certificate; a client has to begin with TLS. Null for none
/// @param notices hears a line about each connection that ended in disorder
public record ServerOptions(
    List<SocketAddress> addresses,
    int connections,
    boolean queue,
    Duration handshake,
    int requestBytes,
    int bufferBytes,
    @Nullable NbdTls tls,
    Consumer<String> notices) {
  private static final int LEAST_BYTES = 128 << 10;
  private static final int MOST_BYTES = 64 << 20;

  public ServerOptions {
    addresses = List.copyOf(addresses);
    if (connections < 1 || handshake.isNegative() || handshake.isZero()) {
      throw new IllegalArgumentException(
          "the connection limit and the handshake timeout must be positive");
    }
    requireBytes(requestBytes);
    requireBytes(bufferBytes);
  }

  private static void requireBytes(int bytes) {
    if (bytes < LEAST_BYTES || bytes > MOST_BYTES) {
      throw new IllegalArgumentException(
          "%d bytes is out of range: use %d to %d".formatted(bytes, LEAST_BYTES, MOST_BYTES));
    }
  }

  /// At any address. One that other machines reach is the caller's decision.
  public static ServerOptions at(SocketAddress address) {
    return new ServerOptions(
        List.of(address), 1000, false, Duration.ofSeconds(10), 32 << 20, 2 << 20, null, _ -> {});
  }

  /// On a unix socket, which the server creates and deletes. Each user that may write to the file
  /// can connect.
  public static ServerOptions unix(Path socket) {
    return at(UnixDomainSocketAddress.of(socket));
  }

  /// On a port of this machine that no other machine reaches; 0 for any free one.
  public static ServerOptions loopback(int port) {
    return at(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
  }

  /// Listens at another address as well. One that other machines reach is the caller's decision.
  public ServerOptions and(SocketAddress address) {
    List<SocketAddress> all = new ArrayList<>(addresses);
    all.add(address);
    return new ServerOptions(
        all, connections, queue, handshake, requestBytes, bufferBytes, tls, notices);
  }

  public ServerOptions withConnections(int most) {
    return new ServerOptions(
        addresses, most, queue, handshake, requestBytes, bufferBytes, tls, notices);
  }

  /// As [#withConnections], and further clients wait until others leave.
  public ServerOptions withQueue(int most) {
    return new ServerOptions(
        addresses, most, true, handshake, requestBytes, bufferBytes, tls, notices);
  }

  public ServerOptions withHandshake(Duration most) {
    return new ServerOptions(
        addresses, connections, queue, most, requestBytes, bufferBytes, tls, notices);
  }

  /// Each client has to begin with TLS, and to show a certificate where the credentials ask for it.
  public ServerOptions withTls(NbdTls credentials) {
    return new ServerOptions(
        addresses, connections, queue, handshake, requestBytes, bufferBytes, credentials, notices);
  }

  public ServerOptions withNotices(Consumer<String> hearer) {
    return new ServerOptions(
        addresses, connections, queue, handshake, requestBytes, bufferBytes, tls, hearer);
  }
}
