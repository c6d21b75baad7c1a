// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.row.RowType;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Marks a disk on the receiver as a replica.
///
/// @param source null if the sender did not identify itself
/// @param base the snapshot that the replica was last moved to, which retention keeps
public record ReplicaRow(UUID disk, @Nullable SourceId source, @Nullable UUID base) {
  public static final RowType<ReplicaRow> ROWS =
      RowType.<ReplicaRow>of(
              "replica",
              ReplicaRow::disk,
              (row, out) ->
                  out.id(row.disk)
                      .text(row.source == null ? null : row.source.toString())
                      .id(row.base),
              in -> {
                UUID disk = in.id();
                String source = in.textOrNull();
                return new ReplicaRow(
                    disk, source == null ? null : SourceId.parse(source), in.idOrNull());
              })
          .ownedBy(ReplicaRow::disk);

  public static Optional<ReplicaRow> of(CatalogTx tx, DiskRow disk) {
    return ROWS.in(tx, disk.pool()).get(disk.id());
  }

  /// Creates or updates the row of a disk. A null argument keeps the stored value.
  public static void update(
      CatalogTx tx, DiskRow disk, @Nullable SourceId source, @Nullable UUID base) {
    ReplicaRow stored = of(tx, disk).orElse(new ReplicaRow(disk.id(), null, null));
    ROWS.in(tx, disk.pool())
        .put(
            new ReplicaRow(
                disk.id(),
                source == null ? stored.source : source,
                base == null ? stored.base : base));
  }
}
