// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import static java.util.Comparator.comparing;
import static java.util.Comparator.comparingLong;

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
import io.varve.engine.history.Descent;
import io.varve.engine.internal.store.row.RawRow;
import io.varve.engine.internal.store.row.RawRows;
import io.varve.engine.model.DiskIo;
import io.varve.engine.model.SnapshotKind;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Rows in memory: those of one log, or of a
/// [io.varve.engine.internal.store.metadata.MemoryCatalog].
///
/// A transaction changes a [#fork], and rolls back by discarding it. Tables that have been forked
/// or shared with other threads never change again.
public final class Tables implements CatalogTx, RawRows {
  /// A disk's I/O counters.
  record IoRow(UUID disk, DiskIo io) {}

  /// Identifies a feature row.
  record RawKey(String kind, String key) {
    static RawKey of(RawRow row) {
      return new RawKey(row.kind(), row.key());
    }
  }

  /// Identifies a built-in row.
  record RowId(String kind, Object id) {}

  /// Fields that a later version has appended to a built-in row, still encoded.
  record UnknownFields(RowId row, String text) {}

  private record Named(UUID owner, String name) {}

  private record FamilyKey(UUID pool, UUID family) {}

  /// Orders ids like their strings, without building those.
  private static final Comparator<UUID> IDS =
      (a, b) -> {
        int high = Long.compareUnsigned(a.getMostSignificantBits(), b.getMostSignificantBits());
        return high != 0
            ? high
            : Long.compareUnsigned(a.getLeastSignificantBits(), b.getLeastSignificantBits());
      };

  static final Comparator<DiskRow> DISKS = comparing(DiskRow::name).thenComparing(DiskRow::id, IDS);
  static final Comparator<LayerRow> LAYERS =
      comparingLong(LayerRow::createdMillis).thenComparing(LayerRow::id, IDS);
  private static final Comparator<SnapshotRow> SNAPSHOTS =
      comparingLong(SnapshotRow::createdMillis)
          .thenComparing(SnapshotRow::name)
          .thenComparing(SnapshotRow::id, IDS);
  private static final Comparator<DeletedRow> DELETED =
      comparingLong(DeletedRow::untilMillis).thenComparing(DeletedRow::layer, IDS);
  private static final Comparator<IntentRow> INTENTS =
      comparingLong(IntentRow::createdMillis).thenComparing(IntentRow::id, IDS);
  static final Comparator<JobRow> JOBS =
      comparingLong(JobRow::createdMillis).thenComparing(JobRow::id, IDS);

  private static final int MAX_UNNAMED_LAYERS = 10_000;

  final Changes changes = new Changes();
  final Table<PoolRow> pools = new Table<>("pool", PoolRow.class, PoolRow::id, changes);
  final Table<MemberRow> members = new Table<>("member", MemberRow.class, m -> m, changes);
  final Table<DiskRow> disks = new Table<>("disk", DiskRow.class, DiskRow::id, changes);
  final Table<LayerRow> layers = new Table<>("layer", LayerRow.class, LayerRow::id, changes);
  final Table<SnapshotRow> snapshots =
      new Table<>("snapshot", SnapshotRow.class, SnapshotRow::id, changes);
  final Table<HoldRow> holds = new Table<>("hold", HoldRow.class, HoldRow::snapshot, changes);
  final Table<DeletedRow> deleted =
      new Table<>("deleted", DeletedRow.class, DeletedRow::layer, changes);
  final Table<IntentRow> intents = new Table<>("intent", IntentRow.class, IntentRow::id, changes);
  final Table<JobRow> jobs = new Table<>("job", JobRow.class, JobRow::id, changes);
  final Table<IoRow> io = new Table<>("io", IoRow.class, IoRow::disk, changes);
  final Table<RawRow> raw = new Table<>("row", RawRow.class, RawKey::of, changes);
  final Table<UnknownFields> unknown =
      new Table<>("unknown", UnknownFields.class, UnknownFields::row, changes);

  final Table<RawRow>.Index rawByKind = raw.index(RawRow::kind);
  final Table<RawRow>.Index rawByOwner = raw.index(RawRow::owner);

