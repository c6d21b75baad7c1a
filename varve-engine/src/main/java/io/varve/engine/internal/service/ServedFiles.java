// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.service;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.internal.EngineComponents;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.OwnFiles;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.internal.vm.DiskWriters;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// Presents the disks that a VM gets from `varve serve` as their active layers, for operations that
/// treat a served VM like any other.
final class ServedFiles {
  private ServedFiles() {}

  /// The VM's local disks, followed by [#of].
  static List<VmDisk> withLocal(EngineComponents parts, RunningVm guest) throws IOException {
    List<VmDisk> all = new ArrayList<>(guest.disks());
    all.addAll(of(parts, guest));
    return all;
  }

  /// The served disks that are part of the VM's snapshots. There are none if it also opens a file
  /// of a pool itself, because the two kinds cannot be snapshotted atomically.
  ///
  /// @param guest connected to the VM's hypervisor, not to the server
  static List<VmDisk> of(EngineComponents parts, RunningVm guest) throws IOException {
    List<ServedDisk> served = guest.served();
    OwnFiles files = new OwnFiles(parts.context());
    for (VmDisk disk : served.isEmpty() ? List.<VmDisk>of() : guest.disks()) {
      if (files.disk(disk.file()) != null) {
        return List.of();
      }
    }
    List<VmDisk> disks = new ArrayList<>();
    for (ServedDisk disk : served) {
      if (isOurs(parts, disk) && !disk.name().contains("@")) {
        try {
          Resolver.Found found = parts.resolver().disk(DiskAddress.parse(disk.name()));
          Path file = found.site().file(Layers.active(parts.context(), found.disk()));
          disks.add(new VmDisk(disk.device(), file, disk.writable()));
        } catch (NotFoundException _) {
          // Not a disk of this home; callers report it like any other NBD export.
        }
      }
    }
    return disks;
  }

  /// While the server is stopped, only the name of the socket is known.
  static boolean isOurs(EngineComponents parts, ServedDisk disk) throws IOException {
    DiskWriters writers = parts.runners().writers();
    return writers.serverOf(disk) != null
        || (writers.homeServer() == null && disk.socket().endsWith(DiskHost.NBD_SOCKET));
  }
}
