// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/// How a revert can be undone.
///
/// @param snapshot a revert to it restores the replaced state; null if there is none
/// @param isNew the revert takes that snapshot. Otherwise nothing has changed since it was taken
/// @param obstacle why the replaced state is lost, although it has changes and was to be kept
public record Undo(@Nullable String snapshot, boolean isNew, @Nullable String obstacle) {
  /// How long a replaced state is kept unless the user names it.
  public static final Duration PERIOD = Duration.ofHours(24);

  /// The state is discarded on request, or the revert changes nothing.
  public static final Undo NONE = new Undo(null, false, null);

  public static Undo keptAs(String snapshot) {
    return new Undo(snapshot, true, null);
  }

  public static Undo unchangedSince(String snapshot) {
    return new Undo(snapshot, false, null);
  }

  public static Undo impossible(String obstacle) {
    return new Undo(null, false, obstacle);
  }

  /// The name of the snapshot that the revert takes, or null.
  public @Nullable String keepAs() {
    return isNew ? snapshot : null;
  }
}
