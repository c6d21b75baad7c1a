// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import io.varve.engine.catalog.Catalog;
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
import io.varve.engine.internal.metadata.Tables.IoRow;
import io.varve.engine.internal.row.RawRow;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Gives a program's own catalog the rows of virtual pools, as they change: for what else the
/// program does with them. Nothing in the engine relies on these copies.
final class CatalogMirror {
  private static final System.Logger LOGGER = System.getLogger("io.varve.engine");

  private final Catalog home;

  /// Pools whose copy was made whole since this engine began.
  private final Set<UUID> whole = new HashSet<>();

  CatalogMirror(Catalog home) {
    this.home = home;
  }

  private record Change(Table<?> table, Object id, @Nullable Object row) {}

  /// Called between the end of a transaction and [Tables#keep].
  void bring(UUID pool, Tables tables) {
    if (!home.takesCopies() || tables.changes.none()) {
      return;
    }
    List<Change> changes = new ArrayList<>();
    tables.changes.read((table, id, row) -> changes.add(new Change(table, id, row)));
    try {
      copy(pool, tables, whole.contains(pool) ? changes : null);
      whole.add(pool);
    } catch (RuntimeException _) {
      // It may have been changed by others.
      copyAnew(pool, tables);
    }
  }

  private void copyAnew(UUID pool, Tables tables) {
    whole.remove(pool);
    try {
      copy(pool, tables, null);
      whole.add(pool);
    } catch (RuntimeException e) {
      // The books have it, and that is what counts.
      LOGGER.log(Level.WARNING, "no rows are copied to the catalog: " + e.getMessage());
    }
  }

  private void copy(UUID pool, Tables tables, @Nullable List<Change> changes) {
    home.inTransaction(tx -> {
      if (changes == null) {
        all(tx, pool, tables);
      } else {
        changes.stream()
            .filter(change -> change.row == null)
            .forEach(change -> remove(tx, tables, change));
        for (Table<?> table : tables.all()) {
          changes.stream()
              .filter(change -> change.table == table && change.row != null)
              .forEach(change -> put(tx, tables, change.row));
        }
      }
      return true;
    });
  }

  private static void all(CatalogTx tx, UUID pool, Tables tables) {
    PoolRow listed = tx.pool(pool).orElse(null);
    if (listed == null) {
      return;
    }
    tx.deletePool(pool);
    tx.insert(listed);
    tables.all().forEach(table -> table.forEach((_, row) -> put(tx, tables, row)));
  }

  private static void remove(CatalogTx tx, Tables tables, Change change) {
    if (change.id instanceof MemberRow member) {
      tx.removeMember(member);
      return;
    }
    if (!(change.id instanceof UUID id)) {
      return;
    }
    if (change.table == tables.disks) {
      tx.deleteDisk(id);
    } else if (change.table == tables.layers) {
      tx.deleteLayer(id);
    } else if (change.table == tables.snapshots) {
      tx.deleteSnapshot(id);
    } else if (change.table == tables.holds) {
      tx.deleteHold(id);
    } else if (change.table == tables.deleted) {
      tx.deleteDeleted(id);
    } else if (change.table == tables.intents) {
      tx.deleteIntent(id);
    } else if (change.table == tables.jobs) {
      tx.deleteJob(id);
    } else if (change.table == tables.io) {
      tx.resetDiskIo(id);
    }
  }

  private static void put(CatalogTx tx, Tables tables, Object row) {
    switch (row) {
      case PoolRow p ->
          tx.pool(p.id())
              .ifPresent(old ->
                  tx.update(
                      old.withProfile(p.profile())
                          .withUndelete(p.undeleteMillis())
                          .withCompaction(p.compaction())));
      case MemberRow m -> tx.addMember(m);
      case LayerRow l ->
          tx.layer(l.id())
              .ifPresentOrElse(old -> tx.update(l.withVersion(old.version())), () -> tx.insert(l));
      case DiskRow d ->
          tx.disk(d.id())
              .ifPresentOrElse(old -> tx.update(d.withVersion(old.version())), () -> tx.insert(d));
      case SnapshotRow s -> {
        tx.deleteSnapshot(s.id());
        tx.insert(s);
        tables.hold(s.id()).ifPresent(tx::insert);
      }
      case HoldRow h -> {
        tx.deleteHold(h.snapshot());
        tx.insert(h);
      }
      case DeletedRow d -> {
        tx.deleteDeleted(d.layer());
        tx.insert(d);
      }
      case IntentRow i -> {
        tx.deleteIntent(i.id());
        tx.insert(i);
      }
      case JobRow j ->
          tx.job(j.id())
              .ifPresentOrElse(old -> tx.update(j.withVersion(old.version())), () -> tx.insert(j));
      case IoRow io -> {
        tx.resetDiskIo(io.disk());
        tx.addDiskIo(io.disk(), io.io());
      }
      case RawRow _ -> {}
      default -> throw new IllegalArgumentException("no row: " + row);
    }
  }
}
