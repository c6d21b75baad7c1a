// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.List;
import java.util.UUID;

/// A thing that upkeep did, or would do, or could not do.
///
/// @param subject address of the disk, or name of the pool or VM
/// @param snapshots names; none where it is not about snapshots
/// @param text the same in a sentence for people, without the subject
/// @param cure what a person can do; empty where there is nothing to do
/// @param freedBytes that the store got back at once
/// @param jobs that free the rest
/// @param schedules that caused it; several if disks of one VM were due together, none for expiry
/// @param pools the names of the pools that it concerns, if they are known
public record UpkeepEvent(
    Kind kind,
    String subject,
    List<String> snapshots,
    String text,
    String cure,
    long freedBytes,
    List<UUID> jobs,
    List<ScheduleSubject> schedules,
    List<String> pools) {
  public UpkeepEvent {
    snapshots = List.copyOf(snapshots);
    jobs = List.copyOf(jobs);
    schedules = List.copyOf(schedules);
    pools = List.copyOf(pools);
  }

  /// An event of no schedule and no pool.
  public UpkeepEvent(
      Kind kind,
      String subject,
      List<String> snapshots,
      String text,
      String cure,
      long freedBytes,
      List<UUID> jobs) {
    this(kind, subject, snapshots, text, cure, freedBytes, jobs, List.of(), List.of());
  }

  /// What happened.
  public enum Kind {
    TAKEN,
    /// Nothing has changed since the last snapshot, and nobody uses the disk.
    UNCHANGED,
    /// They were more than their schedule keeps.
    DELETED,
    EXPIRED,
    /// A copy elsewhere got them.
    COPIED,
    /// None is taken, because the store is too full.
    FULL,
    /// Another run of upkeep is at work, or there is something else to know.
    NOTE,
    FAILED
  }
}
