// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.server.api.Api;
import io.varve.server.client.ServeLink;
import io.varve.server.http.HttpLimits;
import io.varve.server.http.HttpListener;
import io.varve.server.http.ListeningSocket;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// The sockets and listeners of the API.
final class ApiServer implements Closeable {
  private final ListeningSocket socket;
  private @Nullable HttpListener listener;

  private ApiServer(ListeningSocket socket) {
    this.socket = socket;
  }

  /// Binds the sockets, which is quick. Call it before any disk is served; clients wait until
  /// [#start]. The caller holds the lock of the socket directory.
  static ApiServer bind(ServeOptions options) throws IOException {
    Path file = options.folder().resolve(ServeLink.SOCKET);
    Files.deleteIfExists(file);
    return new ApiServer(ListeningSocket.unix(file));
  }

  /// Starts to answer. Call it after the disk sockets are open, so that guests do not wait for it.
  void start(Api api) throws IOException {
    listener = HttpListener.start(socket, null, HttpLimits.DEFAULT, api);
  }

  @Override
  public void close() throws IOException {
    try (socket) {
      if (listener != null) {
        listener.close();
      }
    }
  }
}
