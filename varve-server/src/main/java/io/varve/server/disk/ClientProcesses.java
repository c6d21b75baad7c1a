// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.ffi.socket.AcceptedSocket;
import io.varve.nbd.NbdServer;
import io.varve.nbd.OpenConnection;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Set;
import java.util.stream.Collectors;

/// Finds the processes behind NBD connections. The kernel has the process of each socket, but the
/// JDK hides which socket a connection uses. So this compares all sockets at two moments. Any
/// thread.
final class ClientProcesses {
  private final Path socket;

  /// Connections that have their disk, and cannot ask for another.
  private volatile Set<AcceptedSocket> settled = Set.of();

  ClientProcesses(Path socket) {
    this.socket = socket;
  }

  /// Ends the connections to a disk, and returns their processes.
  Set<Long> disconnect(NbdServer server, String disk) throws IOException {
    Set<AcceptedSocket> before = AcceptedSocket.on(socket);
    server.disconnect(disk);
    return processes(before, settle(server));
  }

  /// Each process that asks for a disk now, and others that have connected since [#settle].
  Set<Long> asking() throws IOException {
    return processes(AcceptedSocket.on(socket), settled);
  }

  /// Returns all connections, and takes them out of [#asking] if each has its disk.
  Set<AcceptedSocket> settle(NbdServer server) throws IOException {
    Set<Long> before = withDisk(server);
    Set<AcceptedSocket> all = AcceptedSocket.on(socket);
    if (all.size() == before.size() && before.equals(withDisk(server))) {
      settled = all;
    }
    return all;
  }

  private static Set<Long> withDisk(NbdServer server) {
    return server.connections().stream().map(OpenConnection::number).collect(Collectors.toSet());
  }

  private static Set<Long> processes(Set<AcceptedSocket> all, Set<AcceptedSocket> except) {
    return all.stream()
        .filter(each -> !except.contains(each))
        .map(AcceptedSocket::process)
        .collect(Collectors.toSet());
  }
}
