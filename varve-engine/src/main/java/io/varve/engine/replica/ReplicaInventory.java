// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// Everything that a [ReplicaReader] can read.
///
/// @param states oldest first. A snapshot belongs to at most one
public record ReplicaInventory(List<ReplicaDisk> disks, List<ReplicaState> states) {
  public Optional<ReplicaDisk> disk(String name) {
    return disks.stream().filter(each -> each.name().equals(name)).findFirst();
  }

  /// The disks that belonged to a VM at their last transfer.
  public List<ReplicaDisk> disksOf(String vm) {
    return disks.stream().filter(each -> vm.equals(each.vm())).toList();
  }

  /// True if a replica's current snapshot is not listed, because its file is damaged or missing.
  public boolean isCurrentUnreadable(ReplicaDisk disk) {
    return disk.current() != null
        && disks.stream().allMatch(each -> each.snapshot(disk.current()).isEmpty());
  }

  public Optional<ReplicaState> stateOf(UUID snapshot) {
    return states.stream().filter(state -> state.contains(snapshot)).findFirst();
  }
}
