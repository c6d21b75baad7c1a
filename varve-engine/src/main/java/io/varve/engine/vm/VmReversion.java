// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.VmCloneChange;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;

/// The definition that a revert gives a VM. The VM keeps its name and its identity. A writable disk
/// that the snapshot defines without its data stays as the VM has it.
///
/// @param reverted the active layers of the disks that are reverted
/// @param leftOut the VM's devices whose disks stay attached
/// @param served the disks that come from a server. The new definition names their files
/// @param files the snapshot's UEFI variables and TPM state
/// @param deleted the layers of deleted disks that the definition names. They may still exist, for
///   clones or for an undelete
public record VmReversion(
    SnapshotDefinition snapshot,
    Set<Path> reverted,
    Set<String> leftOut,
    List<GivenDisk> served,
    List<VmFile> files,
    Set<Path> deleted) {

  /// @param differs the stored definition has to be replaced
  /// @param changes each difference from the stored definition, and each part of the snapshot's
  ///   that is not restored
  /// @param unreverted the writable storage devices of the new definition that are not reverted
  public record Preview(boolean differs, List<VmCloneChange> changes, List<String> unreverted) {}
}
