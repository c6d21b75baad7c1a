// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.SnapshotDefinition;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The VM that is cloned, with the disks that it has in the snapshot.
///
/// @param devices the disks to clone, by device
/// @param inPools those and its read-only disks in pools; the snapshot covers all of them
/// @param left its other writable devices
/// @param served the protocol of those `devices` that come from the server
/// @param seeds the devices with a seed that the clones replace; they are not in `devices` or
///   `left`
/// @param snapshotNames the current name of the snapshot on each disk, if its record lists the disk
/// @param definition the one in the snapshot; null if the snapshot has none or is yet to be taken
/// @param warnings the disks of the snapshot that cannot be cloned, one sentence each
record CloneOriginal(
    RegisteredVm entry,
    Map<String, ResolvedDisk> devices,
    List<ResolvedDisk> inPools,
    Set<String> left,
    Map<String, String> served,
    Set<String> seeds,
    Map<UUID, String> snapshotNames,
    @Nullable SnapshotDefinition definition,
    List<String> warnings) {
  List<ResolvedDisk> disks() {
    return List.copyOf(devices.values());
  }

  /// The address of the VM snapshot of this name on each of [#disks].
  List<DiskAddress> snapshots(String name) {
    return devices.values().stream()
        .map(disk ->
            DiskAddress.parse(disk.address())
                .at(snapshotNames.getOrDefault(disk.disk().id(), name)))
        .toList();
  }
}
