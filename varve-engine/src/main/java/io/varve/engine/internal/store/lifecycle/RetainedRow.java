// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.row.RowType;
import java.time.Instant;
import java.util.List;
import java.util.UUID;

/// Records a scheduled snapshot that an offloading VM relies on a destination to keep. Unlike a
/// [DeliveryRow], it outlasts the VM's own copy.
///
/// @param snapshot the id under which the destination lists it
public record RetainedRow(
    UUID disk, String destination, UUID snapshot, String name, Instant taken) {
  public static final RowType<RetainedRow> ROWS =
      RowType.<RetainedRow>of(
              "retained",
              RetainedRow::key,
              (row, out) ->
                  out.id(row.disk)
                      .text(row.destination)
                      .id(row.snapshot)
                      .text(row.name)
                      .number(row.taken.toEpochMilli()),
              in ->
                  new RetainedRow(
                      in.id(),
                      in.text(),
                      in.id(),
                      StoredValues.printable(in.text()),
                      Instant.ofEpochMilli(in.number())))
          .ownedBy(RetainedRow::disk);

  public String key() {
    return snapshot + " " + ReplicationRow.key(disk, destination);
  }

  /// For all destinations.
  public static List<RetainedRow> of(CatalogTx tx, DiskRow disk) {
    return ROWS.in(tx, disk.pool()).list().stream()
        .filter(row -> row.disk.equals(disk.id()))
        .toList();
  }
}
