// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.vm.VmDescription.Survey;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// A VM for the duration of one operation: the writer of its disks, its guest, and its definition.
/// Nothing is cached between operations.

public interface RunningVm extends DiskWriter, GuestControl {
  /// Reads all its devices. A driver overrides this to read each definition only once.
  default VmDescription describe() throws VmException {
    VmState state = state();
    List<VmDisk> disks = disks();
    Map<String, Integer> counted = new HashMap<>();
    for (VmDisk disk : disks) {
      counted.put(disk.device(), countedLayers(disk));
    }
    return new VmDescription(
        state,
        identity(),
        stored() != null,
        state == VmState.OFF ? managedSave() : null,
        disks,
        served(),
        nonFileDisks(),
        references(),
        storedDevices(),
        counted,
        Map.of());
  }

  /// Like [#describe], with what else the checks need.
  default Survey survey() throws VmException {
    return new Survey(describe(), null, autostart() != null, true, true, _ -> false);
  }

  /// Its remaining disks. Every disk that has a medium is in exactly one of [#disks()], [#served()]
  /// and this list; a driver lists a disk here if it does not understand the source.
  default List<NonFileDisk> nonFileDisks() throws VmException {
    return List.of();
  }

  /// Switches the VM's disks to new, unwritten layers with different contents, and resets the
  /// guest. An interrupted call is repeated with the same layers.
  ///
  /// @throws VmException also if this kind of VM can only be stopped and started
  void restartOn(List<NewLayer> layers) throws VmException;

  /// Refuses what [#restartOn] would refuse for these disks, and changes nothing.
  default void checkRestart(List<VmDisk> disks) throws VmException {}

  /// Completes an interrupted [#restartOn], but leaves a previously running VM paused until
  /// [#recover].
  default void standOn(List<NewLayer> layers) throws VmException {
    restartOn(layers);
  }

  /// The files that its stored definition and its managed save name. While the VM runs, they may
  /// differ from [#disks()].
  default List<DiskReference> references() throws VmException {
    return state() == VmState.OFF
        ? disks().stream().map(disk -> new DiskReference(disk, false, List.of())).toList()
        : List.of();
  }

  /// Null unless its next start restores saved memory. [#state()] is [VmState#OFF] then, and
  /// [#disks()] are those of the saved guest.
  default @Nullable ManagedSave managedSave() throws VmException {
    return null;
  }

  /// What the VM will have at its next start, apart from the files of [#references].
  default VmDescription.StoredDevices storedDevices() throws VmException {
    return VmDescription.StoredDevices.NONE;
  }

  /// Null unless its hypervisor starts it when the host boots.
  default @Nullable StartHazard autostart() throws VmException {
    return null;
  }

  /// Null unless its hypervisor lacks the hook that refuses a start on a frozen layer.
  default @Nullable StartHazard missingHook() throws VmException {
    return null;
  }

  /// True if a save of its memory could not be restored, because the hypervisor still names a
  /// backing file of this disk that has been moved.
  default boolean namesMovedFile(VmDisk disk) throws VmException {
    return false;
  }

  /// Null if the VM is identified by its address alone.
  default @Nullable VmIdentity identity() throws VmException {
    return null;
  }

  /// Points the [#references()] to these disks at the new layers, without backing files. Does
  /// nothing for a VM that has no stored definition.
  void moved(List<NewLayer> layers) throws VmException;

  /// Reverts the disks to a snapshot and resets the guest, if the driver implements the whole
  /// operation itself.
  ///
  /// @param vm its registered name
  /// @param keepAs the name of a snapshot that preserves the disks' current state, or null
  /// @param keepUntil when that snapshot expires, or null
  /// @return false if the caller must revert the disks and call [#restartOn]
  default boolean revert(
      String vm, String snapshot, @Nullable String keepAs, @Nullable Instant keepUntil)
      throws VmException {
    return false;
  }

  /// The definition that its hypervisor stores, or null if there is none.
  default @Nullable StoredVm stored() throws VmException {
    return null;
  }

  /// @throws VmException if the driver cannot read disks outside the pools
  default VmBackup backup() throws VmException {
    throw new VmException(
        "only a libvirt domain can be protected with its disks in place",
        "Move its disks into a pool: see varve disk adopt --help");
  }

  /// Null if its disks cannot be moved to other files.
  default @Nullable VmStorage storage() {
    return null;
  }

  /// Grows the image of an open disk, and notifies the guest if its device can do that.
  ///
  /// @param size the caller ensures that it is not below the image's current size
  default void grow(VmDisk disk, long size) throws VmException {
    throw new VmException("the driver of this VM cannot grow a disk", "Shut the VM down first.");
  }

  /// Waits for a [#grow] whose caller has died or timed out.
  default void awaitGrowth(VmDisk disk) throws VmException {}

  /// True if the guest sees the right size after a restart on an image of another size.
  default boolean rereadsSize(VmDisk disk) throws VmException {
    return false;
  }

  /// True if its guest has a VM generation ID, which only a new process of the hypervisor can
  /// change.
  default boolean hasGenerationId() throws VmException {
    return false;
  }

  /// Its live migration.
  ///
  /// @throws VmException if Varve cannot reach its hypervisor
  default GuestMigration migration() throws VmException {
    throw new VmException("the hypervisor of this VM is not known", "");
  }

  /// The operations on internal snapshots of its disks.
  ///
  /// @throws VmException if this kind of VM does not support them
  InsideSnapshots inside() throws VmException;

  /// The size of the guest's RAM; 0 if it is unknown, and cannot be saved.
  default long memoryBytes() throws VmException {
    return inside().memoryBytes();
  }

  /// The QEMU command line or domain definition, which must match when saved memory is restored.
  String definition() throws VmException;

  /// The definition that the VM boots with after a restore: the administrator's, with pending edits
  /// and without what the hypervisor derives from this host. It has no passwords.
  default String bootDefinition() throws VmException {
    return definition();
  }

  /// True if [#bootDefinition] differs from an earlier result in more than the files of its disks.
  default boolean isEditedSince(String bootDefinition) throws VmException {
    return false;
  }

  /// The VM's state files on this host, other than its disks. For a VM that is off, they are taken
  /// from its stored definition.
  List<VmFile> files() throws VmException;

  /// Where its definition keeps the [#files], whether or not they exist. Without a stored
  /// definition, only the state whose files cannot be located.
  default List<FirmwareStore> firmware() throws VmException {
    return List.of();
  }

  /// True if the hypervisor knows that the VM has been started, which creates its [#files]. It may
  /// forget that.
  default boolean hasRun() throws VmException {
    return state() != VmState.OFF;
  }

  /// Resumes the VM from saved memory. The files in [#disks()] must have the contents that they had
  /// when the memory was saved.
  ///
  /// @throws VmException with the fix if it cannot be resumed, or with the differences if its
  ///   configuration has changed. The call has no effect then
  void loadMemory(SavedMemory memory) throws VmException;

  /// Like [#loadMemory], for a VM that is off. The guest waits for [#resume].
  default void loadMemoryPaused(SavedMemory memory) throws VmException {
    throw new VmException("Varve cannot start this kind of VM", "");
  }

  /// False only if the guest certainly has no network card.
  default boolean hasNetwork() throws VmException {
    return true;
  }
}
