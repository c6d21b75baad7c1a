// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication.source;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Disks that are replicated from one snapshot: the selected disks of a VM, or a single disk.
///
/// @param vm null for a disk that belongs to no known VM
/// @param disks those that are selected for replication
/// @param all those that the group's snapshots cover, selected or not
/// @param leftOut names the VM's writable disks that are not replicated, one sentence each
public record SourceGroup(
    @Nullable VmView vm, List<ResolvedDisk> disks, List<ResolvedDisk> all, List<String> leftOut) {
  /// @param vm the disk's VM, if it has one
  /// @param selected addresses of all disks that the run replicates
  public static SourceGroup of(
      Resolver resolver, ResolvedDisk disk, @Nullable VmView vm, Set<String> selected) {
    return vm == null
        ? new SourceGroup(null, List.of(disk), List.of(disk), List.of())
        : of(resolver, vm, selected);
  }

  private static SourceGroup of(Resolver resolver, VmView vm, Set<String> selected) {
    List<ResolvedDisk> all = new ArrayList<>();
    List<String> leftOut = new ArrayList<>();
    for (ExcludedDisk each : vm.excluded().stream().filter(ExcludedDisk::writable).toList()) {
      leftOut.add(
          "disk %s is not sent with VM '%s': the VM's snapshots cannot include it"
              .formatted(each.label(), vm.name()));
    }
    if (vm.problem() != null) {
      leftOut.add("VM '%s' may have more disks: %s".formatted(vm.name(), vm.problem()));
    }
    for (VmDiskView each : vm.disks()) {
      String address = each.disk();
      if (address == null) {
        // Named above.
        continue;
      }
      all.add(resolver.disk(DiskAddress.parseDisk(address)));
      if (!selected.contains(address)) {
        leftOut.add(
            "disk %s of VM '%s' is not sent: it was not selected (vm:%2$s selects all)"
                .formatted(address, vm.name()));
      }
    }
    List<ResolvedDisk> disks =
        all.stream().distinct().filter(each -> selected.contains(each.address())).toList();
    return new SourceGroup(
        vm, disks, disks.size() > 1 ? all.stream().distinct().toList() : disks, leftOut);
  }

  /// The schedules that apply to the disks: for each its own, else its VM's, else its pool's.
  List<Schedule> schedules(List<Schedule> stored) {
    return disks.stream()
        .flatMap(disk ->
            Stream.of(
                    ScheduleSubject.disk(disk.address()),
                    vm == null ? null : ScheduleSubject.vm(vm.name()),
                    ScheduleSubject.pool(disk.poolDir().row().name()))
                .flatMap(subject -> stored.stream().filter(each -> each.subject().equals(subject)))
                .limit(1))
        .toList();
  }

  /// The VM that is snapshotted as a whole; null for a disk without a VM, or for one of several.
  @Nullable String atomicVm() {
    return vm != null
            && (disks.size() > 1
                || vm.disks().stream().filter(each -> each.disk() != null).count() == 1)
        ? vm.name()
        : null;
  }
}
