// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.text.Names;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// The paths of vhost-user sockets: `vhost/POOL/DISK[@SNAPSHOT].sock` in the directory of the NBD
/// socket. The protocol has no export names, so the path alone identifies the disk.
public final class VhostSockets {
  /// The protocol's name in an [Attachment].
  public static final String PROTOCOL = "vhost";

  private static final String DIRECTORY = "vhost";
  private static final String SUFFIX = ".sock";

  /// The kernel's limit for the path of a Unix socket.
  private static final int MAX_PATH_BYTES = 107;

  private VhostSockets() {}

  /// The directory that contains all vhost-user sockets of a server.
  public static Path directory(Path nbdSocket) {
    return nbdSocket.resolveSibling(DIRECTORY);
  }

  /// @param address with its pool
  /// @throws RefusedException if no socket can have that path
  public static Path path(Path nbdSocket, DiskAddress address) {
    String snapshot = address.snapshot();
    if (snapshot != null && !Names.isValid(snapshot)) {
      throw new RefusedException(
          ProblemCode.INVALID_NAME,
          "the name of this snapshot cannot be part of a socket path",
          "Rename the snapshot, or use NBD.");
    }
    Path path;
    try {
      path = directory(nbdSocket).resolve(address + SUFFIX);
    } catch (InvalidPathException e) {
      throw new RefusedException(
          ProblemCode.INVALID_NAME,
          "the server's locale cannot encode '" + address + "' in a socket path",
          "Start the server with LC_ALL=C.UTF-8, or use NBD.",
          e);
    }
    if (path.toString().getBytes(UTF_8).length > MAX_PATH_BYTES) {
      throw new RefusedException(
          ProblemCode.INVALID_NAME,
          "the socket path %s is longer than %d bytes".formatted(path, MAX_PATH_BYTES),
          "Give the disk a shorter name, start the server with a shorter --listen DIR, or use"
              + " NBD.");
    }
    return path;
  }

  /// The disk or snapshot behind a vhost-user socket.
  ///
  /// @param nbdSocket identifies the server
  public record Served(Path nbdSocket, DiskAddress address) {}

  /// The inverse of [#path]. Returns null if `socket` does not have that form.
  public static @Nullable Served parse(Path socket) {
    int count = socket.getNameCount();
    if (count < 3
        || !socket.getName(count - 3).toString().equals(DIRECTORY)
        || !socket.toString().endsWith(SUFFIX)) {
      return null;
    }
    String name = socket.subpath(count - 2, count).toString();
    try {
      return new Served(
          socket.resolve("../../../" + DiskHost.NBD_SOCKET).normalize(),
          DiskAddress.parse(name.substring(0, name.length() - SUFFIX.length())));
    } catch (InvalidRequestException _) {
      // Varve gives no disk such a name.
      return null;
    }
  }
}
