// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// An action that upkeep performed, would perform, or failed to perform.
///
/// @param snapshots the names of the affected snapshots, if any
/// @param text a description for the user, without the subject
/// @param cure the suggested fix; empty if no action is needed
/// @param freedBytes returned to the file system immediately
/// @param jobs that free the rest
/// @param schedules that caused it; several if disks of one VM were due together, none for expiry
/// @param pools the names of the pools that it concerns, if they are known
/// @param cause null unless it is a failure
public record UpkeepEvent(
    Kind kind,
    EventSubject subject,
    List<String> snapshots,
    String text,
    String cure,
    long freedBytes,
    List<UUID> jobs,
    List<ScheduleSubject> schedules,
    List<String> pools,
    @Nullable FailureCause cause) {
  public UpkeepEvent {
    snapshots = List.copyOf(snapshots);
    jobs = List.copyOf(jobs);
    schedules = List.copyOf(schedules);
    pools = List.copyOf(pools);
  }

  /// An event without a cause.
  public UpkeepEvent(
      Kind kind,
      EventSubject subject,
      List<String> snapshots,
      String text,
      String cure,
      long freedBytes,
      List<UUID> jobs,
      List<ScheduleSubject> schedules,
      List<String> pools) {
    this(kind, subject, snapshots, text, cure, freedBytes, jobs, schedules, pools, null);
  }

  /// An event of no schedule and no pool.
  public UpkeepEvent(
      Kind kind,
      EventSubject subject,
      List<String> snapshots,
      String text,
      String cure,
      long freedBytes,
      List<UUID> jobs) {
    this(kind, subject, snapshots, text, cure, freedBytes, jobs, List.of(), List.of());
  }

  /// A failure of no schedule and no pool.
  public static UpkeepEvent failed(
      EventSubject subject, FailureCause cause, String text, String cure) {
    return new UpkeepEvent(
        Kind.FAILED, subject, List.of(), text, cure, 0, List.of(), List.of(), List.of(), cause);
  }

  public UpkeepEvent withPools(List<String> names) {
    return new UpkeepEvent(
        kind, subject, snapshots, text, cure, freedBytes, jobs, schedules, names, cause);
  }

  /// The type of the event.
  public enum Kind {
    TAKEN,
    /// The disk is unchanged since its last snapshot, and is not in use.
    UNCHANGED,
    /// Retention deleted the snapshots.
    DELETED,
    EXPIRED,
    /// The snapshots were replicated.
    COPIED,
    /// No snapshot was taken, because the file system is too full.
    FULL,
    /// An informational message, for example that another upkeep run is in progress.
    NOTE,
    FAILED
  }
}
