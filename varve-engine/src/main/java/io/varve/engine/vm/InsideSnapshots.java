// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;

/// Snapshots inside the images that a VM has open. Nobody but the VM can change them then.
///
/// The guest stands while an order is carried out, and the VM answers nobody else. An order is
/// carried out also when its caller has died: [#settle] waits for that.
///
/// Answers and threads are those of [RunningVm].
public interface InsideSnapshots {
  /// Takes a snapshot of each disk, all at one instant. After a failure some disks may have it.
  ///
  /// @param name free in each image
  /// @param quiesce the guest's agent flushes and freezes its file systems for the moment
  SwitchOutcome take(List<VmDisk> disks, String name, boolean quiesce) throws VmException;

  /// As above, with the freeze and its timeout as in `order`, which has no memory file.
  default SwitchOutcome take(List<VmDisk> disks, String name, SwitchOrder order)
      throws VmException {
    return take(disks, name, order.quiesce());
  }

  /// As [#take], with the guest's memory, which goes into the first disk's image.
  SwitchOutcome takeWithMemory(List<VmDisk> disks, String name) throws VmException;

  /// How much memory the guest has: as much as [#takeWithMemory] writes at most.
  long memoryBytes() throws VmException;

  /// Makes disks and memory what they were at a snapshot with memory; the guest goes on from there.
  /// Where the VM cannot take the memory, the outcome has none: the guest has started anew on the
  /// disks of the snapshot.
  ///
  /// @param disks those that the snapshot was taken of
  SwitchOutcome load(List<VmDisk> disks, String name) throws VmException;

  /// True if [#delete] deletes the snapshots of that name from all disks of the VM.
  default boolean deletesFromAll() {
    return false;
  }

  /// Deletes a snapshot.
  ///
  /// @param id as the image has it
  void delete(VmDisk disk, String name, String id) throws VmException;

  /// The guest stands from now on, and the VM closes the images of these disks, so that others can
  /// change them. [#giveBack] must follow.
  void letGo(List<VmDisk> disks) throws VmException;

  /// Gives the VM disks back that it had let go of; those that it has are passed over. The guest
  /// starts anew once it has all of them.
  void giveBack(List<NewLayer> disks) throws VmException;

  /// Waits until no order is under way any more, and lets the guest go on where one had failed.
  /// After that, the images tell what came of it, but for a [#load]: true if the disks have become
  /// what they were at its snapshot.
  boolean settle() throws VmException;

  /// The caller has noted what came of its order.
  void forget() throws VmException;
}
