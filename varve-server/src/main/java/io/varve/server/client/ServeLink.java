// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.serve.ServerEndpoint;
import io.varve.engine.serve.ServerLink;
import io.varve.engine.vm.ServingWriter;
import io.varve.server.remote.ApiClient;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Reaches a server of this host through its API socket.
public final class ServeLink implements ServerLink {
  /// The name of the API socket.
  public static final String SOCKET = "varve-api.sock";

  /// The name of the NBD socket, in the same directory.
  public static final String DISKS = DiskHost.NBD_SOCKET;

  /// The address of the server with this socket directory.
  public static String address(Path folder) {
    return "serve:" + folder.resolve(SOCKET);
  }

  @Override
  public ServerEndpoint at(Path socket) {
    return new Remote(new RemoteWriter(socket), new RemoteExports(socket));
  }

  private record Remote(ServingWriter writer, ExportControl exports) implements ServerEndpoint {}

  /// A client of a home's server. It opens no pool, so it also works while one hangs.
  ///
  /// @throws io.varve.engine.NotFoundException if no server has been started
  public static ApiClient homeServer(Path home) throws IOException {
    Path socket = homeSocket(home);
    if (socket == null) {
      throw ExportControl.noServer(null);
    }
    return ApiClient.local(socket);
  }

  /// The API socket that a home's server has announced, or null. It may have crashed since.
  public static @Nullable Path homeSocket(Path home) throws IOException {
    try {
      String address = Files.readString(home.resolve("server")).strip();
      return Path.of(address.substring(address.indexOf(':') + 1));
    } catch (NoSuchFileException _) {
      return null;
    }
  }
}
