// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import io.varve.engine.DiskAddress;
import io.varve.engine.vm.GuestPhase;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// The guests of this host, for moving VMs between hosts. Thread-safe; throws
/// [io.varve.engine.VarveException].
public interface Guests {
  /// How this home reaches a VM.
  ///
  /// @param guest the address of its hypervisor; null if it is registered by its disks alone
  /// @param identity its UUID in libvirt
  record Registration(String name, @Nullable String guest, @Nullable String identity) {}

  /// The VMs that are connected to this home.
  List<Registration> registered();

  /// Null unless the VM is connected to this home.
  @Nullable Registration find(String vm);

  /// The disks that the pools record for a VM. Works on any host.
  List<DiskAddress> recordedDisks(String vm);

  /// The disks that a migration has to move.
  ///
  /// @param files the disks whose active layers QEMU writes to, with its paths for them
  /// @param served the disks and snapshots that it gets from this home's server
  record Inventory(Map<DiskAddress, Path> files, List<DiskAddress> served) {}

  /// Asks a VM for its disks, after recovering its interrupted operations. If its guest has left,
  /// returns the recorded ones.
  ///
  /// @throws io.varve.engine.RefusedException if it writes to a file outside the pools
  Inventory inspect(String vm);

  /// Something to do with a guest.
  interface Request<T> {
    T run(RunningVm guest) throws VmException;
  }

  /// Connects to a hypervisor, and runs a request.
  ///
  /// @param ifGone the result if there is no such guest
  <T> T call(String guest, T ifGone, Request<T> request);

  default GuestPhase phase(String guest) {
    return call(guest, GuestPhase.OFF, vm -> vm.migration().phase());
  }

  /// Stops the copy of a guest that a failed migration has left on this host, and deletes its
  /// definition.
  default void discard(String guest) {
    call(
        guest,
        true,
        vm -> {
          StoredVm stored = vm.stored();
          if (vm.state() != VmState.OFF) {
            vm.powerOff();
          }
          if (stored != null) {
            stored.undefine();
          }
          return true;
        });
  }

  /// Connects a VM of the pools to this home, replacing an earlier connection to the same VM.
  ///
  /// @throws io.varve.engine.AlreadyExistsException if another VM has that name here
  void connect(String vm, String address);

  /// Fails if [#connect] would refuse a VM with these disks.
  void requireNameFree(String vm, List<DiskAddress> disks);

  /// Removes a VM from this home. Its rows stay in the pools, with its schedule.
  void disconnect(String vm);
}
