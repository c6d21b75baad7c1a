// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// What a hypervisor reports about a VM at one time. The components are the results of the methods
/// of [RunningVm] with the same names.
///
/// @param defined the hypervisor stores a definition
/// @param countedLayers by device
/// @param chains by device, its files, the top one first; empty if the hypervisor does not report
///   them
public record VmDescription(
    VmState state,
    @Nullable VmIdentity identity,
    boolean defined,
    @Nullable ManagedSave managedSave,
    List<VmDisk> disks,
    List<ServedDisk> served,
    List<NonFileDisk> nonFileDisks,
    List<DiskReference> references,
    StoredDevices storedDevices,
    Map<String, Integer> countedLayers,
    Map<String, List<Path>> chains) {

  public int countedLayers(VmDisk disk) {
    return countedLayers.getOrDefault(disk.device(), 0);
  }

  public List<Path> chain(VmDisk disk) {
    return chains.getOrDefault(disk.device(), List.of());
  }
}
