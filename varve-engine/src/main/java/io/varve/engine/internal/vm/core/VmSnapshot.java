// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A snapshot of a VM, resolved to the disk snapshots that it consists of.
///
/// @param state its record; null for a snapshot of a VM's only disk, and see [UnrecordedSnapshots]
/// @param members those that exist, in the VM's order at the time, even if the VM no longer has
///   their disks. Never empty
/// @param missing those that were deleted, or whose pool is not available
record VmSnapshot(
    @Nullable SavedVmState state, List<Member> members, List<StateRecord.Member> missing) {
  /// The snapshot of one disk.
  ///
  /// @param foreign a compute snapshot that Varve has no record of taking
  /// @param device its device name at the time; empty if unknown
  record Member(
      ResolvedDisk disk,
      UUID id,
      String name,
      Instant taken,
      SnapshotKind kind,
      boolean foreign,
      String device) {
    DiskAddress address() {
      return DiskAddress.parseDisk(disk.address()).at(name);
    }

    boolean isOn(List<ResolvedDisk> disks) {
      return disks.stream().anyMatch(each -> each.disk().id().equals(disk.disk().id()));
    }

    Member withDevice(String changed) {
      return new Member(disk, id, name, taken, kind, foreign, changed);
    }
  }

  /// The current name of its first member. The record has only the original one.
  String name() {
    return members.getFirst().name();
  }

  Optional<Member> on(ResolvedDisk disk) {
    return members.stream().filter(member -> member.isOn(List.of(disk))).findFirst();
  }

  /// The members that were renamed by themselves.
  List<Member> misnamed() {
    return members.stream().filter(member -> !member.name().equals(name())).toList();
  }

  /// The deleted members whose disks are among these.
  List<StateRecord.Member> deletedFrom(List<ResolvedDisk> disks) {
    return missing.stream()
        .filter(member -> disks.stream().anyMatch(disk -> disk.disk().id().equals(member.disk())))
        .toList();
  }

  /// Null if it differs between the members.
  @Nullable SnapshotKind kind() {
    List<SnapshotKind> kinds = members.stream().map(Member::kind).distinct().toList();
    return kinds.size() == 1 ? kinds.getFirst() : null;
  }
}
