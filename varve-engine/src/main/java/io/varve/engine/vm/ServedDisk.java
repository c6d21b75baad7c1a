// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;

/// A disk that a VM gets over NBD from a unix socket.
///
/// @param device how the VM names it
/// @param name of the export
/// @param writable false if the guest is known to have it read-only
public record ServedDisk(String device, String name, Path socket, boolean writable) {
  public ServedDisk(String device, String name, Path socket) {
    this(device, name, socket, true);
  }
}
