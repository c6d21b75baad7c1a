// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.row.RowType;
import java.util.Optional;
import java.util.UUID;

/// The id at the source of a received snapshot, as the header of its layer has it.
public record OriginRow(UUID snapshot, UUID origin) {
  static final RowType<OriginRow> ROWS =
      RowType.<OriginRow>of(
              "origin",
              OriginRow::snapshot,
              (row, out) -> out.id(row.snapshot).id(row.origin),
              in -> new OriginRow(in.id(), in.id()))
          .ownedBy(OriginRow::snapshot);

  /// Empty unless the last verification has found the snapshot's layer intact.
  public static Optional<UUID> ofIntact(CatalogTx tx, UUID pool, SnapshotRow snapshot) {
    return of(tx, pool, snapshot.id())
        .filter(_ ->
            ChecksumRow.ROWS
                .in(tx, pool)
                .get(snapshot.layer())
                .filter(row -> !row.isDamaged())
                .isPresent());
  }

  static Optional<UUID> of(CatalogTx tx, UUID pool, UUID snapshot) {
    return ROWS.in(tx, pool).get(snapshot).map(OriginRow::origin);
  }
}
