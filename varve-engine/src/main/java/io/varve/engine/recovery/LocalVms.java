// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.recovery;

import io.varve.engine.model.VmCloneChange;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Observes what this host has of a VM, and adds the parts that need no data from a source.
/// Thread-safe; throws [io.varve.engine.VarveException].
public interface LocalVms {
  /// Where a VM is recorded.
  enum Registration {
    NONE,
    /// Only its pools list it, as after the loss of the home.
    IN_POOLS,
    /// Only its pools list it, and another host may be running it.
    IN_SHARED_POOLS,
    CONNECTED
  }

  /// The state of a VM's libvirt domain.
  enum Domain {
    /// The VM is no libvirt domain.
    NONE,
    MISSING,
    /// It is off, and has lost its UEFI variables or TPM state.
    WITHOUT_FIRMWARE,
    /// It is off, and names other files than the VM's disks.
    MISDIRECTED,
    OFF,
    /// It is running or paused.
    RUNNING
  }

  /// The state of a disk's present data.
  enum Condition {
    INTACT,
    MISSING,
    /// A damaged image, or a blank block device.
    UNREADABLE
  }

  /// @param device its name in the selected state; null if that lacks the disk
  /// @param location its address in a pool, or the path of its image
  /// @param unconfirmed the image and its backing files, if they exist and only the source names
  ///   them. Nothing but their headers was read
  record Disk(
      @Nullable String device, String location, Condition condition, List<Path> unconfirmed) {}

  /// @param inPlace its disks are images outside the pools
  /// @param lostPools the names of its pools that are unknown, or whose directory is gone or empty
  /// @param unknownPools the pools that had its disks and are on this host, but were not added.
  ///   Only the source may name them
  /// @param lacksMirrors it is in place, and one of its mirrors does not exist, or they cannot
  ///   supply its lost domain
  record Observation(
      Registration registration,
      Domain domain,
      boolean inPlace,
      List<Disk> disks,
      List<String> lostPools,
      List<Path> unknownPools,
      boolean lacksMirrors) {
    /// A host that has nothing of the VM.
    public static Observation nothing(boolean inPlace) {
      return new Observation(
          Registration.NONE, Domain.MISSING, inPlace, List.of(), List.of(), List.of(), false);
    }
  }

  /// A VM of a source, and where it belongs on this host.
  ///
  /// @param name on this host
  /// @param listed the [io.varve.engine.view.VmDirectory] has it under that name
  /// @param id its permanent id at the source, or null
  /// @param point the selected state; null if there is none
  /// @param inPlace the source records that its disks were left in place
  /// @param formerPools the directories of its pools, as far as the source records them
  /// @param pool for the disks that have none here
  /// @param libvirt the daemon's URI, unless the VM is connected; null for the system's
  record Subject(
      String name,
      boolean listed,
      @Nullable UUID id,
      Restores.@Nullable Point point,
      boolean inPlace,
      List<String> formerPools,
      String pool,
      @Nullable String libvirt) {}

  /// Reads no guest data, except the start of a block device, and changes nothing.
  Observation observe(Subject vm);

  /// True if the VM is off, and its disks and firmware state equal a local copy of the selected
  /// state. It reads images that are left in place completely.
  boolean hasState(Subject vm);

  /// True if another copy of the VM has written the selected state after this copy was made. It
  /// warns if this copy may have been made from an earlier state.
  boolean isBehind(Subject vm);

  /// The active layer of the VM's first disk or mirror; empty if it has none.
  Optional<UUID> activeLayer(Subject vm);

  /// True if that layer is in the chain of the VM's first disk or mirror, so that no revert or
  /// restore has abandoned it.
  boolean continues(Subject vm, UUID layer);

  /// True if a VM is registered without the mirrors that its pool has, until [#connect].
  boolean lacksMirrorSettings(String vm);

  /// Registers a VM that only its pools list, with its id and its schedule. Atomic.
  ///
  /// @param exclude the devices that get no mirror
  void connect(Subject vm, List<String> exclude);

  /// Defines the missing domain of a VM on its present disks, from its newest local snapshot. A
  /// domain that exists gets only its lost firmware state from there.
  ///
  /// @param confirmed the images that may be attached although no mirror records them
  /// @param networks see [Restores.Spec#networks]
  /// @param dryRun the VM need not be connected yet
  /// @return how it differs from that snapshot
  List<VmCloneChange> define(
      Subject vm,
      boolean trusted,
      List<Path> confirmed,
      Map<String, String> networks,
      boolean dryRun);

  /// Records the disks or mirrors that the VM had in lost pools as lost disks of [Subject#pool],
  /// where a restore over the VM creates them. Registers a domain that has no record. Atomic.
  void relocate(Subject vm);

  /// True if the directory of a pool is gone or empty, so that a new pool can take its place.
  ///
  /// @throws io.varve.engine.RefusedException if its drive may only be unmounted
  boolean isLost(String pool);

  /// Refuses if this host knows one of these absent pools, and it is not [lost][#isLost].
  void requireLost(List<String> pools);
}
