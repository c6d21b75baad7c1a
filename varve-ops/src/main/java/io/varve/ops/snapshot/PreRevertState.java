// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.snapshot.DeletedSnapshot;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskView;
import io.varve.ops.disk.DiskResults;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Follows what a revert does with the disks' current state: a pool with a grace period keeps it as
/// a deleted snapshot. Create it before the revert.
public final class PreRevertState {
  private final Varve varve;
  private final List<DiskView> disks;
  private final Set<String> before;

  public PreRevertState(Varve varve, List<DiskView> disks) {
    this.varve = varve;
    this.disks = disks;
    this.before = deleted().map(DeletedSnapshot::address).collect(Collectors.toSet());
  }

  /// The shortest grace period of the disks' pools; zero if the state is lost.
  public Duration recoverableFor() {
    return disks.stream()
        .map(disk -> varve.pools().show(disk.pool()).undeleteFor())
        .min(Duration::compareTo)
        .orElse(Duration.ZERO);
  }

  /// After the revert, the deleted snapshots that hold the previous state.
  public List<DeletedSnapshot> recoverable() {
    return deleted().filter(each -> !before.contains(each.address())).toList();
  }

  private Stream<DeletedSnapshot> deleted() {
    return disks.stream()
        .flatMap(disk -> varve.snapshots().deleted(DiskResults.address(disk)).stream())
        .map(SnapshotResults::deleted);
  }
}
