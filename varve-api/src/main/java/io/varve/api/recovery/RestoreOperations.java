// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import java.util.List;

/// The operations that restore VMs from replicas. They register a VM, and so are for
/// administrators.
public final class RestoreOperations {
  public static final Operation<RestoreVm, RestoredVm> RESTORE =
      Operation.post("restoreVm", "/restores", RestoreVm.class)
          .requires(Permission.ADMINISTER, "Restores a VM from its replica")
          .runs(Placement.QUORUM)
          .returns(RestoredVm.class);

  public static final Operation<RestoreHost, RestoredHost> RESTORE_HOST =
      Operation.post("restoreHost", "/host-restores", RestoreHost.class)
          .requires(Permission.ADMINISTER, "Restores all VMs of a lost host, and their settings")
          .runs(Placement.QUORUM)
          .returns(RestoredHost.class);

  public static final Operation<AcceptRestore, AcceptedRestore> ACCEPT =
      Operation.post("acceptRestore", "/host-restores/accept", AcceptRestore.class)
          .requires(Permission.ADMINISTER, "Accepts what a restore has left different")
          .runs(Placement.LOCAL)
          .returns(AcceptedRestore.class);

  public static final Operation<DrillHost, DrillReport> DRILL =
      Operation.post("drillHost", "/drills", DrillHost.class)
          .requires(Permission.ADMINISTER, "Rehearses the restore of a host with temporary VMs")
          .runs(Placement.QUORUM)
          .returns(DrillReport.class);

  public static final Operation<ListRestores, List<PendingRestore>> LIST =
      Operation.get("listRestores", "/restores", ListRestores.class)
          .requires(Permission.VIEW, "Lists unfinished restores")
          .runs(Placement.LOCAL)
          .returnsList(PendingRestore.class);

  public static final Operation<ListRestorableVms, List<RestorableVm>> LIST_VMS =
      Operation.get("listRestorableVms", "/restorable-vms", ListRestorableVms.class)
          .requires(Permission.VIEW, "Lists the VMs that have replicas in a pool")
          .runs(Placement.LOCAL)
          .returnsList(RestorableVm.class);

  public static final Operation<RestoreRequest, RestoredVm> RESUME =
      Operation.post("resumeRestore", "/restores/{name}/resume", RestoreRequest.class)
          .requires(Permission.ADMINISTER, "Continues an interrupted restore")
          .runs(Placement.QUORUM)
          .returns(RestoredVm.class);

  public static final Operation<RestoreRequest, PendingRestore> ABORT =
      Operation.delete("abortRestore", "/restores/{name}", RestoreRequest.class)
          .requires(Permission.ADMINISTER, "Discards an interrupted restore and its guest's writes")
          .runs(Placement.QUORUM)
          .returns(PendingRestore.class);

  private RestoreOperations() {}
}
