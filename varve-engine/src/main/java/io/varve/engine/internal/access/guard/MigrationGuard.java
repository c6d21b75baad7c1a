// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.guard;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.machine.HostView;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.vm.GuestPhase;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;

/// Protects the files of a guest that another program migrates. QEMU holds no image lock between
/// the source's last write and the target's first, so the disk appears to be unused.
public final class MigrationGuard {
  private final Context context;
  private final VmConnector connector;
  private final OwnerRows owners;

  public MigrationGuard(Context context, VmConnector connector) {
    this.context = context;
    this.connector = connector;
    this.owners = new OwnerRows(context, connector.writers().rows());
  }

  /// Queries only the VMs of this host that open files in shared pools.
  ///
  /// @throws BusyException if the guest of one of these disks is migrating, has just migrated away,
  ///   has arrived paused, or was running and is unreachable
  public void requireNotMigrating(List<ResolvedDisk> disks) throws IOException {
    for (ResolvedDisk disk : disks) {
      DiskOwner owner = owners.isShared(disk.poolDir()) ? owners.of(disk).orElse(null) : null;
      String vm = owner == null ? null : owner.vm();
      if (owner == null
          || vm == null
          || owner.served()
          || !owners.isSelf(owner.host())
          || connector.catalog().find(vm).isEmpty()) {
        continue;
      }
      try (VmSession guest = connector.hypervisor(vm)) {
        check(guest, disk, owner);
      } catch (VmGoneException _) {
        // It is off, so it cannot be migrating.
      } catch (VmException e) {
        // An unreachable VM is not an error if it was off when it was last reached.
        if (owner.isExclusive()) {
          throw new BusyException(
              ProblemCode.BUSY,
              "VM '%s' cannot be reached, and may be migrating: %s".formatted(vm, e.getMessage()),
              e.cure(),
              e);
        }
      }
    }
  }

  private void check(VmSession guest, ResolvedDisk disk, DiskOwner owner) throws IOException {
    String vm = guest.name();
    GuestPhase phase = guest.vm().migration().phase();
    if (phase == GuestPhase.MIGRATING || (phase == GuestPhase.DEPARTED && owner.isExclusive())) {
      throw new BusyException(
          ProblemCode.BUSY,
          "VM '%s' is migrating to another host".formatted(vm),
          ("Try again when it has arrived. If the disk does not follow it, run 'varve vm migrate %s"
                  + " HOST --prepare', then: varve vm migrate %s --finish")
              .formatted(vm, vm));
    }
    if (phase == GuestPhase.PAUSED && isUnlocked(guest, disk)) {
      throw new BusyException(
          ProblemCode.BUSY,
          "VM '%s' has been paused since it arrived, so QEMU has not taken its disks over"
              .formatted(vm),
          "Resume the VM, then try again.");
    }
  }

  /// Call before an operation takes the absence of image locks as proof that disks are unused. QEMU
  /// also releases them when it saves the memory of a paused guest, until that resumes.
  ///
  /// @param idle disks that no process has locked for writing
  /// @throws BusyException if a paused VM has one of them open
  void requireNoPausedGuest(List<ResolvedDisk> idle) throws IOException {
    List<UUID> ids = idle.stream().map(disk -> disk.disk().id()).toList();
    for (RegisteredVm vm : connector.catalog().having(ids)) {
      try {
        // The view may be older than the VM's shutdown.
        if (vm.hasHypervisor()
            && isPausedOn(connector.view().of(vm), ids)
            && isPausedOn(connector.view().read(vm), ids)) {
          throw new BusyException(
              ProblemCode.BUSY,
              "VM '%s' is paused, and QEMU has released the locks on its disks"
                  .formatted(vm.name()),
              "Resume the VM or shut it down, then try again.");
        }
      } catch (VmException _) {
        // It is gone, or the caller's own visit decides whether an unreachable VM matters.
      }
    }
  }

  private static boolean isPausedOn(HostView.Observation seen, List<UUID> disks) {
    return seen.description().state() == VmState.PAUSED
        && seen.disks().entrySet().stream()
            .anyMatch(
                each -> each.getKey().writable() && disks.contains(each.getValue().disk().id()));
  }

  private boolean isUnlocked(VmSession guest, ResolvedDisk disk) throws IOException {
    ResolvedDisk now = new Resolver(context).disk(DiskAddress.parse(disk.address()));
    Path file = now.poolDir().file(Layers.active(context, now.disk()));
    return !ImageUse.of(file).written()
        && VmConnector.disk(guest, file).filter(VmDisk::writable).isPresent();
  }
}
