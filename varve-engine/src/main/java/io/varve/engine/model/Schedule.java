// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/// When upkeep takes snapshots, and how many it keeps.
///
/// @param keep the retention rule. [Keep#NONE] disables snapshots, even if the pool has a schedule
/// @param every the interval between snapshots
/// @param stopAt the file system usage, in percent, at which snapshots stop; 100 for no limit
/// @param quiesce the guest's agent flushes and freezes the file systems of a VM that runs
/// @param freezeTimeout see [VmSnapshotSpec#freezeTimeout()]
/// @param history applies only to the schedule of a VM
public record Schedule(
    ScheduleSubject subject,
    Keep keep,
    Cadence every,
    int stopAt,
    boolean quiesce,
    @Nullable Duration freezeTimeout,
    HistoryPolicy history) {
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

  public Schedule(
      ScheduleSubject subject,
      Keep keep,
      Cadence every,
      int stopAt,
      boolean quiesce,
      @Nullable Duration freezeTimeout) {
    this(subject, keep, every, stopAt, quiesce, freezeTimeout, HistoryPolicy.NONE);
  }

  public Schedule withHistory(HistoryPolicy changed) {
    return new Schedule(subject, keep, every, stopAt, quiesce, freezeTimeout, changed);
  }

  /// True if a schedule names its snapshots like this. Among the snapshots that no user took, that
  /// distinguishes them from those of replication, also on other hosts.
  public static boolean isSnapshotName(String name) {
    return name.matches("auto-\\d{4}-\\d\\d-\\d\\d-\\d{4}(-\\d+)*");
  }
}
