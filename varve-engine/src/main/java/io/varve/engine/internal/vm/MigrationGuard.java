// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.attach.OwnerRows;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.vm.GuestPhase;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// Protects the files of a guest that another program migrates. QEMU holds no image lock between
/// the source's last write and the target's first, so the disk looks as if it were at rest.
public final class MigrationGuard {
  private final VmConnector runners;
  private final OwnerRows owners;

  public MigrationGuard(Context context, VmConnector runners) {
    this.runners = runners;
    this.owners = new OwnerRows(context, runners.writers().rows());
  }

  /// Asks only the VMs of this host that open files in shared pools.
  ///
  /// @throws BusyException if the guest of one of these disks is migrating, or has just left
  public void requireNotMigrating(List<Resolver.Found> disks) throws IOException {
    Map<String, DiskOwner> byVm = new TreeMap<>();
    for (Resolver.Found disk : disks) {
      DiskOwner owner = owners.of(disk).orElse(null);
      if (owner != null && owner.vm() != null && !owner.served() && owners.isSelf(owner.host())) {
        byVm.put(owner.vm(), owner);
      }
    }
    for (Map.Entry<String, DiskOwner> each : byVm.entrySet()) {
      GuestPhase phase = phase(each.getKey());
      if (phase == GuestPhase.MIGRATING
          || (phase == GuestPhase.DEPARTED && each.getValue().isExclusive())) {
        throw new BusyException(
            ProblemCode.BUSY,
            "VM '%s' is migrating to another host".formatted(each.getKey()),
            "Try again when it has arrived. If the disk does not follow it, run 'varve vm migrate %s HOST --prepare', then: varve vm migrate %s --finish"
                .formatted(each.getKey(), each.getKey()));
      }
    }
  }

  private GuestPhase phase(String vm) throws IOException {
    if (runners.registry().find(vm).isEmpty()) {
      return GuestPhase.OFF;
    }
    try (Runner runner = runners.connectGuest(vm)) {
      return runner.vm().migration().phase();
    } catch (VmException _) {
      // An operation that needs the VM reports that it is unreachable.
      return GuestPhase.OFF;
    }
  }
}
