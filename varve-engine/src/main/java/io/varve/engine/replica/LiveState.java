// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import io.varve.engine.vm.VmBackup;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;

/// One instant of a VM, read from its own images instead of from a snapshot in a pool.
///
/// @param id the permanent id of the VM
/// @param disks in the order of the state's members, without a history
/// @param images by [BackupTarget.Disk#name]
/// @param files by the keys of [ReplicaState#files]
public record LiveState(
    UUID id,
    ReplicaState state,
    List<BackupTarget.Disk> disks,
    Map<String, VmBackup.Image> images,
    Map<String, byte[]> files) {

  public VmBackup.Image image(BackupTarget.Disk disk) {
    return Objects.requireNonNull(images.get(disk.name()));
  }

  public String device(BackupTarget.Disk disk) {
    return state.disks().get(disks.indexOf(disk)).device();
  }
}
