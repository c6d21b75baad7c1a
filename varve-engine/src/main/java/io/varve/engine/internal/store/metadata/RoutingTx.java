// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogConflictException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.row.RawRow;
import io.varve.engine.internal.store.row.RawRows;
import io.varve.engine.model.DiskIo;
import java.io.UncheckedIOException;
import java.nio.file.AccessDeniedException;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// The engine's view of a transaction. Each call goes to the log or catalog that has the pool's
/// rows.
final class RoutingTx implements CatalogTx, RawRows {
  private static final Tables NOTHING = new Tables();

  private final PoolRouter pools;

  /// Disks and snapshots that were deleted from the catalog, and may own feature rows.
  private final Set<UUID> deletedInCatalog = new HashSet<>();

  RoutingTx(PoolRouter pools) {
    this.pools = pools;
  }

  @Override
  public Optional<RawRow> rawRow(UUID pool, String kind, String key) {
    return pools.readFeatureRows(pool).rawRow(pool, kind, key);
  }

  @Override
  public List<RawRow> rawRows(UUID pool, String kind) {
    return pools.readFeatureRows(pool).rawRows(pool, kind);
  }

  @Override
  public List<RawRow> rawRowsOwnedBy(UUID pool, UUID owner) {
    return pools.readFeatureRows(pool).rawRowsOwnedBy(pool, owner);
  }

  @Override
  public void putRawRow(UUID pool, RawRow row) {
    pools.changeFeatureRows(pool).putRawRow(pool, row);
  }

  @Override
  public boolean deleteRawRow(UUID pool, String kind, String key) {
    return rawRow(pool, kind, key).isPresent()
        && pools.changeFeatureRows(pool).deleteRawRow(pool, kind, key);
  }

  @Override
  public List<PoolRow> pools() {
    return pools.all();
  }

  @Override
  public Optional<PoolRow> pool(String name) {
    return pools.named(name);
  }

  @Override
  public Optional<PoolRow> pool(UUID id) {
    return pools.withId(id);
  }

  @Override
  public void insert(PoolRow pool) {
    pools.insert(pool);
  }

  @Override
  public void update(PoolRow pool) {
    pools.update(pool);
  }

  @Override
  public void deletePool(UUID id) {
    pools.delete(id);
  }

  @Override
  public List<MemberRow> members(UUID pool) {
    return pools.read(pool).members(pool);
  }

  @Override
  public void addMember(MemberRow member) {
    pools.change(member.pool()).addMember(member);
  }

  @Override
  public boolean removeMember(MemberRow member) {
    return pools.change(member.pool()).removeMember(member);
  }

  private <R> List<R> everywhere(
      Function<CatalogTx, List<R>> query, Function<R, UUID> poolOf, Comparator<R> order) {
    return pools.collect(query, poolOf).stream().sorted(order).toList();
  }

  private <R> Optional<R> anywhere(
      Function<CatalogTx, Optional<R>> query, Function<R, UUID> poolOf) {
    return pools
        .search(
            tables -> query.apply(tables).isPresent(),
            tx -> query.apply(tx).stream().toList(),
            poolOf)
        .stream()
        .findFirst();
  }

  @Nullable VarveException unavailable(UUID pool) {
    return pools.unavailable(pool);
  }

  /// The equivalent of [Tables#finish] for external pools.
  void deleteExternalOrphans() {
    for (PoolRow pool : deletedInCatalog.isEmpty() ? List.<PoolRow>of() : pools.external()) {
      Tables features = pools.readFeatureRows(pool.id());
      Set<UUID> owners = new HashSet<>(deletedInCatalog);
      owners.removeIf(owner -> features.rawByOwner.first(owner).isEmpty());
      CatalogTx catalog = pools.read(pool.id());
      for (DiskRow disk : owners.isEmpty() ? List.<DiskRow>of() : catalog.disksOfPool(pool.id())) {
        owners.remove(disk.id());
        catalog.snapshots(disk.id()).forEach(snapshot -> owners.remove(snapshot.id()));
      }
      owners.forEach(owner -> pools.changeFeatureRows(pool.id()).deleteRowsOwnedBy(owner));
    }
  }

