// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The host that runs the operations on a disk.
///
/// @param address the disk's current address, with its pool
/// @param epoch a random value that is replaced whenever the host changes
/// @param target where the disk is moving; not null exactly in [State#MOVING]
/// @param vm the registered VM that uses the disk, if the owner has recorded one
/// @param served the owner's server has attached the disk; otherwise QEMU opens its file
public record DiskOwner(
    UUID pool,
    UUID disk,
    DiskAddress address,
    Host host,
    UUID epoch,
    State state,
    @Nullable Host target,
    @Nullable String vm,
    boolean served) {

  /// The names are stored in pools.
  public enum State {
    /// A guest on the host uses the disk, or waits for it.
    OPEN,
    /// Like `OPEN`, but during a migration to the target.
    MOVING,
    /// The disk's VM is registered on the host, and is off. This excludes no other host. Requests
    /// go there if it is alive, so that the VM's definition follows the disk.
    STOPPED
  }

  public DiskOwner {
    if ((state == State.MOVING) != (target != null)) {
      throw new IllegalArgumentException("an owner in state " + state + " with target " + target);
    }
  }

  /// The one among the owners of a VM's disks that decides where the VM is.
  public static Optional<DiskOwner> deciding(List<DiskOwner> owners) {
    return owners.stream()
        .filter(DiskOwner::isExclusive)
        .findFirst()
        .or(() -> owners.stream().findFirst());
  }

  /// The VM of this disk as another host sees it: with the state that the pool records, unless the
  /// VM also runs there.
  public VmView seenFromElsewhere(VmView vm) {
    if (vm.status() != VmStatus.OFF && vm.status() != VmStatus.UNREACHABLE) {
      return vm;
    }
    VmStatus status = isExclusive() ? VmStatus.RUNNING : VmStatus.OFF;
    return new VmView(
        vm.name(), vm.address(), status, null, vm.disks(), vm.snapshots(), null, null);
  }

  /// True if no other host may change the disk.
  public boolean isExclusive() {
    return state != State.STOPPED;
  }
}
