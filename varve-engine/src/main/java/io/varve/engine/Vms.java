// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmCloneOutcome;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmLayerCount;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// The VMs whose disks are in pools. A VM's name, disks and schedule are stored in its pools; the
/// way to reach it is stored in the home. A VM that was registered from another home is listed as
/// unreachable until [#add] connects it. Every method may be called from any thread and throws
/// [VarveException].
public interface Vms {
  /// Makes a VM known, so that operations on its disks need not wait until it is off.
  ///
  /// @param address `qmp:SOCKET`, a monitor socket of QEMU that nobody else uses, or
  ///   `libvirt:DOMAIN`
  VmView add(String name, String address);

  /// Unregisters a VM in all homes, without changing it or its disks. A VM that has a schedule is
  /// only disconnected from this home. An interrupted operation on the VM is completed first.
  ///
  /// @throws BusyException if that cannot be done now, or an operation on the VM is under way
  void remove(String name);

  /// All of them, by name. One that cannot be reached has a view all the same, with a problem.
  List<VmView> list();

  VmView show(String name);

  /// Completes or rolls back interrupted operations on all VMs, as each operation on a VM does
  /// first. [#show] and [#list] only report them, and may lack the disks of such a VM.
  default void recover() {}

  /// One entry for each disk in a virtual pool that a libvirt VM opens as a file. VMs that cannot
  /// be reached have none; [#list] reports them.
  default List<VmLayerCount> layerCounts() {
    return List.of();
  }

  /// Takes a snapshot of all disks of a VM that lie in pools, at one instant: every disk has it, or
  /// none.
  ///
  /// @param snapshot its name on each disk
  VmSnapshotOutcome snapshot(String name, String snapshot, VmSnapshotSpec spec);

  /// Takes an atomic snapshot of all disks of a VM except these.
  ///
  /// @param excluded addresses with their pool
  /// @throws RefusedException if no disk remains, or if memory is to be saved without all disks
  default VmSnapshotOutcome snapshot(
      String name, String snapshot, VmSnapshotSpec spec, Set<DiskAddress> excluded) {
    if (!excluded.isEmpty()) {
      throw Unsupported.by(this, "exclude disks from a snapshot");
    }
    return snapshot(name, snapshot, spec);
  }

  /// Takes an atomic snapshot with a description and an expiry time, which commit with the snapshot
  /// of each disk.
  ///
  /// @throws InvalidRequestException as [Snapshots#create] does for a remark
  default VmSnapshotOutcome snapshot(
      String name,
      String snapshot,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded,
      SnapshotRemark remark) {
    if (!remark.equals(SnapshotRemark.NONE)) {
      throw Unsupported.by(this, "create a snapshot with a remark");
    }
    return snapshot(name, snapshot, spec, excluded);
  }

  /// Makes all disks of a VM what they were at a snapshot that each of them has: all, or none. Its
  /// UEFI variables and its TPM go back too, where they were kept. A VM that is off starts from
  /// that state; one that runs is refused, or started anew where that is asked for. With its disks
  /// on external storage, a VM that runs goes on with the memory of the snapshot instead; the
  /// view's problem tells where it could not.
  ///
  /// @throws RefusedException if it runs, and has neither to be started anew nor memory to go on
  ///   with
  VmView revert(String name, String snapshot, VmRevertSpec spec);

  /// Makes VMs from what a VM was at a snapshot that all its disks have. Each gets clones of these
  /// disks and of the UEFI variables. Where the VM's program keeps a definition, each gets one with
  /// a new UUID, new MAC addresses and a new VM generation ID. The contents of the disks are equal:
  /// a guest finds the host name, keys and identifiers of the original. All are made or none.
  ///
  /// @param snapshot null for what the VM is now: a snapshot is taken for it, also while it runs
  /// @param newNames of the VMs; a disk `shop-logs` of `shop` becomes `NEW-logs`
  /// @param full the disks depend on nothing; otherwise they are fast clones
  List<VmCloneOutcome> clone(
      String name, @Nullable String snapshot, List<String> newNames, boolean full);

  /// What deleting a VM would free and move, by disk; each goes with its snapshots.
  ///
  /// @throws RefusedException if it runs
  Map<DiskAddress, DeletePreview> previewDelete(String name);

  /// Deletes a VM that is off: its disks in pools with all their snapshots, what was kept with
  /// these, and how it is reached. A run that was cut short is made again. Disks that can come back
  /// do so one by one, see [Disks#undelete].
  ///
  /// @throws RefusedException if it runs, or a user holds a snapshot of it; nothing was deleted
  Map<DiskAddress, DeleteOutcome> delete(String name, VmDeleteSpec spec);

  /// What deleting one state of a VM would free and move, by disk.
  Map<DiskAddress, DeletePreview> previewDelete(String name, String snapshot);

  /// Deletes a snapshot of all disks of a VM that have it, and what was kept with it. The VM may
  /// run.
  ///
  /// @param grace how long it can come back; null for what the pools say
  Map<DiskAddress, DeleteOutcome> delete(String name, String snapshot, @Nullable Duration grace);

  /// Lets a VM go on where it was at the snapshot that its disks stand on, with the memory of that
  /// moment. Plain QEMU has to be started for that with `-incoming defer`; libvirt starts the VM.
  ///
  /// @throws RefusedException if no memory was kept, or a disk was written to since
  VmView resume(String name);

  /// Removes the backing files from the managed saves of all reachable VMs. Each lists those that
  /// its guest had open, and cannot be restored if one was merged away while the guest ran.
  default void repairManagedSaves() {}

  /// What a disk is now, also while its VM runs. For readers that take their time: close it once
  /// nobody reads any more.
  ///
  /// @param disk a snapshot is answered as it is
  DiskMoment moment(DiskAddress disk);

  /// How much memory is read or written while the guest stands, where a snapshot with memory is
  /// taken, or a VM that runs goes back to one. 0 where the guest need not wait for that, as with
  /// disks on virtual storage.
  long standstillBytes(String name);

  /// What is noted of the state that a disk's snapshot belongs to; empty for one that was taken
  /// while the disk was at rest.
  Optional<VmSnapshotView> stateOf(DiskAddress snapshot);
}
