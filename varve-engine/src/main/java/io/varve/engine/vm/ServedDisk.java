// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.serve.DiskHost;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// A disk that a VM gets from a unix socket, over NBD or vhost-user-blk.
///
/// @param device how the VM names it
/// @param name of the export
/// @param socket where the VM connects
/// @param writable false if the guest is known to have it read-only
public record ServedDisk(String device, String name, Path socket, boolean writable) {
  private static final Pattern VHOST = Pattern.compile("(.*/)vhost/([^/]+/[^/]+)\\.sock");

  public ServedDisk(String device, String name, Path socket) {
    this(device, name, socket, true);
  }

  /// A vhost-user-blk disk; empty unless its socket has the path that Varve's server gives it.
  public static Optional<ServedDisk> ofVhost(String device, Path socket) {
    Matcher parts = VHOST.matcher(socket.toString());
    return parts.matches()
        ? Optional.of(new ServedDisk(device, parts.group(2), socket, !parts.group(2).contains("@")))
        : Optional.empty();
  }

  public boolean isVhost() {
    return !nbdSocket().equals(socket);
  }

  /// The NBD socket of its server, which identifies that for either protocol.
  public Path nbdSocket() {
    Matcher parts = VHOST.matcher(socket.toString());
    return parts.matches() && parts.group(2).equals(name)
        ? Path.of(parts.group(1), DiskHost.NBD_SOCKET)
        : socket;
  }

  /// The socket for the same disk and protocol at the server with that NBD socket.
  public Path socketAt(Path nbdSocket) {
    return isVhost() ? nbdSocket.resolveSibling("vhost/" + name + ".sock") : nbdSocket;
  }

  /// What it is, for a message.
  public String source() {
    return isVhost()
        ? "vhost-user disk " + socket
        : "NBD export '%s' at %s".formatted(name, socket);
  }
}
