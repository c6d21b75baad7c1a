// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// How a client connects.
///
/// @param tls certificates, null to go without TLS
/// @param tlsHost another name than the host's that the server's certificate has to have, null for
///   the host's
/// @param contexts those of block status that are wanted beside `base:allocation`
/// @param writable changes are made too
/// @param connections at most so many at a time, where the server can have several
/// @param handshake how long the server may take to give the disk, or the connection ends; it may
///   have to open many layers, or to wait for another program
/// @param patience how long a request waits for a server that has gone; zero: it fails at once
public record ClientOptions(
    @Nullable NbdTls tls,
    @Nullable String tlsHost,
    List<String> contexts,
    boolean writable,
    int connections,
    Duration handshake,
    Duration patience) {
  private static final int CONNECTIONS = 4;
  private static final Duration HANDSHAKE = Duration.ofMinutes(6);

  public ClientOptions {
    contexts = List.copyOf(contexts);
    if (connections < 1) {
      throw new IllegalArgumentException("the number of connections must be positive");
    }
    if (handshake.isNegative() || handshake.isZero()) {
      throw new IllegalArgumentException("the timeout must be positive");
    }
  }

  public static ClientOptions readOnly() {
    return new ClientOptions(null, null, List.of(), false, CONNECTIONS, HANDSHAKE, Duration.ZERO);
  }

  public static ClientOptions readWrite() {
    return new ClientOptions(null, null, List.of(), true, CONNECTIONS, HANDSHAKE, Duration.ZERO);
  }

  /// @param host the name that the server's certificate has to have, null for that of the address
  public ClientOptions withTls(NbdTls credentials, @Nullable String host) {
    return new ClientOptions(
        credentials, host, contexts, writable, connections, handshake, patience);
  }

  public ClientOptions withContexts(List<String> names) {
    return new ClientOptions(tls, tlsHost, names, writable, connections, handshake, patience);
  }

  /// Connects again when the connection is lost, for so long at most. It does not where the server
  /// may have lost what it had accepted: changes that no flush has followed.
  public ClientOptions withPatience(Duration most) {
    return new ClientOptions(tls, tlsHost, contexts, writable, connections, handshake, most);
  }

  public ClientOptions withHandshake(Duration most) {
    return new ClientOptions(tls, tlsHost, contexts, writable, connections, most, patience);
  }

  public ClientOptions withConnections(int most) {
    return new ClientOptions(tls, tlsHost, contexts, writable, most, handshake, patience);
  }
}
