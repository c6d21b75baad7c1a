// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import java.util.List;

/// The operations on VMs.
public final class VmOperations {
  private static final String VM = "/vms/{vm}";
  private static final String SNAPSHOT_PATH = VM + "/snapshots/{snapshot}";

  public static final Operation<ListVms, VmList> LIST =
      Operation.get("listVms", "/vms", ListVms.class)
          .requires(Permission.VIEW, "Lists the registered VMs")
          .runs(Placement.LOCAL)
          .returns(VmList.class);

  public static final Operation<AddVm, Vm> ADD =
      Operation.post("addVm", "/vms", AddVm.class)
          .requires(Permission.ADMINISTER, "Registers a VM")
          .runs(Placement.QUORUM)
          .registersVm()
          .creates()
          .returns(Vm.class);

  public static final Operation<VmRequest, VmDetails> SHOW =
      Operation.get("showVm", VM, VmRequest.class)
          .requires(Permission.VIEW, "Shows the status, disks and snapshots of a VM")
          .runs(Placement.VM_HOST)
          .returns(VmDetails.class);

  /// The space of snapshots needs the indexes of all layers.
  public static final Operation<VmRequest, VmDetails> SHOW_WITHOUT_SPACE =
      Operation.get("showVmWithoutSpace", VM, VmRequest.class)
          .requires(Permission.VIEW, "Shows a VM faster, without the space of its snapshots")
          .runs(Placement.VM_HOST)
          .when("noSpace")
          .returns(VmDetails.class);

  /// Only an administrator sees the states on other hosts and in repositories.
  public static final Operation<VmRequest, VmTimeline> TIMELINE =
      Operation.get("showVmTimeline", VM + "/timeline", VmRequest.class)
          .requires(Permission.VIEW, "Lists the states of a VM in its pools, replicas and backups")
          .runs(Placement.VM_HOST)
          .returns(VmTimeline.class);

  /// Only an administrator could register it again.
  public static final Operation<VmRequest, RemovedVm> REMOVE =
      Operation.delete("removeVm", VM, VmRequest.class)
          .requires(Permission.ADMINISTER, "Unregisters a VM and keeps its disks")
          .runs(Placement.OWNER)
          .returns(RemovedVm.class);

  /// The name decides which hooks run, and only an administrator may change that.
  public static final Operation<RenameVm, Vm> RENAME =
      Operation.put("renameVm", VM + "/name", RenameVm.class)
          .requires(Permission.ADMINISTER, "Renames a VM")
          .runs(Placement.OWNER)
          .returns(Vm.class);

  public static final Operation<SnapshotVm, TakenVmSnapshot> SNAPSHOT =
      Operation.post("snapshotVm", VM + "/snapshots", SnapshotVm.class)
          .requires(Permission.OPERATE, "Takes an atomic snapshot of all disks of a VM")
          .runs(Placement.OWNER)
          .creates()
          .returns(TakenVmSnapshot.class);

  /// The list has no entry for a VM whose disks would stay as they are.
  public static final Operation<PreviewAdoptions, List<DomainAdoption>> PREVIEW_ADOPTIONS =
      Operation.get("previewAdoptions", "/vm-adoptions/preview", PreviewAdoptions.class)
          .requires(Permission.ADMINISTER, "Shows what `adopt` would move, and into which pool")
          .runs(Placement.LOCAL)
          .returnsList(DomainAdoption.class);

  public static final Operation<RevertVm, RevertedVm> REVERT =
      Operation.post("revertVm", SNAPSHOT_PATH + "/revert", RevertVm.class)
          .requires(Permission.OPERATE, "Reverts the disks of a VM to a snapshot")
          .runs(Placement.OWNER)
          .returns(RevertedVm.class);

  public static final Operation<RevertVm, VmRevertPreview> PREVIEW_REVERT =
      Operation.post("previewVmRevert", SNAPSHOT_PATH + "/revert", RevertVm.class)
          .requires(Permission.VIEW, "Shows what reverting a VM would do")
          .runs(Placement.VM_HOST)
          .when("dryRun")
          .returns(VmRevertPreview.class);

  /// A definition has host paths, and a command line may have secrets.
  public static final Operation<ShowVmDefinition, VmDefinition> SHOW_DEFINITION =
      Operation.get("showVmDefinition", SNAPSHOT_PATH + "/definition", ShowVmDefinition.class)
          .requires(Permission.ADMINISTER, "Shows the definition that was stored with a snapshot")
          .runs(Placement.VM_HOST)
          .returns(VmDefinition.class);

  public static final Operation<DefineVm, DefinedVm> DEFINE =
      Operation.post("defineVm", VM + "/define", DefineVm.class)
          .requires(
              Permission.ADMINISTER,
              "Repairs the libvirt definition of a VM, or recovers a deleted VM")
          .runs(Placement.OWNER)
          .returns(DefinedVm.class);

