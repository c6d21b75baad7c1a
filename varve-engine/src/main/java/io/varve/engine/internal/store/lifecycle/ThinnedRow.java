// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.internal.store.row.RowType;
import java.util.UUID;

/// Records a retained snapshot that was deleted from a full chain although no destination keeps it,
/// until the user accepts that. It is written before the delete, and counts once the snapshot is
/// gone.
///
/// @param destination one of those that it was waiting for
public record ThinnedRow(UUID snapshot, UUID disk, String name, String destination) {
  public static final RowType<ThinnedRow> ROWS =
      RowType.<ThinnedRow>of(
              "thinned",
              ThinnedRow::snapshot,
              (row, out) -> out.id(row.snapshot).id(row.disk).text(row.name).text(row.destination),
              in ->
                  new ThinnedRow(
                      in.id(),
                      in.id(),
                      StoredValues.printable(in.text()),
                      StoredValues.printable(in.text())))
          .ownedBy(ThinnedRow::disk);
}