  @Override
  public List<DiskRow> disks() {
    return everywhere(CatalogTx::disks, DiskRow::pool, Tables.DISKS);
  }

  @Override
  public List<DiskRow> disksOfPool(UUID pool) {
    return pools.read(pool).disksOfPool(pool);
  }

  @Override
  public List<DiskRow> disksNamed(String name) {
    return everywhere(tx -> tx.disksNamed(name), DiskRow::pool, Tables.DISKS);
  }

  @Override
  public List<DiskRow> disksOfFamily(UUID family) {
    return pools.search(
        tables -> tables.hasFamily(family), tx -> tx.disksOfFamily(family), DiskRow::pool);
  }

  @Override
  public Optional<DiskRow> disk(UUID pool, String name) {
    return pools.read(pool).disk(pool, name);
  }

  @Override
  public Optional<DiskRow> disk(UUID id) {
    return anywhere(tx -> tx.disk(id), DiskRow::pool);
  }

  @Override
  public void insert(DiskRow disk) {
    pools.change(disk.pool()).insert(disk);
  }

  @Override
  public void insertDisks(List<DiskRow> disks) {
    disks.stream()
        .map(DiskRow::pool)
        .distinct()
        .forEach(pool ->
            pools
                .change(pool)
                .insertDisks(disks.stream().filter(disk -> disk.pool().equals(pool)).toList()));
  }

  @Override
  public void update(DiskRow disk) {
    pools.change(disk.pool()).update(disk);
  }

  @Override
  public void deleteDisk(UUID id) {
    disk(id)
        .ifPresent(disk -> {
          CatalogTx rows = pools.change(disk.pool());
          if (pools.isCatalog(rows)) {
            deletedInCatalog.add(id);
            rows.snapshots(id).forEach(snapshot -> deletedInCatalog.add(snapshot.id()));
          }
          rows.deleteDisk(id);
        });
  }

  @Override
  public List<LayerRow> layersOfPool(UUID pool) {
    return pools.read(pool).layersOfPool(pool);
  }

  @Override
  public List<LayerRow> layersOfFamily(UUID family) {
    return pools.search(
        tables -> tables.hasFamily(family), tx -> tx.layersOfFamily(family), LayerRow::pool);
  }

  @Override
  public List<LayerRow> children(UUID layer) {
    return pools.search(
        tables -> tables.layers.get(layer) != null || !tables.children(layer).isEmpty(),
        tx -> tx.children(layer),
        LayerRow::pool);
  }

  @Override
  public Optional<LayerRow> layer(UUID id) {
    return anywhere(tx -> tx.layer(id), LayerRow::pool);
  }

  @Override
  public void insert(LayerRow layer) {
    pools.change(layer.pool()).insert(layer);
  }

  @Override
  public void insertLayers(List<LayerRow> layers) {
    layers.stream()
        .map(LayerRow::pool)
        .distinct()
        .forEach(pool ->
            pools
                .change(pool)
                .insertLayers(layers.stream().filter(row -> row.pool().equals(pool)).toList()));
  }

  @Override
  public void update(LayerRow layer) {
    pools.change(layer.pool()).update(layer);
  }

  @Override
  public void deleteLayer(UUID id) {
    layer(id).ifPresent(layer -> pools.change(layer.pool()).deleteLayer(id));
  }

  /// The rows of the disk's pool.
  private CatalogTx besideDisk(UUID disk) {
    return disk(disk).map(row -> pools.read(row.pool())).orElse(NOTHING);
  }

  @Override
  public List<SnapshotRow> snapshots(UUID disk) {
    return besideDisk(disk).snapshots(disk);
  }

  @Override
  public List<SnapshotRow> snapshotsOfFamily(UUID family) {
    return disksOfFamily(family).stream()
        .map(DiskRow::pool)
        .distinct()
        .flatMap(pool -> pools.read(pool).snapshotsOfFamily(family).stream())
        .toList();
  }

  @Override
  public Optional<SnapshotRow> snapshot(UUID disk, String name) {
    return besideDisk(disk).snapshot(disk, name);
  }

  @Override
  public Optional<SnapshotRow> snapshotOfLayer(UUID layer) {
    return layer(layer).flatMap(row -> pools.read(row.pool()).snapshotOfLayer(layer));
  }

