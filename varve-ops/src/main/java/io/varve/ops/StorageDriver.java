// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.api.vm.CloneVm;
import io.varve.api.vm.Consistency;
import io.varve.api.vm.DeleteVmSnapshot;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.VmDeletion;
import io.varve.api.vm.VmDeletionPreview;
import io.varve.api.vm.VmRevertPreview;
import io.varve.api.vm.VmSnapshot;
import io.varve.engine.Copies;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.Destination;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Where one VM has its disks and its states: adopted, mirrored or direct. A handler gets it from
/// [OperationContext#storage], and does not ask which one it is.
///
/// An instance belongs to one request, and to the placement at the time of that call: get another
/// after an adoption or a release. Every method may throw [io.varve.engine.VarveException] or
/// [io.varve.api.ApiException].
public interface StorageDriver {
  /// @param consistency null if it is not recorded on this host
  record State(String name, Instant created, @Nullable Consistency consistency) {}

  /// Takes a snapshot in the VM's pool.
  interface LocalSnapshot {
    void take() throws IOException;
  }

  // Taking a state

  TakenVmSnapshot snapshot(SnapshotVm request, VmSnapshotSpec spec, SnapshotRemark remark)
      throws IOException;

  /// Does what is possible for an unscheduled backup while no destination is connected. Fails
  /// unless the result counts as a backup.
  ///
  /// @param away all of the VM's destinations
  void backUpWithout(List<Destination> away, LocalSnapshot snapshot) throws IOException;

  /// The VM, if its disks have changed since its newest state in a way that makes no scheduled one
  /// due.
  Optional<VmView> ifDisksChanged();

  // Reading a state

  /// The state that a revert would offer first.
  ///
  /// @param snapshot the newest usable one in its pool
  /// @param destination the one with its newest copy
  Optional<State> newest(@Nullable VmSnapshot snapshot, @Nullable String destination);

  /// The connected repository to read a state from; empty to read it from the VM's pool.
  Optional<Destination> repositoryOf(String snapshot) throws IOException;

  /// True if the VM has this state outside its images, so that a clone can fetch it after the VM's
  /// first adoption.
  boolean survivesAdoption(String snapshot) throws IOException;

  /// Gives a boot test that names no source that of the VM's states.
  Verifications.Spec withSource(Verifications.Spec test);

  /// Refuses a clone that the VM has no disks for.
  void requireClonable(CloneVm request);

  /// Refuses the first transfer to a destination if there is no state for it.
  ///
  /// @param readFailed the VM's scheduled read has just failed, although the destination is present
  void requireSendable(String to, boolean readFailed);

  /// Whether that transfer takes a state itself.
  Copies.Snapshotting firstTransfer();

  // Writing a state back

  VmRevertPreview previewRevert(RevertVm request) throws IOException;

  RevertedVm revert(RevertVm request) throws IOException;

  /// True if a restore over the VM writes to images outside the pools.
  ///
  /// @param toOriginal the request asks for that
  boolean restoresImages(boolean toOriginal);

  // Deleting a state

  VmDeletionPreview previewDelete(DeleteVmSnapshot request) throws IOException;

  VmDeletion delete(DeleteVmSnapshot request) throws IOException;

  /// The retention of its backups under a schedule; null to keep them all.
  @Nullable Keep retentionOfBackups(Schedule schedule);

  // Its disks

  /// The pools that have the VM's data.
  List<String> pools();

  /// The addresses of its read-only copies in a pool.
  List<String> mirrors();

  /// False if a snapshot or a clone must leave its disks where they are.
  boolean isAdoptedOnDemand();

  /// Updates the VM's protection after an adoption has ended this placement.
  void adopted() throws IOException;

  // Wording

  /// The finding for disks that its states lack.
  ///
  /// @param disks such as `disk vdb`
  String describeUncovered(String disks, boolean one);

  /// The purpose of the command that includes those disks.
  String describeCovering(boolean one);

  /// What follows the name of the state in the report of a first transfer.
  String describeSent(long bytes);

  /// What the end of its protection leaves beside its disks, and how to remove that.
  Optional<String> describeRemains();
}
