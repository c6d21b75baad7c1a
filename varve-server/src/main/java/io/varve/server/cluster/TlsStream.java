// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.ops.cluster.PeerStream;
import io.varve.server.tls.PeerIdentity;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.util.UUID;
import javax.net.ssl.SSLSocket;
import jdk.net.ExtendedSocketOptions;

/// A connection to another member whose handshake is complete.
///
/// @param socket beneath TLS. Closing it unblocks a writer, which closing `secure` would wait for.
record TlsStream(
    Socket socket, SSLSocket secure, PeerIdentity identity, InputStream input, OutputStream output)
    implements PeerStream {

  static TlsStream of(Socket socket, SSLSocket secure) throws IOException {
    return new TlsStream(
        socket,
        secure,
        PeerIdentity.of(secure.getSession()),
        secure.getInputStream(),
        secure.getOutputStream());
  }

  /// From now on TCP notices a dead peer of an idle stream, after about half a minute.
  void removeTimeout() throws IOException {
    socket.setSoTimeout(0);
    socket.setKeepAlive(true);
    socket.setOption(ExtendedSocketOptions.TCP_KEEPIDLE, 10);
    socket.setOption(ExtendedSocketOptions.TCP_KEEPINTERVAL, 5);
    socket.setOption(ExtendedSocketOptions.TCP_KEEPCOUNT, 4);
  }

  @Override
  public UUID peer() {
    return identity.id();
  }

  @Override
  public void close() throws IOException {
    socket.close();
  }
}
