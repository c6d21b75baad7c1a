// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;

/// The operations that move VMs and disks into, out of and between pools.
public final class RelocateOperations {
  public static final Operation<AdoptVm, RelocationReport> ADOPT_VM =
      Operation.post("adoptVm", "/vm-adoptions", AdoptVm.class)
          .requires(Permission.ADMINISTER, "Moves a libvirt VM with its disks into a pool")
          .runs(Placement.QUORUM)
          .registersVm()
          .returns(RelocationReport.class);

  public static final Operation<ReleaseVm, RelocationReport> RELEASE_VM =
      Operation.post("releaseVm", "/vms/{vm}/release", ReleaseVm.class)
          .requires(Permission.ADMINISTER, "Gives a libvirt VM standalone files")
          .runs(Placement.QUORUM)
          .returns(RelocationReport.class);

  public static final Operation<ReleaseVms, ReleasedVms> RELEASE_ALL =
      Operation.post("releaseVms", "/vm-releases", ReleaseVms.class)
          .requires(Permission.ADMINISTER, "Gives all VMs standalone files")
          .runs(Placement.QUORUM)
          .returns(ReleasedVms.class);

  public static final Operation<MoveVm, RelocationReport> MOVE_VM =
      Operation.post("moveVm", "/vms/{vm}/move", MoveVm.class)
          .requires(Permission.OPERATE, "Moves the disks of a VM to another pool")
          .runs(Placement.QUORUM)
          .returns(RelocationReport.class);

  public static final Operation<MoveDisk, RelocationReport> MOVE_DISK =
      Operation.post("moveDisk", "/pools/{pool}/disks/{disk}/move", MoveDisk.class)
          .requires(Permission.OPERATE, "Moves a disk to another pool")
          .runs(Placement.QUORUM)
          .returns(RelocationReport.class);

  public static final Operation<TakeInVm, IntakeReport> TAKE_IN =
      Operation.post("takeInVm", "/vms/{vm}/take-in", TakeInVm.class)
          .requires(
              Permission.ADMINISTER, "Takes in what other programs have done to the disks of a VM")
          .runs(Placement.OWNER)
          .returns(IntakeReport.class);

  private RelocateOperations() {}
}
