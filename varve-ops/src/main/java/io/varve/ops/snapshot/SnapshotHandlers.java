// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.snapshot.SnapshotOperations;
import io.varve.ops.Handlers;

/// Registers the handlers of [SnapshotOperations].
public final class SnapshotHandlers {
  private SnapshotHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(SnapshotOperations.HOLD, SnapshotHolds::hold);
  }
}
