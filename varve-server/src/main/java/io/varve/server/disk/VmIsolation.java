// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.ExportConfig;
import io.varve.engine.vm.DiskClient;
import io.varve.engine.vm.ServedDisk;
import io.varve.image.device.DeviceClient;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Keeps the QEMU of one VM from the disks of the others, although they share a user and a socket.
///
/// If a domain's definition names a disk, only that domain's process gets the disk or its
/// snapshots. Root and the server's user could read the files anyway.
///
/// @param socket the server's NBD socket
record VmIsolation(DiskHost host, ExportConfig config, Path socket) {

  /// @param address with its pool
  /// @throws RefusedException if it belongs to another VM
  void require(DiskAddress address, DeviceClient client) throws IOException {
    int user = client.user();
    if (user <= 0
        || Files.getAttribute(Path.of("/proc/self"), "unix:uid").equals(user)
        || isPublishedSnapshot(address)) {
      return;
    }
    long process = client.process();
    boolean owned = false;
    for (DiskClient vm : host.clients(address.disk())) {
      for (ServedDisk disk : vm.disks()) {
        boolean whole = names(disk, address.diskOnly());
        // A server in another PID namespace cannot identify its clients.
        if (process == 0 || (vm.process() == process && (whole || names(disk, address)))) {
          return;
        }
        owned |= whole;
      }
    }
    if (owned) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "disk '%s' belongs to another VM".formatted(address.diskOnly()),
          address.snapshot() == null
              ? "Connect as root, or give it to this VM too: varve attach %s --vm VM"
                  .formatted(address)
              : "Serve the snapshot by its name: varve attach " + ShellWord.of(address.toString()));
    }
  }

  private boolean isPublishedSnapshot(DiskAddress address) {
    return config.wordsFor(address).stream().anyMatch(word -> word.contains("@"));
  }

  private boolean names(ServedDisk disk, DiskAddress address) throws IOException {
    String full = address.toString();
    return (disk.name().equals(full) || disk.name().equals(full.substring(full.indexOf('/') + 1)))
        && Files.exists(disk.nbdSocket())
        && Files.isSameFile(disk.nbdSocket(), socket);
  }
}
