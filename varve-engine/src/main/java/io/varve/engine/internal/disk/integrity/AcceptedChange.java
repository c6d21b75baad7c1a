// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.row.RowType;
import java.util.Optional;
import java.util.UUID;

/// Records that a snapshot got new checksums for changed data, or lost a change to a backing layer
/// that was discarded. Its replicas, its backups and its saved memory may have the earlier content,
/// so every difference that starts from it includes these ranges.
///
/// @param resized its size may have changed too, so that no difference can start from it
/// @param pending the user has yet to accept it; see [WrittenSnapshots]
public record AcceptedChange(UUID snapshot, RangeSet ranges, boolean resized, boolean pending) {
  static final RowType<AcceptedChange> ROWS =
      RowType.<AcceptedChange>of(
              "accepted-change",
              AcceptedChange::snapshot,
              (row, out) ->
                  out.id(row.snapshot)
                      .texts(StoredRanges.edges(row.ranges))
                      .flag(row.resized)
                      .flag(row.pending),
              in ->
                  new AcceptedChange(
                      in.id(),
                      StoredRanges.of(in.texts()),
                      in.flag(),
                      Boolean.parseBoolean(in.textOrNull())))
          .ownedBy(AcceptedChange::snapshot);

  AcceptedChange(UUID snapshot, RangeSet ranges, boolean resized) {
    this(snapshot, ranges, resized, false);
  }

  public static Optional<AcceptedChange> of(Context context, PoolDirectory poolDir, UUID snapshot) {
    return context.read(tx -> ROWS.in(tx, poolDir.row().id()).get(snapshot));
  }

  /// Adds it to the snapshot's earlier changes.
  void add(CatalogTx tx, UUID pool) {
    RowTable<AcceptedChange> rows = ROWS.in(tx, pool);
    AcceptedChange earlier = rows.get(snapshot).orElse(this);
    rows.put(
        new AcceptedChange(
            snapshot,
            StoredRanges.widened(ranges.plus(earlier.ranges)),
            resized || earlier.resized,
            pending || earlier.pending));
  }
}
