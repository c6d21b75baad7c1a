// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Keeps a VM scheduled if it leaves a pool that has a schedule for one that has none. The schedule
/// is copied before the move, so that an interruption leaves no gap.
record MovedSchedules(Context context, PoolDirectory to) {
  private @Nullable String rule(UUID pool, UUID subject) {
    return context
        .read(tx -> ScheduleRow.ROWS.in(tx, pool).get(subject))
        .map(ScheduleRow::rule)
        .orElse(null);
  }

  /// The rule of the disk's pool, if the disk belongs to a VM and would have no schedule
  /// afterwards.
  @Nullable String needed(DiskRow disk) throws IOException {
    List<String> vms = new VmMembership(context).vmsOf(disk.id());
    boolean covered =
        rule(to.row().id(), to.row().id()) != null || rule(disk.pool(), disk.id()) != null;
    for (String vm : vms) {
      covered |= new VmCatalog(context).hasSchedule(vm);
    }
    return covered || vms.isEmpty() ? null : rule(disk.pool(), disk.pool());
  }

  /// @param vm null unless these are all disks of that VM
  void keep(@Nullable String vm, List<ResolvedDisk> disks) throws IOException {
    boolean onePool = disks.stream().map(each -> each.disk().pool()).distinct().count() == 1;
    for (ResolvedDisk found : disks) {
      DiskRow disk = found.disk();
      String rule = needed(disk);
      if (rule != null && vm != null && onePool) {
        new VmCatalog(context).setSchedule(vm, rule);
      } else if (rule != null) {
        context.write(
            tx -> ScheduleRow.ROWS.in(tx, disk.pool()).put(new ScheduleRow(disk.id(), rule)));
      }
    }
  }
}
