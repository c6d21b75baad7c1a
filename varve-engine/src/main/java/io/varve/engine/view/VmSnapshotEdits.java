// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotView;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Changes the snapshot at an address. `POOL/DISK@NAME` is that of one disk. Without a pool, the
/// address is a VM's snapshot with all its disks if there is one, and otherwise that of a disk.
///
/// A change is refused before it has reached any disk, and repeating it completes an interrupted
/// one. It returns the result for the first disk, and does not contact the VM. Thread-safe.
public interface VmSnapshotEdits {
  /// The disk snapshots of the VM's snapshot, first disk first; empty if the address means a disk.
  ///
  /// @throws io.varve.engine.InvalidRequestException if it could mean either
  List<DiskAddress> members(DiskAddress snapshot);

  /// The snapshot's present name is allowed, and restores it to members that were renamed.
  SnapshotView rename(DiskAddress snapshot, String newName);

  HoldView hold(DiskAddress snapshot, String holder, String reason);

  SnapshotView release(DiskAddress snapshot);

  /// @param newName null for the name that it had
  SnapshotView undelete(DiskAddress snapshot, @Nullable String newName);
}
