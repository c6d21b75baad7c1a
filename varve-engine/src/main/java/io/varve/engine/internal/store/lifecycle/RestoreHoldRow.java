// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.row.RowType;
import java.util.List;
import java.util.UUID;

/// A live restore, usually on another host, whose guest reads a snapshot of this pool.
public record RestoreHoldRow(UUID snapshot, UUID restore, String description) {
  public static final RowType<RestoreHoldRow> ROWS =
      RowType.<RestoreHoldRow>of(
              "restore-hold",
              RestoreHoldRow::key,
              (row, out) -> out.id(row.snapshot).id(row.restore).text(row.description),
              in -> new RestoreHoldRow(in.id(), in.id(), StoredValues.printable(in.text())))
          .ownedBy(RestoreHoldRow::snapshot);

  public String key() {
    return snapshot + "/" + restore;
  }

  public static List<RestoreHoldRow> of(CatalogTx tx, UUID pool, UUID snapshot) {
    return ROWS.in(tx, pool).list().stream().filter(row -> row.snapshot.equals(snapshot)).toList();
  }
}
