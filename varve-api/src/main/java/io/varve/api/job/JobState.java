// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import io.varve.api.Doc;

@Doc("The state of a job.")
public enum JobState {
  /// It can run now.
  QUEUED,
  /// A process is running it, or was killed while doing so; the next run then resumes it.
  RUNNING,
  /// It is stopped until it is resumed.
  PAUSED,
  /// It could not continue on its last run. The next run retries it.
  WAITING,
  /// It cannot continue until somebody does what its reason says.
  BLOCKED,
  /// It has finished.
  DONE,
  /// It ended with an error. Resuming it retries it.
  FAILED,
  /// It was cancelled.
  CANCELLED;

  /// True if the next run of jobs would pick it up.
  public boolean runnable() {
    return this == QUEUED || this == RUNNING || this == WAITING || this == BLOCKED;
  }
}
