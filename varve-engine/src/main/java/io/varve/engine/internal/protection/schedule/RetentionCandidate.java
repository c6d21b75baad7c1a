// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.journal.RevertTargets;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.SuccessionRow;
import io.varve.engine.internal.store.lifecycle.TransferPin;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// A snapshot as retention sees it. In a virtual pool it comes from the metadata alone.
///
/// @param needed it is held, has a clone, or is the base of a replica or the target of a revert
/// @param compute it is a compute snapshot
record RetentionCandidate(
    UUID id, String name, Instant taken, boolean needed, RemarkRow remark, boolean compute) {
  /// Fails if an image on external storage is unreadable: it may contain a snapshot that must also
  /// stay on the other disks of its VM.
  static List<RetentionCandidate> of(Context context, EngineServices services, ResolvedDisk disk) {
    List<SnapshotView> inImage =
        disk.poolDir().virtual()
            ? List.of()
            : services.snapshotLister().listComplete(ScheduleTarget.address(disk));
    return context.read(tx -> {
      Set<UUID> bases = replicationBases(tx, disk.disk().pool());
      Set<String> targets = RevertTargets.of(tx, disk.disk());
      if (!disk.poolDir().virtual()) {
        return inImage.stream()
            .map(view ->
                new RetentionCandidate(
                    view.id(),
                    view.name(),
                    view.created(),
                    bases.contains(view.id()) || targets.contains(view.name()),
                    remark(tx, disk, view.id()),
                    true))
            .toList();
      }
      return tx.snapshots(disk.disk().id()).stream()
          .map(row ->
              new RetentionCandidate(
                  row.id(),
                  row.name(),
                  Instant.ofEpochMilli(row.createdMillis()),
                  bases.contains(row.id()) || targets.contains(row.name()) || isInUse(tx, row),
                  remark(tx, disk, row.id()),
                  row.kind() == SnapshotKind.COMPUTE))
          .toList();
    });
  }

  /// The snapshots that a schedule took and that still have their names, in the order in which they
  /// were taken. Each has the time that the clock showed then.
  static List<RetentionCandidate> scheduled(
      Context context, EngineServices services, ResolvedDisk disk) {
    return of(context, services, disk).stream()
        .filter(each -> each.remark.isFrom(RemarkRow.Origin.SCHEDULE, each.name))
        .sorted(Comparator.comparingLong(each -> each.remark.mark().sequence()))
        .map(each ->
            new RetentionCandidate(
                each.id,
                each.name,
                Objects.requireNonNullElse(each.remark.mark().taken(), each.taken),
                each.needed,
                each.remark,
                each.compute))
        .toList();
  }

  private static RemarkRow remark(CatalogTx tx, ResolvedDisk disk, UUID snapshot) {
    return RemarkRow.ROWS
        .in(tx, disk.disk().pool())
        .get(snapshot)
        .orElse(RemarkRow.empty(snapshot, disk.disk().id()));
  }

  private static boolean isInUse(CatalogTx tx, SnapshotRow row) {
    return tx.hold(row.id()).isPresent()
        || (row.kind() == SnapshotKind.STORAGE
            && tx.children(row.layer()).stream().anyMatch(on -> !on.disk().equals(row.disk())));
  }

  /// The bases of the next replication, on the sender and on the receiver, and of a failback.
  private static Set<UUID> replicationBases(CatalogTx tx, UUID pool) {
    return Stream.of(
            TransferPin.all().stream(),
            SuccessionRow.failbackBases(tx, pool),
            ReplicationRow.ROWS.in(tx, pool).list().stream().map(ReplicationRow::base),
            ReplicaRow.ROWS.in(tx, pool).list().stream().map(ReplicaRow::base))
        .<UUID>flatMap(ids -> ids)
        .filter(Objects::nonNull)
        .collect(Collectors.toSet());
  }
}
