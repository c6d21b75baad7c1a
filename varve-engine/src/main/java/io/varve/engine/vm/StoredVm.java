// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.VmCloneChange;
import java.nio.file.Path;
import java.util.List;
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

  /// Deletes the definition of a VM that is off, with its UEFI variables and TPM state unless
  /// another VM uses these too. Its disks stay.
  void delete() throws VmException;

  /// Deletes the definition of a VM that is off, and keeps its UEFI variables and TPM state.
  default void undefine() throws VmException {
    throw new VmException("Varve cannot undefine this kind of VM", "Remove it yourself.");
  }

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

  /// The settings and features that [#take] would cost the disk, a phrase each.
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

  /// Points all disks that come from a server of Varve at the server with this NBD socket.
  default void useServer(Path nbdSocket) throws VmException {}

  /// Checks that the VM's process is permitted to connect to the server.
  ///
  /// @throws VmException if it is not, with the fix
  default void requireAccess(GivenDisk disk) throws VmException {}
}
