// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import org.jspecify.annotations.Nullable;

/// The definition of a VM that its program keeps also while the VM is off.
public interface StoredVm {
  /// Stores a VM like this one under another name. Its program gives it identities of its own: a
  /// UUID, MAC addresses, a VM generation ID.
  void copy(VmCopy copy) throws VmException;

  /// Deletes it, with all that the program keeps beside it: UEFI variables, the state of a TPM. The
  /// VM is off. Its disks stay.
  void delete() throws VmException;

  /// From its next start on the VM has the disk from the server. A disk that it has by one of the
  /// files so far stays the same device to the guest; else the VM gets one more.
  ///
  /// @return what the VM calls the device
  default String take(GivenDisk disk) throws VmException {
    throw new VmException(
        "this kind of VM cannot be told of disks", "Start it with what varve attach prints.");
  }

  /// From its next start on the VM does not have the disk, neither from the server nor by a file.
  ///
  /// @return what the VM called the device; null if it was not to have the disk
  default @Nullable String remove(GivenDisk disk) throws VmException {
    return null;
  }

  /// The inverse of [#take]: from its next start on the VM opens the newest file itself.
  ///
  /// @return what the VM calls the device; null if it does not have the disk from the server
  default @Nullable String giveBack(GivenDisk disk) throws VmException {
    return null;
  }
}
