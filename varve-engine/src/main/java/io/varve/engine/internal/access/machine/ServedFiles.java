// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Presents the disks that a VM gets from `varve serve` as their active layers, for operations that
/// treat a served VM like any other.
public record ServedFiles(Context context, Resolver resolver, VmConnector connector) {

  /// The VM's local disks, followed by [#of].
  public List<VmDisk> withLocal(RunningVm guest) throws IOException {
    List<VmDisk> all = new ArrayList<>(guest.disks());
    all.addAll(of(guest));
    return all;
  }

  /// The served disks that are part of the VM's snapshots.
  ///
  /// @param guest connected to the VM's hypervisor, not to the server
  List<VmDisk> of(RunningVm guest) throws IOException {
    List<VmDisk> disks = new ArrayList<>();
    for (ServedDisk disk : guest.served()) {
      ResolvedDisk found = find(disk);
      if (found != null) {
        Path file = found.poolDir().file(Layers.active(context, found.disk()));
        disks.add(new VmDisk(disk.device(), file, disk.writable()));
      }
    }
    return disks;
  }

  /// The device of each disk of [#of], by the disk's ID.
  public Map<UUID, String> devices(RunningVm guest) throws IOException {
    Map<UUID, String> devices = new HashMap<>();
    for (ServedDisk disk : guest.served()) {
      ResolvedDisk found = find(disk);
      if (found != null) {
        devices.put(found.disk().id(), disk.device());
      }
    }
    return devices;
  }

  /// Returns the disk behind an export; null for a snapshot, or if it is not a disk of this home.
  public @Nullable ResolvedDisk find(ServedDisk disk) throws IOException {
    return isOurs(disk) ? named(disk) : null;
  }

  /// Resolves the name of an export to a disk, regardless of its server; null if there is none.
  @Nullable ResolvedDisk named(ServedDisk disk) {
    try {
      return disk.name().contains("@") ? null : resolver.disk(DiskAddress.parse(disk.name()));
    } catch (NotFoundException _) {
      // Callers report it like any other export.
      return null;
    }
  }

  /// While the server is stopped, only the name of the socket is known.
  boolean isOurs(ServedDisk disk) throws IOException {
    DiskWriters writers = connector.writers();
    return writers.serverOf(disk) != null
        || (writers.homeServer() == null && disk.nbdSocket().endsWith(DiskHost.NBD_SOCKET));
  }
}
