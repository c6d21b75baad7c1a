// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.DiskAddress;
import io.varve.engine.serve.VhostSockets;
import java.nio.file.Path;
import java.util.Optional;

/// A disk that a VM gets from a unix socket, over NBD or vhost-user-blk.
///
/// @param device how the VM names it
/// @param name of the export
/// @param socket where the VM connects
/// @param writable false if the guest is known to have it read-only
public record ServedDisk(String device, String name, Path socket, boolean writable) {

  public ServedDisk(String device, String name, Path socket) {
    this(device, name, socket, true);
  }

  /// A vhost-user-blk disk; empty unless its socket has the path that Varve's server gives it.
  public static Optional<ServedDisk> ofVhost(String device, Path socket) {
    return Optional.ofNullable(VhostSockets.parse(socket))
        .map(VhostSockets.Served::address)
        .map(disk -> new ServedDisk(device, disk.toString(), socket, disk.snapshot() == null));
  }

  public boolean isVhost() {
    return !nbdSocket().equals(socket);
  }

  /// The NBD socket of its server, which identifies the server for either protocol.
  public Path nbdSocket() {
    VhostSockets.Served vhost = VhostSockets.parse(socket);
    return vhost != null && vhost.address().toString().equals(name) ? vhost.nbdSocket() : socket;
  }

  /// The socket for the same disk and protocol at the server with that NBD socket.
  public Path socketAt(Path nbdSocket) {
    return isVhost() ? VhostSockets.path(nbdSocket, DiskAddress.parse(name)) : nbdSocket;
  }

  /// A description for messages.
  public String source() {
    return isVhost()
        ? "vhost-user disk " + socket
        : "NBD export '%s' at %s".formatted(name, socket);
  }
}
