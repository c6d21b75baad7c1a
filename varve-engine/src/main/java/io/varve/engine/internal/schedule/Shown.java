// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.schedule;

import static java.util.stream.Collectors.toSet;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.EngineServices;
import io.varve.engine.internal.notes.Notes;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A snapshot that a disk has, as far as upkeep asks: from the books, without a look at a file,
/// where it lies in a pool of our own.
///
/// @param needed a user holds it, a clone stands on it, or a copy elsewhere goes on from it
record Shown(UUID id, String name, Instant taken, boolean needed) {
  static List<Shown> of(
      Context context, EngineServices services, Notes notes, Resolver.Found disk) {
    if (!disk.site().virtual()) {
      return services.snapshots().list(Unit.address(disk)).stream()
          .map(view -> new Shown(view.id(), view.name(), view.created(), isSent(notes, view.id())))
          .toList();
    }
    return context.read(tx ->
        tx.snapshots(disk.disk().id()).stream()
            .map(row -> {
              Instant taken = Instant.ofEpochMilli(row.createdMillis());
              return new Shown(row.id(), row.name(), taken, isNeeded(tx, notes, row));
            })
            .toList());
  }

  /// The same at another time.
  Shown at(@Nullable Instant time) {
    return time == null ? this : new Shown(id, name, time, needed);
  }

  /// The ids of all snapshots of a disk. Of an image that cannot be read none is known, which is
  /// told from none that is there by null.
  static @Nullable Set<UUID> ids(Context context, EngineServices services, Resolver.Found disk) {
    if (disk.site().virtual()) {
      return context.read(
          tx -> tx.snapshots(disk.disk().id()).stream().map(SnapshotRow::id).collect(toSet()));
    }
    return services.disks().show(Unit.address(disk)).problem() != null
        ? null
        : services.snapshots().list(Unit.address(disk)).stream()
            .map(SnapshotView::id)
            .collect(toSet());
  }

  private static boolean isNeeded(CatalogTx tx, Notes notes, SnapshotRow row) {
    return tx.hold(row.id()).isPresent()
        || row.kind() == SnapshotKind.STORAGE
            && tx.children(row.layer()).stream().anyMatch(on -> !on.disk().equals(row.disk()))
        || isSent(notes, row.id());
  }

  /// True if it is the base of the next replication, on the sender or on the receiver.
  private static boolean isSent(Notes notes, UUID snapshot) {
    return Stream.of("copy", "replica")
        .flatMap(kind -> notes.all(kind).stream())
        .anyMatch(note -> note.text("base").equals(snapshot.toString()));
  }
}
