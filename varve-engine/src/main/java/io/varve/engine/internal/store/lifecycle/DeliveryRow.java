// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.row.RowType;
import java.util.Optional;
import java.util.UUID;

/// Records that a destination has stored a snapshot of a VM's schedule, with its VM state. A
/// [ReplicationRow] does not show that: a backup does not include the ancestors of its snapshot.
///
/// @param present false if the destination has deleted it since
public record DeliveryRow(UUID snapshot, String destination, boolean present) {
  public static final RowType<DeliveryRow> ROWS =
      RowType.<DeliveryRow>of(
              "delivery",
              row -> key(row.snapshot, row.destination),
              (row, out) -> out.id(row.snapshot).text(row.destination).flag(row.present),
              in -> new DeliveryRow(in.id(), in.text(), in.flag()))
          .ownedBy(DeliveryRow::snapshot);

  public static String key(UUID snapshot, String destination) {
    return snapshot + " " + destination;
  }

  public static Optional<DeliveryRow> of(
      CatalogTx tx, DiskRow disk, UUID snapshot, String destination) {
    return ROWS.in(tx, disk.pool()).get(key(snapshot, destination));
  }
}
