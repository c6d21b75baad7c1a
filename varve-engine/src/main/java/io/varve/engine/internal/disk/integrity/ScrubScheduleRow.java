// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.integrity.ScrubSchedule;
import io.varve.engine.internal.store.row.RowType;
import java.time.Duration;

/// The scrub schedule of a pool.
final class ScrubScheduleRow {
  static final String KEY = "pool";

  static final RowType<ScrubSchedule> ROWS =
      RowType.of(
          "scrub-schedule",
          _ -> KEY,
          (row, out) -> out.number(row.every().toMillis()).number(row.bytesPerSecond()).flag(true),
          in -> {
            ScrubSchedule row = new ScrubSchedule(Duration.ofMillis(in.number()), in.number());
            // Up to 0.4.0, this flag turned the repair on.
            in.flag();
            return row;
          });

  private ScrubScheduleRow() {}
}
