// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// A single disk, or those disks of a VM that have the same schedule.
///
/// @param vm null for a disk that belongs to no registered VM
/// @param mirrors the disks are mirrors, which only a snapshot of the VM updates
record ScheduleTarget(
    @Nullable VmView vm, List<ResolvedDisk> disks, Schedule schedule, boolean mirrors) {
  /// True if its snapshots are taken through the VM.
  boolean isVm() {
    return vm != null
        && (is(ScheduleSubject.Kind.VM) || mirrors || disks.size() > 1 || schedule.quiesce());
  }

  boolean is(ScheduleSubject.Kind kind) {
    return schedule.subject().kind() == kind;
  }

  boolean isVirtual() {
    return disks.stream().allMatch(disk -> disk.poolDir().virtual());
  }

  EventSubject subject() {
    return vm != null && isVm()
        ? EventSubject.vm(vm.name())
        : EventSubject.of(disks.getFirst().address());
  }

  /// The addresses of a VM's disks that are in pools.
  static List<String> disksOf(VmView vm) {
    return vm.disks().stream().map(VmDiskView::disk).filter(Objects::nonNull).distinct().toList();
  }

  static DiskAddress address(ResolvedDisk disk) {
    return DiskAddress.parse(disk.address());
  }
}
