// SPDX-License-Identifier: Apache-2.0
package io.varve.api.hook;

import io.varve.api.Doc;

@Doc("When a hook runs.")
public enum HookEvent {
  /// Before a schedule takes a snapshot.
  BEFORE_SNAPSHOT,
  /// After a schedule has taken a snapshot, or has failed to.
  AFTER_SNAPSHOT,
  /// When upkeep ends with an urgent finding, or a scrub or the cluster reports a failure.
  FAILURE,
  /// When an urgent finding has gone.
  RESOLVED,
  /// When an upkeep of all pools ends without a failure or an urgent finding.
  UPKEEP_OK,
  /// Once a night, after its backups, with the result of each VM.
  REPORT
}