  @Override
  public void insert(SnapshotRow s) {
    changeBesideDisk(s.disk()).insert(s);
  }

  private CatalogTx changeBesideDisk(UUID disk) {
    return pools.change(disk(disk).map(DiskRow::pool).orElse(disk));
  }

  private Optional<CatalogTx> besideSnapshot(UUID snapshot) {
    return pools.where(tables -> tables.snapshots.get(snapshot) != null, true);
  }

  private Optional<CatalogTx> besideLayer(UUID layer) {
    return pools.where(tables -> tables.layers.get(layer) != null, true);
  }

  @Override
  public void deleteSnapshot(UUID id) {
    besideSnapshot(id)
        .ifPresent(tx -> {
          if (pools.isCatalog(tx)) {
            deletedInCatalog.add(id);
          }
          tx.deleteSnapshot(id);
        });
  }

  @Override
  public Optional<HoldRow> hold(UUID snapshot) {
    return pools
        .where(tables -> tables.snapshots.get(snapshot) != null, false)
        .flatMap(tx -> tx.hold(snapshot));
  }

  @Override
  public void insert(HoldRow hold) {
    besideSnapshot(hold.snapshot())
        .orElseThrow(() -> new CatalogConflictException("the snapshot to hold no longer exists"))
        .insert(hold);
  }

  @Override
  public void deleteHold(UUID snapshot) {
    besideSnapshot(snapshot).ifPresent(tx -> tx.deleteHold(snapshot));
  }

  @Override
  public List<DeletedRow> deletedSnapshots(UUID pool) {
    return pools.read(pool).deletedSnapshots(pool);
  }

  @Override
  public void insert(DeletedRow row) {
    besideLayer(row.layer())
        .orElseThrow(
            () -> new CatalogConflictException("layer " + row.layer() + " no longer exists"))
        .insert(row);
  }

  @Override
  public void deleteDeleted(UUID layer) {
    besideLayer(layer).ifPresent(tx -> tx.deleteDeleted(layer));
  }

  @Override
  public int countSnapshots(UUID pool) {
    return pools.read(pool).countSnapshots(pool);
  }

  @Override
  public List<IntentRow> intents(UUID pool, UUID family) {
    return pools.read(pool).intents(pool, family);
  }

  @Override
  public List<IntentRow> intents(UUID pool) {
    return pools.read(pool).intents(pool);
  }

  @Override
  public void insert(IntentRow intent) {
    pools.change(intent.pool()).insert(intent);
  }

  @Override
  public void deleteIntent(UUID id) {
    pools
        .where(tables -> tables.intents.get(id) != null, true)
        .ifPresent(tx -> tx.deleteIntent(id));
  }

  @Override
  public List<JobRow> jobs() {
    return everywhere(CatalogTx::jobs, JobRow::pool, Tables.JOBS);
  }

  @Override
  public List<JobRow> jobsOfFamily(UUID pool, UUID family) {
    return pools.read(pool).jobsOfFamily(pool, family);
  }

  @Override
  public Optional<JobRow> job(UUID id) {
    return anywhere(tx -> tx.job(id), JobRow::pool);
  }

  @Override
  public void insert(JobRow job) {
    pools.change(job.pool()).insert(job);
  }

  @Override
  public void update(JobRow job) {
    pools.change(job.pool()).update(job);
  }

  @Override
  public void deleteJob(UUID id) {
    job(id).ifPresent(job -> pools.change(job.pool()).deleteJob(id));
  }

  @Override
  public DiskIo diskIo(UUID disk) {
    return besideDisk(disk).diskIo(disk);
  }

  @Override
  public void addDiskIo(UUID disk, DiskIo more) {
    try {
      disk(disk)
          .filter(row -> !pools.isReadOnly(row.pool()))
          .ifPresent(row -> pools.change(row.pool()).addDiskIo(disk, more));
    } catch (UncheckedIOException e) {
      // A read-only pool counts nothing.
      if (!(e.getCause() instanceof AccessDeniedException)) {
        throw e;
      }
    }
  }

  @Override
  public void resetDiskIo(UUID disk) {
    disk(disk).ifPresent(row -> pools.change(row.pool()).resetDiskIo(disk));
  }
}
