// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.recovery.BootEvidence;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Finds the snapshots of a replica that stay whatever its retention; see [BootEvidence#lastGood].
record LastGoodSnapshots(Context context, EngineServices services) {
  /// Their names; empty unless the disk is a replica.
  ///
  /// @param all oldest first
  Set<String> of(ResolvedDisk disk, List<RetentionCandidate> all) {
    ReplicaRow replica = context.read(tx -> ReplicaRow.of(tx, disk.disk())).orElse(null);
    if (replica == null || all.isEmpty()) {
      return Set.of();
    }
    String vm = replica.vm();
    BootEvidence boots =
        vm == null ? BootEvidence.NONE : BootEvidence.of(services.bootTests().get(), vm, null);
    List<UUID> disks = context.read(tx -> disksOfVm(tx, disk, replica, all.getLast().name()));
    return boots
        .lastGood(
            all,
            RetentionCandidate::name,
            RetentionCandidate::taken,
            each -> isIntact(disk, disks, each.name()))
        .stream()
        .map(RetentionCandidate::name)
        .collect(Collectors.toSet());
  }

  /// The replicas in this pool that have the disk's newest snapshot.
  private static List<UUID> disksOfVm(
      CatalogTx tx, ResolvedDisk disk, ReplicaRow replica, String newest) {
    UUID vm = replica.vmId();
    return vm == null
        ? List.of(replica.disk())
        : ReplicaRow.ROWS.in(tx, disk.disk().pool()).list().stream()
            .filter(each -> vm.equals(each.vmId()) && tx.snapshot(each.disk(), newest).isPresent())
            .map(ReplicaRow::disk)
            .toList();
  }

  private boolean isIntact(ResolvedDisk disk, List<UUID> disks, String name) {
    for (UUID each : disk.poolDir().virtual() ? disks : List.<UUID>of()) {
      SnapshotRow row = context.read(tx -> tx.snapshot(each, name)).orElse(null);
      if (row == null
          || Problems.guard(() -> new KnownDamage(context).affects(disk.poolDir(), row))) {
        return false;
      }
    }
    return true;
  }
}
