// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;

/// A disk that Varve's server exports to VMs.
///
/// @param name the export name
/// @param socket the server's NBD socket, or the disk's vhost-user socket
/// @param files the files that a VM may have open directly instead: the active layer, then the
///   backing files that belong to the disk
public record GivenDisk(String name, Path socket, List<Path> files) {
  /// How long a VM waits for a server to restart.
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

  /// Returns the QEMU node name that Varve assigns to a served disk.
  ///
  /// @param name the export name
  public static String nodeOf(String name) {
    UUID digest = UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
    // QEMU limits node names to 31 characters.
    return "varve-" + HexFormat.of().toHexDigits(digest.getLeastSignificantBits());
  }

  /// The node names that the disk may have in a running VM. Earlier versions assigned the short
  /// one.
  public List<String> nodes() {
    return List.of(nodeOf(name), "varve-" + Integer.toHexString(name.hashCode()));
  }
}
