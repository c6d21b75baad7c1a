// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.history;

import java.time.Instant;

/// A return of a VM to one of its snapshots.
///
/// @param at when it happened, or a later time at which it was noticed
/// @param to when that snapshot was taken
/// @param last when the newest snapshot before the revert was taken
public record Revert(Instant at, Instant to, Instant last) {
  /// True if it has replaced a state that was the newest one, by its date.
  public boolean replaces(Instant taken) {
    return to.isBefore(at) && !taken.isBefore(to) && !taken.isAfter(last);
  }
}
