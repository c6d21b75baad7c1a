// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.metadata.Tables.IoRow;
import io.varve.engine.internal.pool.OwnIntents;
import io.varve.engine.internal.pool.PoolFile;
import io.varve.engine.internal.pool.PoolLocks;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.model.JobState;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.util.HashSet;
import java.util.Set;
import java.util.UUID;

/// Gives a pool of version 1 books of its own: all that the catalog of this home has of it.
///
/// From then on the pool is of version 2, which programs that look for its rows in their own
/// catalogs refuse to open. Cut short before that, it begins anew.
final class PoolV1Migration {
  private final PoolSite site;
  private final CatalogTx home;
  private final PoolLocks locks;
  private final OwnIntents own;

  /// @param own where the home has what its verbs do beyond a pool
  PoolV1Migration(PoolSite site, CatalogTx home, PoolLocks locks, OwnIntents own) {
    this.site = site;
    this.home = home;
    this.locks = locks;
    this.own = own;
  }

  /// Returns false, having changed nothing, while a verb is at work in the pool, or where it can
  /// only be read.
  boolean run() throws IOException {
    try (PoolLocks.Held held = locks.tryWholePool(site)) {
      if (held == null) {
        return false;
      }
      if (PoolFile.read(site.root()).hasBooks()) {
        return true;
      }
      Tables rows = rows();
      for (IntentRow intent : rows.intents.all()) {
        own.note(intent.id(), intent.args());
      }
      new LogFile(site.root().resolve(LogFile.NAME), site.row().id()).writeWhole(rows);
      PoolFile old = PoolFile.read(site.root());
      old.withBooks(true).write(site.root());
      return true;
    } catch (AccessDeniedException _) {
      return false;
    }
  }

  /// Adds the disks that only this home knows, and whose files are there.
  ///
  /// @param forget the home is to have no rows of the pool any more
  void join(PoolLog book, boolean forget) throws IOException {
    Tables known;
    try {
      known = book.change(true);
    } catch (AccessDeniedException _) {
      return;
    }
    Tables rows = rows();
    Set<UUID> families = new HashSet<>();
    for (DiskRow disk : rows.disks()) {
      LayerRow active = rows.layers.get(disk.activeLayer());
      boolean unknown =
          known.disk(disk.id()).isEmpty() && known.layer(disk.activeLayer()).isEmpty();
      if (unknown && active != null && Files.exists(site.file(active))) {
        known.insert(disk.withName(freeName(known, disk)));
        families.add(disk.family());
      }
    }
    rows.layersOfPool(site.row().id()).stream()
        .filter(layer -> families.contains(layer.family()) && known.layer(layer.id()).isEmpty())
        .filter(layer -> Files.exists(site.file(layer)))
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
    if (forget) {
      PoolRow listed = home.pool(site.row().id()).orElse(site.row());
      home.deletePool(listed.id());
      home.insert(listed);
    }
  }

  private static String freeName(Tables known, DiskRow disk) {
    String name = disk.name();
    for (int i = 2; known.disk(disk.pool(), name).isPresent(); i++) {
      name = disk.name() + "-" + i;
    }
    return name;
  }

  private Tables rows() {
    UUID pool = site.row().id();
    Tables rows = new Tables();
    PoolRow own = home.pool(pool).orElse(site.row());
    rows.pools.take(own.withVersion(1));
    home.members(pool).forEach(rows.members::take);
    home.layersOfPool(pool).forEach(rows.layers::take);
    for (DiskRow disk : home.disksOfPool(pool)) {
      rows.disks.take(disk);
      rows.io.take(new IoRow(disk.id(), home.diskIo(disk.id())));
      for (SnapshotRow snapshot : home.snapshots(disk.id())) {
        rows.snapshots.take(snapshot);
        home.hold(snapshot.id()).ifPresent(rows.holds::take);
      }
    }
    home.deletedSnapshots(pool).forEach(rows.deleted::take);
    home.intents(pool).forEach(rows.intents::take);
    home.jobs().stream()
        .filter(job -> job.pool().equals(pool) && job.state() != JobState.DONE)
        .forEach(rows.jobs::take);
    return rows;
  }
}
