// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Duration;
import java.time.Instant;
import java.time.LocalTime;
import java.time.ZoneId;
import org.jspecify.annotations.Nullable;

/// When upkeep takes snapshots, and how many it keeps.
///
/// @param keep the retention rule. [Keep#NONE] disables snapshots, even if the pool has a schedule
/// @param every the interval between snapshots
/// @param stopAt the file system usage, in percent, at which snapshots stop; 100 for no limit
/// @param quiesce the guest's agent flushes and freezes the file systems of a VM that runs
/// @param freezeTimeout see [VmSnapshotSpec#freezeTimeout()]
/// @param history applies only to the schedule of a VM
/// @param at the local time at which a snapshot is due, on the first day of each interval; null for
///   the start of the interval
/// @param group the schedules of VMs that have the same label take their snapshots at one instant;
///   null for none. It has no spaces
public record Schedule(
    ScheduleSubject subject,
    Keep keep,
    Cadence every,
    int stopAt,
    boolean quiesce,
    @Nullable Duration freezeTimeout,
    HistoryPolicy history,
    @Nullable LocalTime at,
    @Nullable String group) {
  public static final int USUAL_STOP = 90;

  /// @throws IllegalArgumentException unless the percentage is 1 to 100, and the timeout is one
  ///   second to one hour
  public Schedule {
    if (stopAt < 1 || stopAt > 100) {
      throw new IllegalArgumentException(stopAt + "% is out of range: use 1% to 100%");
    }
    VmSnapshotSpec.requireFreezeTimeout(freezeTimeout);
    if (group != null && !group.matches("\\S+")) {
      throw new IllegalArgumentException("the label of a group must be one word");
    }
    if (at != null && every.unit().isTimeBased()) {
      throw new IllegalArgumentException(
          "a time of day needs daily or rarer snapshots, not one every " + every.words());
    }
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
    this(subject, keep, every, stopAt, quiesce, freezeTimeout, HistoryPolicy.NONE, null);
  }

  public Schedule(
      ScheduleSubject subject,
      Keep keep,
      Cadence every,
      int stopAt,
      boolean quiesce,
      @Nullable Duration freezeTimeout,
      HistoryPolicy history,
      @Nullable LocalTime at) {
    this(subject, keep, every, stopAt, quiesce, freezeTimeout, history, at, null);
  }

  public Schedule withGroup(@Nullable String changed) {
    return new Schedule(subject, keep, every, stopAt, quiesce, freezeTimeout, history, at, changed);
  }

  public Schedule withHistory(HistoryPolicy changed) {
    return new Schedule(subject, keep, every, stopAt, quiesce, freezeTimeout, changed, at, group);
  }

  /// True if a schedule names its snapshots like this. Among the snapshots that no user took, that
  /// distinguishes them from those of replication, also on other hosts.
  public static boolean isSnapshotName(String name) {
    return name.matches("auto-\\d{4}-\\d\\d-\\d\\d-\\d{4}(-\\d+)*");
  }

  public Schedule withTime(@Nullable LocalTime changed) {
    return new Schedule(
        subject, keep, every, stopAt, quiesce, freezeTimeout, history, changed, group);
  }

  /// Returns the first time after `time` at which a snapshot is due.
  public Instant next(Instant time, ZoneId zone) {
    if (at == null) {
      return every.next(time, zone);
    }
    Instant first = every.begin(time, zone).atZone(zone).with(at).toInstant();
    return first.isAfter(time) ? first : every.next(time, zone).atZone(zone).with(at).toInstant();
  }
}
