// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// The states of a job.
///
/// ```
/// QUEUED --run--> RUNNING --> DONE | FAILED
///    ^               |
///    |               +--> WAITING (a layer is in use, or outside of its window)
///    |               +--> BLOCKED (it needs a user action)
///    +---------------+-- PAUSED, by request; CANCELLED, by request and permanently
/// ```
public enum JobState {
  /// It can be run at once.
  QUEUED,
  /// A process is running it, or crashed while running it. In that case the next run resumes it.
  RUNNING,
  /// Stopped by request until it is resumed.
  PAUSED,
  /// Its last run could not proceed; see [JobView#reason()]. The next run tries again.
  WAITING,
  /// It needs the user action that [JobView#reason()] describes. The next run tries again.
  BLOCKED,
  DONE,
  /// It failed with the error in [JobView#reason()]. Upkeep retries it, and so does resuming it.
  FAILED,
  CANCELLED;

  /// True if the job is done, failed or cancelled.
  public boolean ended() {
    return this == DONE || this == FAILED || this == CANCELLED;
  }

  /// True if the job is eligible to run.
  public boolean ready() {
    return this == QUEUED || this == RUNNING || this == WAITING || this == BLOCKED;
  }
}
