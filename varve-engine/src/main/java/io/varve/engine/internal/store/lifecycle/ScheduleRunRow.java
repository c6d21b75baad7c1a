// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.row.RowType;
import java.time.Instant;
import java.util.Optional;
import java.util.UUID;

/// When a disk's schedule last took a snapshot, or found the disk unchanged. It commits with that
/// snapshot, so no home takes it again.
public record ScheduleRunRow(UUID disk, Instant time) {
  public static final RowType<ScheduleRunRow> ROWS =
      RowType.<ScheduleRunRow>of(
              "schedule-run",
              ScheduleRunRow::disk,
              (row, out) -> out.id(row.disk).number(row.time.toEpochMilli()),
              in -> new ScheduleRunRow(in.id(), Instant.ofEpochMilli(in.number())))
          .ownedBy(ScheduleRunRow::disk);

  /// Empty if the disk's schedule has never run.
  public static Optional<Instant> last(CatalogTx tx, DiskRow disk) {
    return ROWS.in(tx, disk.pool()).get(disk.id()).map(ScheduleRunRow::time);
  }
}
