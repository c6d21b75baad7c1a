// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/// Operations on several VMs at one instant. Every method may be called from any thread and throws
/// [io.varve.engine.VarveException].
public interface VmGroups {
  int MAX_MEMBERS = 64;

  /// @param members in the order of the request
  /// @param pause from the first request to pause a guest until the last one runs again
  record Outcome(List<VmSnapshotOutcome> members, Duration pause) {}

  /// Takes a storage snapshot of all these VMs, or of none. No snapshot has a write that depends on
  /// one that another lacks.
  ///
  /// After a crash, a watchdog process resumes and thaws the guests. The next operation on one of
  /// the VMs deletes the snapshot from those that got it.
  ///
  /// @param spec [VmSnapshotSpec#force] also accepts writable disks outside the pools
  Outcome snapshot(List<String> vms, String name, VmSnapshotSpec spec, SnapshotRemark remark);

  /// True if the VMs got this snapshot at one instant.
  boolean isGroupSnapshot(List<String> vms, String name);

  /// Runs an action for each VM while all guests are paused. Those that were running are resumed
  /// afterwards, also after a failure or a crash. If the interrupted action may have changed only
  /// some disks of a guest, the next operation on that VM, or upkeep, recovers them and then
  /// resumes it.
  void whilePaused(List<String> vms, Consumer<String> action);
}
