// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.engine.Varve;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.LibvirtWarnings;
import io.varve.ops.machine.VmResults;

/// Warns of plain QEMU VMs that could be migrated outside a cluster.
///
/// A QEMU that waits with `-incoming` has opened its files, but takes no lock before the guest
/// arrives, and no file system shows the open files of another host. Its source learns of it only
/// when the migration begins. A snapshot in between freezes the layer that it is going to write.
public final class MigrationWarnings {
  private MigrationWarnings() {}

  /// For a VM that has just been registered.
  static void warn(OperationContext context, VmView vm) {
    if (!vm.address().startsWith(VmAddresses.QMP)) {
      return;
    }
    VmResults.pools(vm).stream()
        .filter(context.internals().sharedPools()::hasUncoordinatedHosts)
        .findFirst()
        .ifPresent(pool ->
            context.warn(
                ("other hosts can open pool '%s' without a cluster. Take no snapshot of VM '%s',"
                        + " and remove its schedule, while a QEMU there waits for it with"
                        + " -incoming. Varve cannot see that QEMU, and the migrated guest would"
                        + " write into the snapshot. To migrate safely, see varve help cluster.")
                    .formatted(pool, vm.name())));
  }

  /// For the VMs that a new schedule applies to.
  public static void warn(OperationContext context, ScheduleSubject subject) {
    Varve varve = context.varve();
    for (VmDirectory.Listing vm : Internals.of(varve).vmDirectory().list()) {
      if (vm.disks().stream()
          .filter(disk -> LibvirtWarnings.covers(subject, vm.name(), disk))
          .map(Addresses::pool)
          .anyMatch(Internals.of(varve).sharedPools()::hasUncoordinatedHosts)) {
        warn(context, varve.vms().show(vm.name()));
      }
    }
  }
}
