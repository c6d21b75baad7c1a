// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Doc;

@Doc("The state of a run, or of one VM in it.")
public enum RunState {
  /// The VM is due, and its turn has not come.
  WAITING,
  RUNNING,
  /// It was cancelled, and ends at its next safe point.
  STOPPING,
  SUCCEEDED,
  /// It has succeeded, and has left something out or done it differently.
  WARNINGS,
  FAILED,
  CANCELLED,
  /// Its process has died.
  INTERRUPTED;

  public boolean isActive() {
    return this == WAITING || this == RUNNING || this == STOPPING;
  }

  public boolean hasSucceeded() {
    return this == SUCCEEDED || this == WARNINGS;
  }
}
