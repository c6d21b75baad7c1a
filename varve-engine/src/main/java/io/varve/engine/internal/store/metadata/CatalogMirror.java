// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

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
import io.varve.engine.internal.store.metadata.Changes.Change;
import io.varve.engine.internal.store.metadata.Tables.IoRow;
import io.varve.engine.internal.store.row.RawRow;
import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// Copies the built-in rows of virtual pools to an embedding program's catalog as they change
/// ([Catalog#takesCopies]). The engine does not rely on these copies.
final class CatalogMirror {
  private static final System.Logger LOGGER = System.getLogger("io.varve.engine");

  private final Catalog catalog;

  /// Pools that this engine has copied completely.
  private final Set<UUID> complete = ConcurrentHashMap.newKeySet();

  CatalogMirror(Catalog catalog) {
    this.catalog = catalog;
  }

  /// Copies a committed transaction. The caller still holds the log's lock, which keeps the order.
  void copy(UUID pool, Tables tables) {
    List<Change> changes = catalog.takesCopies() ? tables.changes.list() : List.of();
    if (changes.isEmpty()) {
      return;
    }
    try {
      copy(pool, tables, complete.contains(pool) ? changes : null);
    } catch (RuntimeException _) {
      // Another engine may have changed the copy.
      complete.remove(pool);
      try {
        copy(pool, tables, null);
      } catch (RuntimeException e) {
        LOGGER.log(Level.WARNING, "no rows are copied to the catalog: " + e.getMessage());
      }
    }
  }

  /// @param changes null to copy all rows
  private void copy(UUID pool, Tables tables, @Nullable List<Change> changes) {
    catalog.inTransaction(tx -> {
      if (changes == null) {
        all(tx, pool, tables);
        return true;
      }
      changes.stream()
          .filter(change -> change.after() == null)
          .forEach(change -> remove(tx, tables, change));
      for (Table<?> table : tables.all()) {
        for (Change change : changes) {
          if (change.table() == table && change.after() != null) {
            put(tx, tables, change.after());
          }
        }
      }
      return true;
    });
    complete.add(pool);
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
    if (change.id() instanceof MemberRow member) {
      tx.removeMember(member);
      return;
    }
    if (!(change.id() instanceof UUID id)) {
      return;
    }
    if (change.table() == tables.disks) {
      tx.deleteDisk(id);
    } else if (change.table() == tables.layers) {
      tx.deleteLayer(id);
    } else if (change.table() == tables.snapshots) {
      tx.deleteSnapshot(id);
    } else if (change.table() == tables.holds) {
      tx.deleteHold(id);
    } else if (change.table() == tables.deleted) {
      tx.deleteDeleted(id);
    } else if (change.table() == tables.intents) {
      tx.deleteIntent(id);
    } else if (change.table() == tables.jobs) {
      tx.deleteJob(id);
    } else if (change.table() == tables.io) {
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
