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
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Finds the snapshots of a replica that stay whatever its retention: the newest good one, and the
/// newest good one from before the last periodic boot test that passed. A snapshot is good if all
/// disks of its VM have it, without known damage, and it has not failed a boot test.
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
    List<Instant> limits = new ArrayList<>(boots.passed());
    limits.add(Instant.MAX);
    Set<String> names = new HashSet<>();
    for (Instant limit : limits) {
      for (RetentionCandidate each : all.reversed()) {
        if (!each.taken().isAfter(limit)
            && !boots.failed().contains(each.name())
            && isIntact(disk, disks, each.name())) {
          names.add(each.name());
          break;
        }
      }
    }
    return names;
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
