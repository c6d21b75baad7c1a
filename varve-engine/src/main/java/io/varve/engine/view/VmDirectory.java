// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.DiskAddress;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The ids, names and recorded disks of the VMs that the caller may see. Reading asks no VM, except
/// in [#checkNames].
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

  /// The backups that a repository has of a domain.
  ///
  /// @param vm the id under which they are stored
  /// @param disks the ids of the disks in the newest one, by device
  /// @param generation that of the newest one
  record History(UUID vm, Map<String, UUID> disks, long generation) {}

  /// True if a VM of this home or of its pools has the id.
  boolean isTaken(UUID id);

  /// Makes a VM without destinations or boot tests continue these backups. The home that wrote them
  /// can no longer add to them once this one has.
  ///
  /// @param disks the addresses of its disks, by device
  void continueHistory(String vm, Map<String, String> disks, History history);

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

  /// Decides whether a disk may be renamed along with its VM.
  interface DiskVeto {
    DiskVeto NONE = (_, _) -> Optional.empty();

    /// Why the disk must keep its address, as a clause.
    Optional<String> against(String address, String newAddress);
  }

  /// A rename that makes a VM's name agree with its hypervisor.
  record DueRename(UUID vm, String name, String newName, Cause cause) {
    public enum Cause {
      DOMAIN_RENAMED,
      /// Its domain is gone, and another one has its name.
      DOMAIN_REPLACED,
      /// Domains have swapped their names, so one VM needs a temporary one.
      SWAP
    }
  }

  /// A name that means one VM to Varve, and another domain to its hypervisor.
  ///
  /// @param domain the name of the VM's own domain; null if that is gone
  /// @param otherUuid of the domain that has the name
  /// @param suggestion a name for the VM that needs no change in the hypervisor
  record Ambiguity(String name, @Nullable String domain, String otherUuid, String suggestion) {}

  /// @param next null if no rename is due, or none is possible
  record NameCheck(@Nullable DueRename next, List<Ambiguity> ambiguous) {}

  /// Compares the names of VMs with those of their domains. Hypervisors that cannot be reached are
  /// left out.
  ///
  /// @param near if these are all registered, only their hypervisors are asked
  /// @param skipped the ids of VMs that keep their names
  NameCheck checkNames(List<String> near, Set<UUID> skipped);

  /// Renames a VM and its disks, and changes nothing in its hypervisor.
  void rename(DueRename due, DiskVeto veto);

  /// Renames a VM, its domain, and the disks that are named after it. A disk that cannot be renamed
  /// is reported in a warning.
  ///
  /// @throws io.varve.engine.BusyException if an operation on the VM is unfinished
  void rename(String vm, String newName, DiskVeto veto);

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
