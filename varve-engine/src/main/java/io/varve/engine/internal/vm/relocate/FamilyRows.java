// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.job.EndedJobs;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RawRow;
import io.varve.engine.internal.store.row.RawRows;
import io.varve.engine.model.DiskIo;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// The metadata of a family in one pool: its tree, and every feature row that one of its disks or
/// snapshots owns.
///
/// Transactions find most rows by id in any pool. While a move has the rows in both pools, they are
/// therefore read and written through a view that contains only one.
public record FamilyRows(
    List<DiskRow> disks,
    List<LayerRow> layers,
    List<SnapshotRow> snapshots,
    List<HoldRow> holds,
    List<DeletedRow> deleted,
    Map<UUID, DiskIo> counters,
    List<RawRow> features,
    List<JobRow> postponed) {

  static Context only(Context context, PoolDirectory poolDir) {
    return context.forRequest(context.config().progress(), Set.of(poolDir.row().name()));
  }

  public static FamilyRows read(Context context, PoolDirectory poolDir, UUID family) {
    return only(context, poolDir).read(tx -> read(tx, poolDir.row().id(), family));
  }

  private static FamilyRows read(CatalogTx tx, UUID pool, UUID family) {
    List<DiskRow> disks = tx.disksOfFamily(family);
    List<LayerRow> layers = tx.layersOfFamily(family);
    List<SnapshotRow> snapshots = tx.snapshotsOfFamily(family);
    Set<UUID> ids = layers.stream().map(LayerRow::id).collect(Collectors.toSet());
    List<DeletedRow> deleted =
        tx.deletedSnapshots(pool).stream().filter(row -> ids.contains(row.layer())).toList();
    Set<UUID> owners = new LinkedHashSet<>();
    layers.forEach(layer -> owners.add(layer.disk()));
    snapshots.forEach(snapshot -> owners.add(snapshot.id()));
    deleted.forEach(row -> owners.add(row.snapshot()));
    return new FamilyRows(
        disks,
        layers,
        snapshots,
        snapshots.stream().flatMap(snapshot -> tx.hold(snapshot.id()).stream()).toList(),
        deleted,
        disks.stream().collect(Collectors.toMap(DiskRow::id, disk -> tx.diskIo(disk.id()))),
        owners.stream().flatMap(id -> ((RawRows) tx).rawRowsOwnedBy(pool, id).stream()).toList(),
        tx.jobsOfFamily(pool, family).stream()
            .filter(job -> !EndedJobs.postponed(job).isEmpty())
            .toList());
  }

  /// The ids of its disks, including the deleted ones that still have layers.
  Set<UUID> diskIds() {
    return layers.stream().map(LayerRow::disk).collect(Collectors.toSet());
  }

  /// The layers that take no writes.
  public List<LayerRow> frozen() {
    Set<UUID> active = disks.stream().map(DiskRow::activeLayer).collect(Collectors.toSet());
    return layers.stream().filter(layer -> !active.contains(layer.id())).toList();
  }

  /// Adds the rows to another pool, unless it has them.
  void insert(CatalogTx tx, UUID pool) {
    if (tx.disk(disks.getFirst().id()).isPresent()) {
      return;
    }
    for (DiskRow it : disks) {
      tx.insert(
          new DiskRow(
              it.id(),
              pool,
              it.family(),
              it.name(),
              it.size(),
              it.activeLayer(),
              it.computeParent(),
              it.createdMillis(),
              0));
    }
    for (LayerRow it : layers) {
      tx.insert(
          new LayerRow(
              it.id(),
              pool,
              it.family(),
              it.disk(),
              it.parent(),
              it.role(),
              it.file(),
              it.createdMillis(),
              it.frozenMillis(),
              0));
    }
    snapshots.forEach(tx::insert);
    for (JobRow it : postponed) {
      tx.insert(
          new JobRow(
              it.id(),
              pool,
              it.family(),
              it.kind(),
              it.subject(),
              it.args(),
              it.status(),
              it.bytes(),
              it.terms(),
              it.createdMillis(),
              0));
    }
    holds.forEach(tx::insert);
    deleted.forEach(tx::insert);
    counters.forEach(tx::addDiskIo);
    features.forEach(row -> ((RawRows) tx).putRawRow(pool, row));
    RemarkRow.continueSequence(tx, pool);
    if (ClusterRow.of(tx, pool).isEmpty()) {
      disks.forEach(disk -> OwnerRows.forget(tx, pool, disk.id()));
    }
  }

  void delete(CatalogTx tx, UUID pool) {
    features.forEach(row -> ((RawRows) tx).deleteRawRow(pool, row.kind(), row.key()));
    tx.deleteJobs(
        tx.jobsOfFamily(pool, disks.getFirst().family()).stream().map(JobRow::id).toList());
    layers.forEach(layer -> tx.deleteLayer(layer.id()));
    disks.forEach(disk -> tx.deleteDisk(disk.id()));
  }
}
