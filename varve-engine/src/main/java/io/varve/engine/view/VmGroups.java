// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.VmRollbacks;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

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

  /// @param jobs the merges that the revert has queued
  record Reverted(VmRollbacks.Outcome outcome, List<UUID> jobs, Duration duration) {}

  /// Reverts all these VMs, and lets their guests run only after the last one is reverted.
  ///
  /// After a crash or a failure that leaves some VMs changed, the guests stay paused or off, and
  /// each VM reports a problem, until another call for all of them completes the revert.
  ///
  /// @param targets the local name of the snapshot for each VM, in the order of the request
  List<Reverted> revert(String snapshot, Map<String, String> targets, VmRollbacks.Spec spec);

  /// Present if a revert of these VMs would continue an earlier one, with those that it then
  /// starts.
  ///
  /// @throws io.varve.engine.BusyException if that has further members
  Optional<Set<String>> unfinishedRevert(List<String> vms);
}
