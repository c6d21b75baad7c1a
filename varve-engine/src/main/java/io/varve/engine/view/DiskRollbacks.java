// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.DiskAddress;
import java.time.Instant;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reverts single disks, and reports how to undo that. Every method may be called from any thread
/// and throws [io.varve.engine.VarveException].
public interface DiskRollbacks {
  /// What a revert to this snapshot would keep by default. Changes nothing.
  Undo previewUndo(DiskAddress snapshot);

  /// Like [io.varve.engine.Snapshots#revert].
  ///
  /// @param keepAs see [io.varve.engine.vm.VmRollbacks.Spec]
  Undo revert(DiskAddress snapshot, @Nullable String keepAs, @Nullable Instant keepUntil);

  /// The ids of the disk's snapshots that exist only to undo a revert.
  Set<UUID> undoSnapshots(DiskAddress disk);
}
