// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.drift.Drifts;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.view.DiskPlacement;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmException;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// A registered VM.
///
/// @param address `scheme:where`, see [io.varve.engine.vm.VmLink]; empty if this home has no
///   connection to it
/// @param id see [io.varve.engine.vm.VmIdentity]; null until the VM has been reached, and for kinds
///   of VM that have none
/// @param vmId the ID of its rows; null until it has a disk in a pool, and without a connection
/// @param disks reads [#recordedDisks] from the VM's pools
/// @param mirrors null unless its disks stay outside the pools. Its recorded disks are mirrors then
public record RegisteredVm(
    String name,
    String address,
    @Nullable String id,
    @Nullable UUID vmId,
    Supplier<List<RecordedDisk>> disks,
    Mirrors.@Nullable Settings mirrors) {
  public RegisteredVm(
      String name,
      String address,
      @Nullable String id,
      @Nullable UUID vmId,
      Supplier<List<RecordedDisk>> disks) {
    this(name, address, id, vmId, disks, null);
  }

  public RegisteredVm(String name, String address) {
    this(name, address, null, null, List::of);
  }

  /// The disks that it had when it was last reached.
  public List<RecordedDisk> recordedDisks() {
    return disks.get();
  }

  /// The VM's address in its hypervisor, even if Varve serves its disks.
  public String guestAddress() {
    GuestAddress served = GuestAddress.parse(address);
    return served == null ? address : served.guest();
  }

  /// True if requests for its disks go to a server.
  public boolean isServed() {
    return ServerAddress.is(address);
  }

  /// False if it is registered only by the disks that a server has open for it.
  public boolean hasHypervisor() {
    return !ServerAddress.is(guestAddress());
  }

  /// True if its hypervisor stores a definition that names its disks.
  public boolean hasDefinition() {
    return VmLinks.storesDefinitions(guestAddress());
  }

  /// True if its file is empty or malformed. Such a VM is listed as unreachable, and can be removed
  /// or added again; other VMs are not affected.
  public boolean isDamaged() {
    return address.startsWith(VmConnections.DAMAGED);
  }

  public void requireIntact() throws VmException {
    if (isDamaged()) {
      throw new VmException(
          "the record of VM '%s' is empty or damaged: %s"
              .formatted(name, address.substring(VmConnections.DAMAGED.length())),
          ("Register it again: varve vm add %s --libvirt DOMAIN, or --qmp SOCKET. Or remove the"
                  + " record: varve vm remove %s.")
              .formatted(name, name));
    }
  }

  /// Compares devices with its recorded disks.
  public Drifts drifts(Context context) {
    return new Drifts(
        context,
        hasDefinition() && !isMirrored()
            ? recordedDisks().stream().map(RecordedDisk::id).filter(Objects::nonNull).toList()
            : List.of());
  }

  public boolean isMirrored() {
    return mirrors != null;
  }

  public DiskPlacement placement() {
    return DiskPlacement.of(mirrors);
  }

  /// @param action what Varve cannot do to a VM with mirrors, such as `revert it`
  public void requireOwned(String action) {
    requireOwned(action, "");
  }

  /// @param instead a sentence that precedes the usual advice, or nothing
  public void requireOwned(String action, String instead) {
    if (isMirrored()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' keeps its own disks, so Varve cannot %s".formatted(name, action),
          (instead.isEmpty() ? "" : instead + " ")
              + "For a copy of an earlier state: %s. To let Varve manage its disks, see: varve vm adopt --help"
                  .formatted(placement().copyCommand(name)));
    }
  }
}
