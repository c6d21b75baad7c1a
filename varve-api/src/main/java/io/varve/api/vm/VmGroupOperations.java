// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;

/// The operations on several VMs. A group is not stored: each request lists its VMs.
public final class VmGroupOperations {
  private static final String GROUP = "/vm-group";
  private static final String SNAPSHOT_PATH = GROUP + "/snapshots/{snapshot}";

  /// Only an administrator's request considers the domains that are not registered.
  public static final Operation<ResolveVmList, VmNames> RESOLVE =
      Operation.get("resolveVmList", GROUP + "/members", ResolveVmList.class)
          .requires(Permission.VIEW, "Finds the VMs that a list stands for")
          .runs(Placement.LOCAL)
          .returns(VmNames.class);

  public static final Operation<SnapshotVmGroup, TakenGroupSnapshot> SNAPSHOT =
      Operation.post("snapshotVmGroup", GROUP + "/snapshots", SnapshotVmGroup.class)
          .requires(Permission.OPERATE, "Takes a snapshot of several VMs at one instant")
          .runs(Placement.OWNER)
          .creates()
          .returns(TakenGroupSnapshot.class);

  public static final Operation<RevertVmGroup, RevertedVmGroup> REVERT =
      Operation.post("revertVmGroup", SNAPSHOT_PATH + "/revert", RevertVmGroup.class)
          .requires(Permission.OPERATE, "Reverts several VMs to a snapshot")
          .runs(Placement.OWNER)
          .returns(RevertedVmGroup.class);

  public static final Operation<RevertVmGroup, GroupRevertPreview> PREVIEW_REVERT =
      Operation.post("previewVmGroupRevert", SNAPSHOT_PATH + "/revert", RevertVmGroup.class)
          .requires(Permission.VIEW, "Shows what reverting several VMs would do")
          .runs(Placement.VM_HOST)
          .when("dryRun")
          .returns(GroupRevertPreview.class);

  public static final Operation<CloneVmGroup, ClonedVmGroup> CLONE =
      Operation.post("cloneVmGroup", GROUP + "/clones", CloneVmGroup.class)
          .requires(Permission.OPERATE, "Clones several VMs from one snapshot")
          .runs(Placement.OWNER)
          .registersVm()
          .creates()
          .returns(ClonedVmGroup.class);

  public static final Operation<DeleteGroupSnapshot, GroupDeletion> DELETE_SNAPSHOT =
      Operation.delete("deleteVmGroupSnapshot", SNAPSHOT_PATH, DeleteGroupSnapshot.class)
          .requires(Permission.OPERATE, "Deletes a snapshot from several VMs")
          .runs(Placement.OWNER)
          .returns(GroupDeletion.class);

  public static final Operation<DeleteGroupSnapshot, GroupDeletionPreview> PREVIEW_DELETE_SNAPSHOT =
      Operation.delete("previewVmGroupSnapshotDeletion", SNAPSHOT_PATH, DeleteGroupSnapshot.class)
          .requires(Permission.VIEW, "Shows what deleting a snapshot from several VMs would free")
          .runs(Placement.VM_HOST)
          .when("dryRun")
          .returns(GroupDeletionPreview.class);

  private VmGroupOperations() {}
}
