// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;
import org.jspecify.annotations.Nullable;

/// Manages internal snapshots in images that a VM has open, and that therefore only the VM can
/// modify.
///
/// During a request the guest is paused, and the hypervisor responds to no other client. A request
/// completes even if its caller dies; [#settle] waits for that.
///
/// Failures and threads are as in [DiskWriter].
public interface InsideSnapshots {
  /// Takes a snapshot of all disks at the same instant. After a failure, some disks may have it.
  ///
  /// @param name must be unused in every image
  /// @param quiesce the guest agent flushes and freezes the file systems during the snapshot
  SwitchOutcome take(List<VmDisk> disks, String name, boolean quiesce) throws VmException;

  /// As above, with the freeze and its timeout as in `request`, which has no memory file.
  default SwitchOutcome take(List<VmDisk> disks, String name, SwitchOrder request)
      throws VmException {
    return take(disks, name, request.quiesce());
  }

  /// As [#take], with the guest's memory, which goes into the first disk's image.
  SwitchOutcome takeWithMemory(List<VmDisk> disks, String name) throws VmException;

  /// True if [#take] is refused, and only [#takeWithMemory] works.
  default boolean needsMemory() {
    return false;
  }

  /// Why the hypervisor would refuse [#takeWithMemory], as a clause; null if no reason is known.
  default @Nullable String obstacle() throws VmException {
    return null;
  }

  /// The guest's memory size, which is an upper bound on what [#takeWithMemory] writes.
  long memoryBytes() throws VmException;

  /// Reverts disks and memory to a snapshot, and resumes the guest. If the memory cannot be loaded,
  /// the guest reboots from the snapshot's disks, and the outcome reports no memory.
  ///
  /// @param disks those that the snapshot was taken of
  SwitchOutcome load(List<VmDisk> disks, String name) throws VmException;

  /// True if [#delete] deletes the snapshots of that name from all disks of the VM.
  default boolean deletesFromAll() {
    return false;
  }

  /// Deletes a snapshot.
  ///
  /// @param id the snapshot's ID in the image
  void delete(VmDisk disk, String name, String id) throws VmException;

  /// Pauses the guest and closes the images of these disks, so that other processes can modify
  /// them. [#giveBack] must follow.
  void letGo(List<VmDisk> disks) throws VmException;

  /// Reopens the disks that [#letGo] closed, skipping those that are already open. The guest
  /// reboots once all are open.
  void giveBack(List<NewLayer> disks) throws VmException;

  /// Waits for any request in progress, and resumes the guest if one failed. The caller can then
  /// read the result from the images, except after [#load]: for that, returns true if the disks
  /// were reverted.
  boolean settle() throws VmException;

  /// Acknowledges that the caller has recorded the result of its request.
  void forget() throws VmException;
}
