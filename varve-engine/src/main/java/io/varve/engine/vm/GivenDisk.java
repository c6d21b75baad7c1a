// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;

/// A disk that Varve's server gives to VMs.
///
/// @param name by which a client asks for it
/// @param socket the server's NBD socket, or the disk's vhost-user socket
/// @param files by which a VM may have it without the server: the newest layer, then those below
public record GivenDisk(String name, Path socket, List<Path> files) {
  /// How long a VM waits for a server that starts anew.
  public static final int PATIENCE_SECONDS = 3600;

  public GivenDisk {
    files = List.copyOf(files);
  }

  public boolean isVhost() {
    return new ServedDisk("", name, socket).isVhost();
  }

  /// See [ServedDisk#nbdSocket].
  public Path nbdSocket() {
    return new ServedDisk("", name, socket).nbdSocket();
  }

  /// What QEMU calls a disk of the server where Varve names it.
  ///
  /// @param name by which a client asks for it
  public static String nodeOf(String name) {
    UUID digest = UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
    // QEMU takes 31 characters.
    return "varve-" + HexFormat.of().toHexDigits(digest.getLeastSignificantBits());
  }

  /// The names that Varve may have given it in a VM that runs. Earlier versions gave the short one.
  public List<String> nodes() {
    return List.of(nodeOf(name), "varve-" + Integer.toHexString(name.hashCode()));
  }
}