  private final Table<DiskRow>.Index disksByPool = disks.index(DiskRow::pool);
  private final Table<DiskRow>.Index disksByFamily = disks.index(DiskRow::family);
  private final Table<DiskRow>.Index disksByName = disks.index(DiskRow::name);
  private final Table<LayerRow>.Index layersByPool = layers.index(LayerRow::pool);
  private final Table<LayerRow>.Index layersByFamily = layers.index(LayerRow::family);
  private final Table<LayerRow>.Index layersByParent = layers.index(LayerRow::parent);
  private final Table<SnapshotRow>.Index snapshotsByDisk = snapshots.index(SnapshotRow::disk);
  private final Table<SnapshotRow>.Index snapshotsByName =
      snapshots.index(s -> new Named(s.disk(), s.name()));
  private final Table<SnapshotRow>.Index snapshotsByLayer =
      snapshots.index(s -> s.kind() == SnapshotKind.STORAGE ? s.layer() : null);
  private final Table<DeletedRow>.Index deletedBySnapshot = deleted.index(DeletedRow::snapshot);
  private final Table<IntentRow>.Index intentsByFamily =
      intents.index(i -> new FamilyKey(i.pool(), i.family()));
  private final Table<JobRow>.Index jobsByFamily =
      jobs.index(j -> new FamilyKey(j.pool(), j.family()));

  /// The tables that the log stores. A row follows the rows that it refers to.
  List<Table<?>> all() {
    return List.of(
        pools, members, layers, disks, snapshots, holds, deleted, intents, jobs, io, raw);
  }

  /// Returns a copy that can be changed independently, in constant time.
  public Tables fork() {
    Tables fork = new Tables();
    List<Table<?>> from = all();
    List<Table<?>> to = fork.all();
    for (int i = 0; i < from.size(); i++) {
      to.get(i).forkFrom(from.get(i));
    }
    fork.unknown.forkFrom(unknown);
    return fork;
  }

  /// Deletes the dependents of the rows that this transaction has deleted, and returns all its
  /// changes. A row that was deleted and inserted again, as by a rescan, loses nothing.
  List<Changes.Change> finish() {
    for (Changes.Change change : changes.list()) {
      if (change.after() == null) {
        if (!unknown.isEmpty()) {
          unknown.unload(new RowId(change.table().name, change.id()));
        }
        UUID owner =
            switch (change.before()) {
              case DiskRow disk -> disk.id();
              case SnapshotRow snapshot -> snapshot.id();
              case DeletedRow recoverable -> recoverable.snapshot();
              case null, default -> null;
            };
        if (owner != null
            && !raw.isEmpty()
            && disks.get(owner) == null
            && snapshots.get(owner) == null
            && deletedBySnapshot.first(owner).isEmpty()) {
          deleteRowsOwnedBy(owner);
        }
      }
    }
    return changes.list();
  }

  void deleteRowsOwnedBy(UUID owner) {
    List.copyOf(rawByOwner.get(owner)).forEach(row -> raw.remove(RawKey.of(row)));
  }

  boolean hasFamily(UUID family) {
    return layersByFamily.first(family).isPresent() || disksByFamily.first(family).isPresent();
  }

  @Override
  public Optional<RawRow> rawRow(UUID pool, String kind, String key) {
    return raw.find(new RawKey(kind, key));
  }

  @Override
  public List<RawRow> rawRows(UUID pool, String kind) {
    return rawByKind.get(kind, Comparator.comparing(RawRow::key));
  }

  @Override
  public List<RawRow> rawRowsOwnedBy(UUID pool, UUID owner) {
    return List.copyOf(rawByOwner.get(owner));
  }

  @Override
  public void putRawRow(UUID pool, RawRow row) {
    raw.put(row);
  }

  @Override
  public boolean deleteRawRow(UUID pool, String kind, String key) {
    return raw.remove(new RawKey(kind, key));
  }

  @Override
  public List<PoolRow> pools() {
    return pools.all(comparing(PoolRow::name));
  }

  @Override
  public Optional<PoolRow> pool(String name) {
    return pools.all().stream().filter(p -> p.name().equals(name)).findFirst();
  }

  @Override
  public Optional<PoolRow> pool(UUID id) {
    return pools.find(id);
  }

  @Override
  public void insert(PoolRow pool) {
    Table.requireFree(pool(pool.name()).isEmpty(), "pool " + pool.name());
    pools.insert(pool.withVersion(1));
  }

  @Override
  public void update(PoolRow pool) {
    PoolRow old = pools.get(pool.id());
    pools.update(
        pool.withVersion(pool.version() + 1), old == null ? null : old.version(), pool.version());
  }

