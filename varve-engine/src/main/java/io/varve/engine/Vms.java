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
  /// Registers a VM, so that operations on its disks work while it is running.
  ///
  /// @param address `qmp:SOCKET`, a dedicated QEMU monitor socket, or `libvirt:DOMAIN`
  VmView add(String name, String address);

  /// Unregisters a VM in all homes, without changing it or its disks. A VM that has a schedule is
  /// only disconnected from this home. An interrupted operation on the VM is completed first.
  ///
  /// @throws BusyException if that cannot be done now, or an operation on the VM is in progress
  void remove(String name);

  /// Lists all VMs by name. An unreachable VM is included, with [VmView#problem()] set.
  List<VmView> list();

  VmView show(String name);

  /// Completes or rolls back interrupted operations on all VMs, as each operation on a VM does
  /// first. [#show] and [#list] only report them, and may lack the disks of such a VM.
  void recover();

  /// One entry for each disk in a virtual pool that a libvirt VM opens as a file. VMs that cannot
  /// be reached have none; [#list] reports them.
  List<VmLayerCount> layerCounts();

  /// Takes an atomic snapshot of all of a VM's disks that are in pools.
  ///
  /// @param snapshot its name on each disk
  VmSnapshotOutcome snapshot(String name, String snapshot, VmSnapshotSpec spec);

  /// Takes an atomic snapshot of all disks of a VM except the excluded ones.
  ///
  /// @param excluded addresses with their pool
  /// @throws RefusedException if no disk remains, or if memory is requested while a disk is
  ///   excluded
  VmSnapshotOutcome snapshot(
      String name, String snapshot, VmSnapshotSpec spec, Set<DiskAddress> excluded);

  /// Takes an atomic snapshot with a description and an expiry time, which commit with the snapshot
  /// of each disk.
  ///
  /// @throws InvalidRequestException as [Snapshots#create] does for a remark
  VmSnapshotOutcome snapshot(
      String name,
      String snapshot,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded,
      SnapshotRemark remark);

  /// Atomically reverts all disks of a VM to a snapshot that they all have, together with its UEFI
  /// variables and TPM state if those were saved. A VM that is off boots from that state next time.
  /// It gets the snapshot's definition, unless [VmRevertSpec#keepDefinition] is set. A running VM
  /// is refused unless a restart is requested. On external storage, a running VM instead resumes
  /// from the snapshot's memory; [VmView#problem()] reports if that failed.
  ///
  /// @throws RefusedException if the VM is running, no restart was requested, and there is no
  ///   memory to resume from
  VmView revert(String name, String snapshot, VmRevertSpec spec);

  /// Creates clones of a VM from a snapshot that all its disks have. Each gets clones of the disks
  /// and a copy of the UEFI variables. If the hypervisor stores definitions, each also gets the
  /// snapshot's, with a new UUID, MAC addresses and VM generation ID. Disk contents are not
  /// changed, so the guests have the original's host name, keys and identifiers.
  ///
  /// After a failure, no clone remains. After a crash, the next operation on the original completes
  /// the clones that are already defined or registered, and removes the others.
  ///
  /// @param snapshot null to take a snapshot of the current state, even if the VM is running
  /// @param newNames of the VMs; a disk `shop-logs` of `shop` becomes `NEW-logs`
  /// @param full true for full clones of the disks, false for fast clones
  List<VmCloneOutcome> clone(
      String name, @Nullable String snapshot, List<String> newNames, boolean full);

  /// Further operations on clones.
  CloneLifecycle lifecycle();

  /// Reports, for each disk, what deleting a VM with all its snapshots would free and move.
  ///
  /// @throws RefusedException if it runs
  Map<DiskAddress, DeletePreview> previewDelete(String name);

  /// Deletes a VM that is off: its disks in pools, their snapshots and saved VM states, its stored
  /// definition and its registration. Repeat the call if it is interrupted. During an undelete
  /// period, [Disks#undelete] recovers the disks individually.
  ///
  /// @throws RefusedException if it runs, or a user holds a snapshot of it; nothing was deleted
  Map<DiskAddress, DeleteOutcome> delete(String name, VmDeleteSpec spec);

  /// Reports, for each disk, how much deleting a VM snapshot would free and move.
  Map<DiskAddress, DeletePreview> previewDelete(String name, String snapshot);

  /// Deletes a VM's snapshot from all its disks, including detached ones, together with the saved
  /// VM state. The VM may be running.
  ///
  /// @param grace the undelete period; null for each pool's setting
  Map<DiskAddress, DeleteOutcome> delete(String name, String snapshot, @Nullable Duration grace);

  /// Resumes a VM from the memory saved with the current snapshot of its disks. Plain QEMU must
  /// have been started with `-incoming defer`; a libvirt VM is started by this call.
  ///
  /// A fast clone resumes from its original's memory. Its guest gets its own identity through the
  /// agent, and stays disconnected if that fails. A clone of plain QEMU must have no network.
  ///
  /// @throws RefusedException if no memory was saved, or a disk was written to since
  VmView resume(String name);

  /// Removes the backing files from the managed saves of all reachable VMs. Each lists those that
  /// its guest had open, and cannot be restored if one was merged away while the guest ran.
  void repairManagedSaves();

  /// Opens a point-in-time view of a disk for a long read, even if its VM is running. Close it when
  /// all readers have finished.
  ///
  /// @param disk a disk, or a snapshot, which is used directly
  DiskMoment moment(DiskAddress disk);

  /// Returns how many bytes of memory are transferred while the guest is paused, when taking or
  /// reverting to a snapshot with memory. Returns 0 if the guest need not wait for the transfer, as
  /// with storage snapshots.
  long standstillBytes(String name);

  /// Returns the recorded VM state that a disk's snapshot belongs to; empty if the snapshot was
  /// taken while the disk was not in use.
  Optional<VmSnapshotView> stateOf(DiskAddress snapshot);
}
