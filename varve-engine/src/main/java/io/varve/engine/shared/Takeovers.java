// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.VmFile;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The steps by which this host takes disks and VMs from a failed one. Thread-safe; throws
/// [io.varve.engine.VarveException].
public interface Takeovers {
  TakeoverPolicy policy(String pool);

  /// @throws io.varve.engine.RefusedException if the pool is not shared
  void setPolicy(String pool, TakeoverPolicy policy);

  /// The name by which `ceph tell` reaches the metadata server of the pool's file system; null
  /// unless that is CephFS.
  @Nullable String metadataServer(String pool);

  /// How long the pool's NFS server keeps the locks of a silent host; null on other file systems.
  @Nullable Duration lockLease(String pool);

  /// The caller closes it.
  LockMonitor monitorLocks();

  /// The disks of a pool that a host owns, whether or not their VMs run.
  List<DiskOwner> ownedBy(UUID pool, UUID host);

  /// Takes a disk from its owner, and discards the writes that the owner had not flushed. Returns
  /// false, with no effect, if the disk has changed owner in the meantime.
  ///
  /// @param beforeCommit runs once nothing can stop the seizure but a failure of this host
  /// @throws io.varve.engine.BusyException if the owner still holds a lock on the disk
  boolean seize(DiskOwner owner, Runnable beforeCommit);

  /// Recovers the interrupted operations of a seized disk. Seize all disks of a host first, because
  /// an operation may span several.
  void recover(DiskAddress disk);

  /// The names of this home's VMs that have a stored definition.
  List<String> definedVms();

  /// The permanent ID of a listed VM; null if there is none, or it has no disk in a pool.
  @Nullable UUID idOf(String vm);

  /// The permanent ID of the VM that the pools record with this name and these disks; null if none.
  @Nullable UUID idOf(PortableVm vm);

  /// The names of the VMs that are registered in this home, by their IDs. It uses no pool.
  Map<UUID, String> registered();

  /// True if a VM was deleted or unregistered. Meaningful only while all its pools are available.
  boolean isRemoved(UUID vm);

  /// The names of the pools that contain a VM's disks.
  List<String> poolsOf(PortableVm vm);

  /// Asks the hypervisor about a registered VM.
  VmPower power(String vm);

  /// Describes a VM of this home; null if it has no persistent definition or no shared disk. Throws
  /// if one of its pools is unavailable.
  @Nullable PortableVm describe(String vm);

  /// Stores a VM's definition on this host, with the current layers of its disks. Returns what was
  /// changed or dropped.
  ///
  /// @throws io.varve.engine.BusyException if another host uses one of its disks
  List<VmCloneChange> define(PortableVm vm);

  /// Copies the UEFI variables and the TPM state of a registered VM into its pool, if they differ
  /// from the last copy. Returns the current copy; null if it has neither.
  @Nullable FirmwareCopy saveFirmware(UUID id, PortableVm vm, @Nullable FirmwareCopy last);

  /// Replaces the UEFI variables and the TPM state of a VM of [#define], which must be off.
  void restoreFirmware(UUID id, PortableVm vm, FirmwareCopy copy);

  /// Deletes a VM's copies of [#saveFirmware] from a pool.
  void deleteFirmware(UUID id, String pool);

  /// The names of the unregistered domains that have a disk of a shared pool.
  ///
  /// @param hypervisor the address of any domain there
  List<String> unregistered(String hypervisor);

  /// Registers a VM of [#define] in this home, and records that its disks are here.
  void register(PortableVm vm);

  /// Starts a registered VM on the current layers of its disks, unless it is running.
  void start(PortableVm vm);

  /// Stops a VM of this home at once, without using any pool. Returns false if it was not running.
  boolean powerOff(String vm);

  /// Removes the definition and the registration of a VM from this host. Its rows in the pools, its
  /// UEFI variables and its TPM state stay.
  void abandon(String vm);

  /// A VM as this host's hypervisor has it.
  ///
  /// @param firmware the digest that a [FirmwareCopy] of `files` has; null without files
  record LocalCopy(String definition, List<VmFile> files, @Nullable String firmware) {}

  /// Null if the VM has no definition here. It uses no pool.
  @Nullable LocalCopy localCopy(String vm);

  /// True if the VM's definition here equals `other`, except that a writable device may name
  /// another layer of the same disk. It reads the pools.
  boolean differsOnlyInLayers(String vm, PortableVm other);

  /// @throws io.varve.engine.BusyException if a process writes to a disk of the VM that no host
  ///   owns
  void requireUnused(PortableVm vm);

  /// Records in a shared pool that this host's server stops in an orderly way.
  ///
  /// @param run identifies this run of the server, so that the record does not apply to later ones
  void recordStop(String pool, UUID run);

  /// True if that run of a host's server has called [#recordStop].
  boolean hasStopped(String pool, UUID host, UUID run);
}
