// SPDX-License-Identifier: Apache-2.0
package io.varve.api.hook;

import io.varve.api.Doc;

@Doc("When a hook runs.")
public enum HookEvent {
  /// Before a schedule takes a snapshot.
  BEFORE_SNAPSHOT,
  /// After a schedule has taken a snapshot, or has failed to.
  AFTER_SNAPSHOT,
  /// When upkeep or a scrub reports a failure.
  FAILURE
}
