// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.DiskAddress;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The ids, names and recorded disks of the VMs that the caller may see. Reading asks no VM.
public interface VmDirectory {
  /// @param disks the addresses of its disks
  /// @param lost the former addresses of its disks that no longer exist
  record Listing(String name, List<String> disks, List<String> lost) {
    /// The fix for a disk that is [#lost].
    public String cure(String disk) {
      return ("Recover it with 'varve disk undelete %s', or from a replica. Otherwise start the VM"
              + " without it and take a snapshot, or run 'varve vm remove %s'.")
          .formatted(disk, name);
    }
  }

  /// Sorted by name.
  List<Listing> list();

  /// The entry of [#list] with this name.
  Optional<Listing> find(String vm);

  /// The permanent id of a VM; empty until it has a disk in a pool.
  Optional<UUID> id(String vm);

  /// A libvirt domain, as it was when it was last reached.
  ///
  /// @param uuid null if it has not been recorded yet
  record Guest(String address, @Nullable String uuid) {}

  /// Empty unless this home has registered the VM as a libvirt domain.
  Optional<Guest> guest(String vm);

  /// The protected disks that have left a VM without the user's acceptance: their addresses by id.
  Map<UUID, String> detachedDisks(String vm);

  /// Accepts that a disk has left a VM. The disk, its replicas and its backups stay.
  void forgetDisk(String vm, String disk);

  /// The names of the VMs that had this disk when they were last reached.
  List<String> vmsOf(UUID disk);

  /// Changes the name of a VM in Varve, but not in its hypervisor.
  ///
  /// @throws io.varve.engine.BusyException if an operation on the VM is unfinished
  void rename(String vm, String newName);

  /// Names the parts of a VM's protection, as in `replication to vault`.
  ///
  /// @param disks also name the schedules and the replication of these disks
  List<String> protection(String vm, List<DiskAddress> disks);

  /// Where this home replicates a VM as a whole.
  List<String> destinations(String vm);

  /// A VM that was removed, and whose [#protection] waits for it to be added again.
  ///
  /// @param disks the addresses of its disks that still exist
  record Suspended(String name, @Nullable UUID id, List<String> parts, List<String> disks) {
    public String describe() {
      return "it was removed, so its protection is suspended: " + String.join(", ", parts);
    }

    public String cure() {
      return ("To resume it: varve vm add %s --libvirt DOMAIN, or --qmp SOCKET. To end it: varve vm"
              + " protect %1$s --off")
          .formatted(name);
    }
  }

  List<Suspended> suspended();

  /// Ends the protection of one of the [#suspended] VMs. Snapshots, replicas and backups stay.
  void endSuspended(String vm);
}
