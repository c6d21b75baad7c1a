// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/// When upkeep takes snapshots, and how many it keeps.
///
/// @param keep how many of them stay; with [Keep#NONE] none is taken, also where the pool has a
///   schedule
/// @param every how often one is taken
/// @param stopAt from this percentage of the store on that is used none is taken; 100 for always
/// @param quiesce the guest's agent flushes and freezes the file systems of a VM that runs
/// @param freezeTimeout see [VmSnapshotSpec#freezeTimeout()]
public record Schedule(
    ScheduleSubject subject,
    Keep keep,
    Cadence every,
    int stopAt,
    boolean quiesce,
    @Nullable Duration freezeTimeout) {
  public static final int USUAL_STOP = 90;

  /// @throws IllegalArgumentException unless the percentage is 1 to 100, and the timeout is one
  ///   second to one hour
  public Schedule {
    if (stopAt < 1 || stopAt > 100) {
      throw new IllegalArgumentException(stopAt + "% is out of range: use 1% to 100%");
    }
    VmSnapshotSpec.requireFreezeTimeout(freezeTimeout);
  }

  public Schedule(ScheduleSubject subject, Keep keep, Cadence every, int stopAt, boolean quiesce) {
    this(subject, keep, every, stopAt, quiesce, null);
  }
}
