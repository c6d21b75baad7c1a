// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.internal.store.row.RowType;
import java.util.UUID;

/// The schedule of a pool or of a disk. That of a VM is part of the VM's row.
///
/// @param subject the id of the pool or the disk
/// @param rule see [ScheduleRule]
public record ScheduleRow(UUID subject, String rule) {
  public static final RowType<ScheduleRow> ROWS =
      RowType.<ScheduleRow>of(
              "schedule",
              ScheduleRow::subject,
              (row, out) -> out.id(row.subject).text(row.rule),
              in -> new ScheduleRow(in.id(), in.text()))
          .ownedBy(ScheduleRow::subject);
}
