// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.vm.ServedDisk;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;

/// The address of a server: `serve:` and the path of its API socket. As the address of a VM it is
/// followed by `#` and either the VM's disks, separated by commas, or a [GuestAddress].

public final class ServerAddress {
  /// No VM name contains a colon, so the journal can record an address in place of a name.
  static final String SCHEME = "serve:";

  private ServerAddress() {}

  public static boolean is(String address) {
    return address.startsWith(SCHEME);
  }

  /// Strips what follows the socket.
  public static String server(String address) {
    int hash = address.indexOf('#');
    return hash < 0 ? address : address.substring(0, hash);
  }

  public static Path socket(String address) {
    return Path.of(server(address).substring(SCHEME.length()));
  }

  /// True if a VM gets this disk from that server, whose sockets share a directory.
  static boolean serves(String address, ServedDisk disk) {
    return Objects.equals(disk.nbdSocket().getParent(), socket(address).getParent());
  }

  /// The disks after the `#`.
  static List<String> disks(String address) {
    int hash = address.indexOf('#');
    return hash < 0 ? List.of() : List.of(address.substring(hash + 1).split(",", -1));
  }
}
