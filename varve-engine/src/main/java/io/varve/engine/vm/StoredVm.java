// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.VmCloneChange;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// The persistent definition of a VM. Changes apply from the VM's next start.
public interface StoredVm {
  /// Defines a clone of this VM that shares nothing writable or exclusive with it.
  void copy(VmCopy copy) throws VmException;

  /// What [#copy] would change. Changes nothing itself, and does not need the files of `copy`.
  ///
  /// @throws VmException if this VM cannot be cloned safely
  default List<VmCloneChange> previewCopy(VmCopy copy) throws VmException {
    return List.of();
  }

  /// The devices of the writable disks in a definition that a snapshot has saved.
  default Set<String> writableDisks(String definition) throws VmException {
    return Set.of();
  }

  /// Deletes the definition of a VM that is off, with its UEFI variables and TPM state unless
  /// another VM uses these too. Its disks stay.
  void delete() throws VmException;

  /// Deletes the definition of a VM that is off, and keeps its UEFI variables and TPM state.
  default void undefine() throws VmException {
    throw new VmException("Varve cannot undefine this kind of VM", "Remove it yourself.");
  }

  /// Renames a VM that is off. Its UEFI variables move along, if their file has the VM's name.
  default void rename(String name) throws VmException {
    throw new VmException("Varve cannot rename this kind of VM", "Rename it yourself.");
  }

  /// Checks that no other VM uses the files of this VM's UEFI variables or TPM state.
  ///
  /// @throws VmException if one does, with the fix
  default void requireOwnState(FirmwareStore.Kind kind) throws VmException {}

  /// The definition with its passwords, in the form of [NewVm#definition].
  default String definition() throws VmException {
    throw new VmException("Varve cannot read the definition of this kind of VM", "");
  }

  /// Makes the VM use the server's export. If the VM has one of the disk's files, the device stays
  /// the same to the guest; otherwise a device is added.
  ///
  /// @return the name of the device
  /// @throws VmException also if the VM's QEMU would not be allowed to open the socket
  default String take(GivenDisk disk) throws VmException {
    throw new VmException(
        "Varve cannot change the disks of this kind of VM",
        "Start it with the options that varve attach prints.");
  }

  /// The settings and features that the disk would lose through [#take], one phrase each.
  default List<String> losses(GivenDisk disk) throws VmException {
    return List.of();
  }

  /// Removes the disk, whether the VM has it as an export or as a file.
  ///
  /// @return the name of the device; null if the VM did not have the disk
  default @Nullable String remove(GivenDisk disk) throws VmException {
    return null;
  }

  /// The inverse of [#take]: the VM opens the active layer itself.
  ///
  /// @return the name of the device; null if the VM does not have the disk from a server
  default @Nullable String giveBack(GivenDisk disk) throws VmException {
    return null;
  }

  /// Gives the VM a new generation ID, if it has one. From that, its guest learns at its next start
  /// that its disks have gone back in time.
  default void renewGenerationId() throws VmException {}

  /// Points all disks that come from a server of Varve at the server with this NBD socket.
  default void useServer(Path nbdSocket) throws VmException {}

  /// Checks that the VM's process is permitted to connect to the server.
  ///
  /// @throws VmException if it is not, with the fix
  default void requireAccess(GivenDisk disk) throws VmException {}

  /// True if the VM was stopped by saving its memory to a file that the hypervisor does not manage
  /// (`virsh save`). That file names the VM's current layers, and Varve cannot update it.
  default boolean isSavedToFile() throws VmException {
    return false;
  }

  /// True if the VM is off because its guest or an administrator has stopped it. False after a
  /// crash, and if the hypervisor no longer knows the reason.
  default boolean isStoppedOnRequest() throws VmException {
    return false;
  }

  /// The version of the program that stores the definition, such as `libvirt 11.3.0`.
  default String managerVersion() throws VmException {
    return "";
  }

  /// Starts and stops a temporary VM without a guest, whose disk has this many empty layers.
  ///
  /// @return false if the start fails because of the chain's depth
  /// @throws VmException if it fails for another reason
  default boolean startsWithLayers(int layers) throws VmException {
    throw new VmException("Varve cannot start a temporary VM of this kind", "");
  }

  /// The group through which the VM's process can be granted access to a private file of this
  /// owner; null if it needs none, or is unknown.
  default @Nullable String groupFor(int owner) throws VmException {
    return null;
  }
}
