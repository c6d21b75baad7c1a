// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.catalog.Catalog;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LocalIntents;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.JobState;
import java.io.IOException;
import java.nio.file.Files;
import java.util.HashSet;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/// Moves the rows of a format 1 pool from its users' catalogs into its log. The first home to
/// migrate creates the log, and each later one adds the disks that only its catalog lists.
final class PoolV1Migration {
  private final PoolLog log;
  private final PoolDirectory poolDir;
  private final Catalog catalog;
  private final LocalIntents own;

  PoolV1Migration(Context context, PoolLog log) {
    this.log = log;
    this.poolDir = log.poolDir();
    this.catalog = context.config().catalog();
    this.own = new LocalIntents(context.config().home());
  }

  /// Replaces the log of an interrupted attempt, because an older program may have continued since.
  void createLog(Fence fence) throws IOException {
    Tables rows = catalog.inTransaction(tx -> rows(tx, poolDir.row()));
    for (IntentRow intent : rows.intents.all()) {
      own.note(intent.id(), intent.args());
    }
    log.write(fence, rows, LogFormat.LEGACY, 1);
  }

  /// Adds the disks that only this home's catalog lists and whose files exist.
  void join() throws IOException {
    Tables rows = catalog.inTransaction(tx -> rows(tx, poolDir.row()));
    if (rows.layers.isEmpty()) {
      return;
    }
    try (LogWriter writer = Objects.requireNonNull(log.lock(true))) {
      LogState base = writer.read();
      Tables known = base.tables().fork();
      add(rows, known);
      writer.commit(base, known);
    }
    catalog.inTransaction(tx -> {
      PoolRow listed = tx.pool(poolDir.row().id()).orElse(poolDir.row());
      tx.deletePool(listed.id());
      tx.insert(listed);
      return true;
    });
  }

  private void add(Tables rows, Tables known) throws IOException {
    Set<UUID> families = new HashSet<>();
    for (DiskRow disk : rows.disks()) {
      LayerRow active = rows.layers.get(disk.activeLayer());
      boolean unknown =
          known.disk(disk.id()).isEmpty() && known.layer(disk.activeLayer()).isEmpty();
      if (unknown && active != null && Files.exists(poolDir.file(active))) {
        known.insert(disk.withName(freeName(known, disk)));
        families.add(disk.family());
      }
    }
    rows.layersOfPool(poolDir.row().id()).stream()
        .filter(layer -> families.contains(layer.family()) && known.layer(layer.id()).isEmpty())
        .filter(layer -> Files.exists(poolDir.file(layer)))
        .forEach(known::insert);
    rows.snapshots.all().stream()
        .filter(s -> known.snapshots.get(s.id()) == null && known.disk(s.disk()).isPresent())
        .filter(s -> families.contains(known.disk(s.disk()).orElseThrow().family()))
        .forEach(known::insert);
    rows.holds.all().stream()
        .filter(hold -> known.snapshots.get(hold.snapshot()) != null)
        .filter(hold -> known.hold(hold.snapshot()).isEmpty())
        .forEach(known::insert);
    for (IntentRow intent : rows.intents.all()) {
      if (families.contains(intent.family()) && known.intents.get(intent.id()) == null) {
        own.note(intent.id(), intent.args());
        known.insert(intent);
      }
    }
  }

  private static String freeName(Tables known, DiskRow disk) {
    String name = disk.name();
    for (int i = 2; known.disk(disk.pool(), name).isPresent(); i++) {
      name = disk.name() + "-" + i;
    }
    return name;
  }

  /// The rows that a catalog has of a pool.
  static Tables rows(CatalogTx catalog, PoolRow listed) {
    UUID pool = listed.id();
    Tables rows = new Tables();
    rows.pools.load(catalog.pool(pool).orElse(listed).withVersion(1));
    catalog.members(pool).forEach(rows.members::load);
    catalog.layersOfPool(pool).forEach(rows.layers::load);
    for (DiskRow disk : catalog.disksOfPool(pool)) {
      rows.disks.load(disk);
      rows.io.load(new Tables.IoRow(disk.id(), catalog.diskIo(disk.id())));
      for (SnapshotRow snapshot : catalog.snapshots(disk.id())) {
        rows.snapshots.load(snapshot);
        catalog.hold(snapshot.id()).ifPresent(rows.holds::load);
      }
    }
    catalog.deletedSnapshots(pool).forEach(rows.deleted::load);
    catalog.intents(pool).forEach(rows.intents::load);
    catalog.jobs().stream()
        .filter(job -> job.pool().equals(pool) && job.state() != JobState.DONE)
        .forEach(rows.jobs::load);
    return rows;
  }
}
