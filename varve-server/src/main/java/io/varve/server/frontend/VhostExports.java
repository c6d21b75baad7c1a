// SPDX-License-Identifier: Apache-2.0
package io.varve.server.frontend;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.serve.VhostSockets;
import io.varve.image.device.DeviceClient;
import io.varve.server.disk.DeviceLease;
import io.varve.server.disk.DiskService;
import io.varve.server.disk.SocketTable;
import io.varve.vhost.VhostExport;
import io.varve.vhost.VhostServer;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;

/// Offers the server's disks to VMs over vhost-user-blk. Thread-safe.
public final class VhostExports implements SocketTable.FrontEnd, Closeable {
  private static final int SERIAL_BYTES = 20;

  private final DiskService disks;
  private final VhostServer.Access access;
  private final VhostServer server;

  private VhostExports(DiskService disks, VhostServer.Access access, VhostServer server) {
    this.disks = disks;
    this.access = access;
    this.server = server;
  }

  /// Deletes the sockets that a crashed server has left. The caller holds the directory's lock.
  public static VhostExports start(
      DiskService disks, Path nbdSocket, VhostServer.Access access, Consumer<String> log)
      throws IOException {
    Path directory = VhostSockets.directory(nbdSocket);
    if (Files.isDirectory(directory)) {
      try (Stream<Path> found = Files.find(directory, 2, (_, file) -> file.isOther())) {
        for (Path socket : found.toList()) {
          Files.deleteIfExists(socket);
        }
      }
    }
    return new VhostExports(disks, access, VhostServer.start(log));
  }

  @Override
  public void listen(Path socket, DiskAddress address) throws IOException {
    Path pool = Objects.requireNonNull(socket.getParent());
    createDirectory(Objects.requireNonNull(pool.getParent()));
    createDirectory(pool);
    server.listen(socket, access, client -> open(address, client));
  }

  /// The socket's own mode decides who may connect, whatever the umask is.
  private static void createDirectory(Path directory) throws IOException {
    if (!Files.isDirectory(directory)) {
      Files.createDirectory(directory);
    }
    Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwx--x--x"));
  }

  private VhostExport.Opened open(DiskAddress address, DeviceClient client) throws IOException {
    try {
      DeviceLease lease = disks.connect(address.toString(), client);
      return new VhostExport.Opened(lease.device(), serial(address), lease.release());
    } catch (VarveException e) {
      throw new IOException((e.reason() + ". " + e.cure()).strip(), e);
    }
  }

  /// `POOL-DISK`, or its start and a hash if that is too long. Guests store it, so it must stay.
  static String serial(DiskAddress address) {
    String name = address.toString().replace('/', '-');
    String ascii = name.replaceAll("[^!-~]", "");
    if (ascii.equals(name) && name.length() <= SERIAL_BYTES) {
      return name;
    }
    String hash =
        UUID.nameUUIDFromBytes(address.toString().getBytes(UTF_8)).toString().substring(0, 8);
    return ascii.substring(0, Math.min(ascii.length(), SERIAL_BYTES - hash.length() - 1))
        + "-"
        + hash;
  }

  @Override
  public void remove(Path socket) throws IOException {
    server.remove(socket);
  }

  @Override
  public void close() throws IOException {
    server.close();
  }
}