  @Override
  public void deletePool(UUID id) {
    disksOfPool(id).forEach(disk -> deleteDisk(disk.id()));
    layersOfPool(id).forEach(layer -> deleteLayer(layer.id()));
    intents(id).forEach(intent -> intents.remove(intent.id()));
    jobs().stream().filter(j -> j.pool().equals(id)).forEach(job -> jobs.remove(job.id()));
    members(id).forEach(members::remove);
    pools.remove(id);
  }

  @Override
  public List<MemberRow> members(UUID pool) {
    return members.all().stream()
        .filter(m -> m.pool().equals(pool))
        .sorted(comparing(MemberRow::role).thenComparing(MemberRow::name))
        .toList();
  }

  @Override
  public void addMember(MemberRow member) {
    members.put(member);
  }

  @Override
  public boolean removeMember(MemberRow member) {
    return members.remove(member);
  }

  @Override
  public List<DiskRow> disks() {
    return disks.all(DISKS);
  }

  @Override
  public List<DiskRow> disksOfPool(UUID pool) {
    return disksByPool.get(pool, DISKS);
  }

  @Override
  public List<DiskRow> disksNamed(String name) {
    return disksByName.get(name, DISKS);
  }

  @Override
  public List<DiskRow> disksOfFamily(UUID family) {
    return disksByFamily.get(family, DISKS);
  }

  @Override
  public Optional<DiskRow> disk(UUID pool, String name) {
    return disksByName.get(name).stream().filter(d -> d.pool().equals(pool)).findFirst();
  }

  @Override
  public Optional<DiskRow> disk(UUID id) {
    return disks.find(id);
  }

  @Override
  public void insert(DiskRow disk) {
    requireFreeName(disk);
    disks.insert(disk.withVersion(1));
  }

  @Override
  public void update(DiskRow disk) {
    requireFreeName(disk);
    DiskRow old = disks.get(disk.id());
    disks.update(
        disk.withVersion(disk.version() + 1), old == null ? null : old.version(), disk.version());
  }

  private void requireFreeName(DiskRow disk) {
    boolean free =
        disk(disk.pool(), disk.name()).filter(other -> !other.id().equals(disk.id())).isEmpty();
    Table.requireFree(free, "disk " + disk.name());
  }

  @Override
  public void deleteDisk(UUID id) {
    snapshots(id).forEach(snapshot -> deleteSnapshot(snapshot.id()));
    io.remove(id);
    disks.remove(id);
  }

  @Override
  public List<LayerRow> layersOfPool(UUID pool) {
    return layersByPool.get(pool, LAYERS);
  }

  @Override
  public List<LayerRow> layersOfFamily(UUID family) {
    return layersByFamily.get(family, LAYERS);
  }

  @Override
  public List<LayerRow> children(UUID layer) {
    return layersByParent.get(layer, LAYERS);
  }

  @Override
  public Optional<LayerRow> layer(UUID id) {
    return layers.find(id);
  }

  @Override
  public void insert(LayerRow layer) {
    layers.insert(layer.withVersion(1));
  }

  @Override
  public void update(LayerRow layer) {
    LayerRow old = layers.get(layer.id());
    layers.update(
        layer.withVersion(layer.version() + 1),
        old == null ? null : old.version(),
        layer.version());
  }

  @Override
  public void deleteLayer(UUID id) {
    layers.remove(id);
    deleted.remove(id);
  }

  @Override
  public List<SnapshotRow> snapshots(UUID disk) {
    return byDescent(snapshotsByDisk.get(disk, SNAPSHOTS));
  }

  @Override
  public List<SnapshotRow> snapshotsOfFamily(UUID family) {
    return byDescent(
        disksByFamily.get(family).stream()
            .flatMap(disk -> snapshotsByDisk.get(disk.id()).stream())
            .sorted(SNAPSHOTS)
            .toList());
  }

  private List<SnapshotRow> byDescent(List<SnapshotRow> rows) {
    return rows.size() < 2
        ? rows
        : Descent.sort(
            rows,
            SnapshotRow::id,
            this::predecessors,
            row -> Instant.ofEpochMilli(row.createdMillis()));
  }

