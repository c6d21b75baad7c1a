// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.access.guard.StartRecords;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmStartedException;
import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// What upkeep does for a VM with mirrors between its pulls.
public record MirrorUpkeep(MirrorDisks mirrors, VmProtection protection) {
  /// Removes the job and the data that a killed pull has left, and the bitmaps of a VM that has
  /// stopped. Completes the adoption of a VM with direct backups. Does nothing during a pull, or if
  /// the domain is gone.
  public void tidy(String name) throws IOException {
    RegisteredVm vm = mirrors.connector().catalog().require(name);
    Mirrors.Settings settings = vm.mirrors();
    UUID owner = vm.vmId();
    if (settings == null || owner == null) {
      return;
    }
    try (PoolLocks.Held lock = MirrorRelease.tryLock(mirrors.context(), mirrors.connector(), vm)) {
      if (lock != null) {
        try (VmSession session = mirrors.connector().hypervisor(vm)) {
          session.vm().backup().cleanUp(owner, false);
          InPlaceDriver.of(settings).tidy(mirrors, vm, session);
          DirectRecords records = new DirectRecords(mirrors, protection);
          if (records.isAdopted(vm, session)) {
            records.completeAdoption(vm, session);
            new StartRecords(mirrors.context(), mirrors.connector()).publish(name);
          }
        } catch (VmGoneException | VmStartedException _) {
          // The checks report a missing domain, and the next pull replaces a running VM's bitmaps.
        }
      }
    }
  }

  /// The former mirrors of a VM whose removal was accepted. An earlier release, whose rows have no
  /// source, did not ask for that.
  public List<ResolvedDisk> expiring(String vm) throws IOException {
    if (mirrors.connector().catalog().find(vm).filter(RegisteredVm::isMirrored).isEmpty()) {
      return List.of();
    }
    // In this order, because a pull records a disk as detached before it drops it.
    List<ResolvedDisk> former = mirrors.former(vm);
    Set<UUID> detached = new VmMembership(mirrors.context()).detached(vm).keySet();
    return former.stream()
        .filter(each -> !detached.contains(each.disk().id()) && mirrors.row(each).source() != null)
        .toList();
  }

  /// Ends the replication of one of [#expiring], whose holds would keep its last snapshot.
  public void release(String vm, ResolvedDisk mirror) throws IOException {
    protection.release(vm, mirror);
  }

  /// Deletes one of [#expiring] if it has no snapshot, and no pull is about to use it again.
  public boolean deleteIfEmpty(String name, ResolvedDisk mirror) throws IOException {
    if (mirrors.hasSnapshot(mirror)) {
      return false;
    }
    RegisteredVm vm = mirrors.connector().catalog().require(name);
    try (PoolLocks.Held lock = MirrorRelease.tryLock(mirrors.context(), mirrors.connector(), vm)) {
      if (lock == null || !expiring(name).contains(mirror)) {
        return false;
      }
      mirrors.disks().delete(DiskAddress.parseDisk(mirror.address()), false, null);
      return true;
    }
  }
}