  public static final Operation<VmRequest, Vm> START =
      Operation.post("startVm", VM + "/start", VmRequest.class)
          .requires(Permission.OPERATE, "Starts a libvirt VM")
          .runs(Placement.OWNER)
          .returns(Vm.class);

  public static final Operation<StopVm, Vm> STOP =
      Operation.post("stopVm", VM + "/stop", StopVm.class)
          .requires(Permission.OPERATE, "Shuts a libvirt VM down")
          .runs(Placement.OWNER)
          .returns(Vm.class);

  public static final Operation<VmRequest, Vm> RESUME =
      Operation.post("resumeVm", VM + "/resume", VmRequest.class)
          .requires(Permission.OPERATE, "Resumes a guest from the memory of its current snapshot")
          .runs(Placement.OWNER)
          .returns(Vm.class);

  public static final Operation<CloneVm, ClonedVms> CLONE_SNAPSHOT =
      Operation.post("cloneVm", SNAPSHOT_PATH + "/clones", CloneVm.class)
          .requires(Permission.OPERATE, "Creates VMs from a snapshot of a VM")
          .runs(Placement.OWNER)
          .registersVm()
          .creates()
          .returns(ClonedVms.class);

  public static final Operation<CloneVm, ClonedVms> CLONE =
      Operation.post("cloneCurrentVm", VM + "/clones", CloneVm.class)
          .requires(Permission.OPERATE, "Creates VMs from the current state of a VM")
          .runs(Placement.OWNER)
          .registersVm()
          .creates()
          .returns(ClonedVms.class);

  public static final Operation<ResetVm, VmReset> RESET =
      Operation.post("resetVm", VM + "/reset", ResetVm.class)
          .requires(Permission.OPERATE, "Returns a clone to a snapshot of its template")
          .runs(Placement.OWNER)
          .returns(VmReset.class);

  public static final Operation<ResetVm, VmReset> PREVIEW_RESET =
      Operation.post("previewVmReset", VM + "/reset", ResetVm.class)
          .requires(Permission.VIEW, "Shows what resetting a clone would do")
          .runs(Placement.VM_HOST)
          .when("dryRun")
          .returns(VmReset.class);

  public static final Operation<SetVmExpiry, CloneOrigin> SET_EXPIRY =
      Operation.put("setVmExpiry", VM + "/expiry", SetVmExpiry.class)
          .requires(Permission.OPERATE, "Changes when a clone expires")
          .runs(Placement.OWNER)
          .returns(CloneOrigin.class);

  public static final Operation<FlattenVm, VmFlattening> FLATTEN =
      Operation.post("flattenVm", VM + "/flatten", FlattenVm.class)
          .requires(Permission.OPERATE, "Flattens the disks of a VM, making it independent")
          .runs(Placement.OWNER)
          .returns(VmFlattening.class);

  public static final Operation<FlattenVm, VmFlattening> PREVIEW_FLATTEN =
      Operation.post("previewVmFlattening", VM + "/flatten", FlattenVm.class)
          .requires(Permission.VIEW, "Shows what flattening a VM would copy and free")
          .runs(Placement.VM_HOST)
          .when("dryRun")
          .returns(VmFlattening.class);

  public static final Operation<DeleteVm, VmDeletion> DELETE =
      Operation.delete("deleteVm", VM + "/disks", DeleteVm.class)
          .requires(Permission.OPERATE, "Deletes a VM with its disks")
          .runs(Placement.OWNER)
          .returns(VmDeletion.class);

  public static final Operation<DeleteVm, VmDeletionPreview> PREVIEW_DELETE =
      Operation.delete("previewVmDeletion", VM + "/disks", DeleteVm.class)
          .requires(Permission.VIEW, "Shows what deleting a VM would free")
          .runs(Placement.VM_HOST)
          .when("dryRun")
          .returns(VmDeletionPreview.class);

  public static final Operation<DeleteVmSnapshot, VmDeletion> DELETE_SNAPSHOT =
      Operation.delete("deleteVmSnapshot", SNAPSHOT_PATH, DeleteVmSnapshot.class)
          .requires(Permission.OPERATE, "Deletes a snapshot from all disks of a VM")
          .runs(Placement.OWNER)
          .returns(VmDeletion.class);

  public static final Operation<DeleteVmSnapshot, VmDeletionPreview> PREVIEW_DELETE_SNAPSHOT =
      Operation.delete("previewVmSnapshotDeletion", SNAPSHOT_PATH, DeleteVmSnapshot.class)
          .requires(Permission.VIEW, "Shows what deleting a snapshot of a VM would free")
          .runs(Placement.VM_HOST)
          .when("dryRun")
          .returns(VmDeletionPreview.class);

  private VmOperations() {}
}