  /// The id of the nearest snapshot that this one descends from, if there is one.
  private List<UUID> predecessors(SnapshotRow row) {
    if (row.computeParent() != null) {
      return snapshotsByDisk.get(row.disk()).stream()
          .filter(each -> Objects.equals(each.internalId(), row.computeParent()))
          .map(SnapshotRow::id)
          .toList();
    }
    LayerRow layer = parent(layers.get(row.layer()));
    // Damaged metadata may contain a cycle.
    for (int depth = 0; layer != null && depth < MAX_UNNAMED_LAYERS; depth++) {
      SnapshotRow parent = snapshotsByLayer.first(layer.id()).orElse(null);
      if (parent != null) {
        // An older state that was fetched from a destination is stored beside the root's successor.
        boolean fetched =
            row.createdMillis() < parent.createdMillis()
                && layer.parent() == null
                && layersByParent.get(layer.id()).size() > 1;
        return fetched ? List.of() : List.of(parent.id());
      }
      layer = parent(layer);
    }
    return List.of();
  }

  private @Nullable LayerRow parent(@Nullable LayerRow layer) {
    UUID id = layer == null ? null : layer.parent();
    return id == null ? null : layers.get(id);
  }

  @Override
  public Optional<SnapshotRow> snapshot(UUID disk, String name) {
    return snapshotsByName.first(new Named(disk, name));
  }

  @Override
  public Optional<SnapshotRow> snapshotOfLayer(UUID layer) {
    return snapshotsByLayer.first(layer);
  }

  @Override
  public void insert(SnapshotRow s) {
    Table.requireFree(
        s.kind() == SnapshotKind.COMPUTE || snapshot(s.disk(), s.name()).isEmpty(),
        "snapshot " + s.name());
    snapshots.insert(s);
  }

  @Override
  public void deleteSnapshot(UUID id) {
    snapshots.remove(id);
    holds.remove(id);
  }

  @Override
  public Optional<HoldRow> hold(UUID snapshot) {
    return holds.find(snapshot);
  }

  @Override
  public void insert(HoldRow hold) {
    holds.insert(hold);
  }

  @Override
  public void deleteHold(UUID snapshot) {
    holds.remove(snapshot);
  }

  @Override
  public List<DeletedRow> deletedSnapshots(UUID pool) {
    return deleted.all().stream()
        .filter(row -> isIn(pool, layers.get(row.layer())))
        .sorted(DELETED)
        .toList();
  }

  private static boolean isIn(UUID pool, @Nullable LayerRow layer) {
    return layer != null && layer.pool().equals(pool);
  }

  @Override
  public void insert(DeletedRow row) {
    deleted.insert(row);
  }

  @Override
  public void deleteDeleted(UUID layer) {
    deleted.remove(layer);
  }

  @Override
  public int countSnapshots(UUID pool) {
    return disksByPool.get(pool).stream()
        .mapToInt(disk -> snapshotsByDisk.get(disk.id()).size())
        .sum();
  }

  @Override
  public List<IntentRow> intents(UUID pool, UUID family) {
    return intentsByFamily.get(new FamilyKey(pool, family), INTENTS);
  }

  @Override
  public List<IntentRow> intents(UUID pool) {
    return intents.all().stream().filter(i -> i.pool().equals(pool)).sorted(INTENTS).toList();
  }

  @Override
  public void insert(IntentRow intent) {
    intents.insert(intent);
  }

  @Override
  public void deleteIntent(UUID id) {
    intents.remove(id);
  }

  @Override
  public List<JobRow> jobs() {
    return jobs.all(JOBS);
  }

  @Override
  public List<JobRow> jobsOfFamily(UUID pool, UUID family) {
    return jobsByFamily.get(new FamilyKey(pool, family), JOBS);
  }

  @Override
  public Optional<JobRow> job(UUID id) {
    return jobs.find(id);
  }

  @Override
  public void insert(JobRow job) {
    jobs.insert(job.withVersion(1));
  }

  @Override
  public void update(JobRow job) {
    JobRow old = jobs.get(job.id());
    jobs.update(
        job.withVersion(job.version() + 1), old == null ? null : old.version(), job.version());
  }

  @Override
  public void deleteJob(UUID id) {
    jobs.remove(id);
  }

  @Override
  public DiskIo diskIo(UUID disk) {
    return io.find(disk).map(IoRow::io).orElse(DiskIo.NONE);
  }

  @Override
  public void addDiskIo(UUID disk, DiskIo more) {
    if (disks.get(disk) != null) {
      io.put(new IoRow(disk, diskIo(disk).plus(more)));
    }
  }

  @Override
  public void resetDiskIo(UUID disk) {
    io.remove(disk);
  }
}
